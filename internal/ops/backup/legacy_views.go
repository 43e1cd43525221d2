package backup

import "context"

// openViews opens the streams of a backup from a source that cannot take a consistent snapshot, such as a cluster below
// feature level 11. It asks all nodes in parallel for the shards that they lead, and each node sends those from its own
// engine snapshot (view).
//
// It reads only the first frame of each stream, the heads: the slots and log index of each shard that follows. The
// views are taken at different instants, so a split in between may leave slots out or duplicate them. With the heads,
// [openStreams] detects that before any keys are read.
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
