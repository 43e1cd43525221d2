package backup

import "context"

// openViews serves clusters below feature level 11, which cannot take a consistent snapshot: each leader's node sends
// its own view.
func (s *streams) openViews(ctx context.Context, source Source, cluster *Cluster) error {
	for address, shards := range cluster.Leaders {
		s.all = append(s.all, &stream{address: address, shards: shards})
	}
	return s.each(func(one *stream) (err error) {
		if one.in, err = source.Open(ctx, one.address, one.shards); err != nil {
			return err
		}
		return one.readHeads()
	})
}
