package backup

import (
	"context"
	"io"

	"github.com/katakv/katakv"
)

// ViewSource is a [Source] whose nodes each send their own engine snapshot (view). The state that is rebuilt from an
// archive is one.
type ViewSource interface {
	Source
	// Open requests shards from a node, as [SendSome] writes them. The stream ends with ctx.
	Open(ctx context.Context, address string, shards []katakv.ShardID) (io.ReadCloser, error)
}

// openViews opens the streams of a backup: it asks all nodes in parallel for the shards that they lead.
//
// It reads only the first frame of each stream, the heads: the slots and log index of each shard that follows. The
// views are taken at different instants, so a split in between may leave slots out or duplicate them. With the heads,
// [openStreams] detects that before any keys are read.
func (s *streams) openViews(ctx context.Context, source ViewSource, cluster *Cluster) error {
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
