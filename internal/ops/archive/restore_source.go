package archive

import (
	"context"
	"io"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/store/search/definitions"
)

// rebuilt is the state that a restore has rebuilt from the archive. It is a [backup.Source], so that it can be saved
// like a live cluster.
type rebuilt struct {
	view    engine.Reader
	plan    *Plan
	cluster katakv.ClusterID
	keep    func(database uint8, key []byte) bool
}

// Look implements [backup.Source]. It describes the cluster as it was at the restore point, with a single made-up node,
// "archive", that leads all shards.
func (r *rebuilt) Look(context.Context) (*backup.Cluster, error) {
	shards := make([]katakv.ShardID, len(r.plan.Shards))
	for i, p := range r.plan.Shards {
		shards[i] = p.Shard
	}
	return &backup.Cluster{
		ID: r.cluster.String(), Epoch: r.plan.Epoch, FeatureLevel: r.plan.FeatureLevel, Settings: r.plan.Settings,
		Leaders: map[string][]katakv.ShardID{"archive": shards},
	}, nil
}

// Extras implements [backup.Source]. It returns the users, index definitions, function libraries and scripts of the
// state that was rebuilt from the archive. A restore of selected keys gets none of them. If the scripts exceed
// [backup.MaxScriptsBytes], all are left out, since clients load them again.
func (r *rebuilt) Extras(context.Context) (*backup.Extras, error) {
	extras := &backup.Extras{}
	if r.keep != nil {
		return extras, nil
	}
	extras.Users = r.plan.Users
	size := 0
	for _, p := range r.plan.Shards {
		meta, err := layout.ReadMeta(r.view, p.Shard)
		if err != nil {
			return nil, err
		}
		indexes, err := definitions.Export(r.view, p.Shard)
		if err != nil {
			return nil, err
		}
		extras.Indexes = append(extras.Indexes, indexes...)
		for scripts, more := logical.NewScriptsExport(r.view, &meta), true; more; {
			more, err = scripts.Next(func(s *logical.Exported) bool {
				if s.Database == slot.Functions {
					extras.Functions = append([]byte{}, s.Value...)
					return true
				}
				if size += len(s.Value); size <= backup.MaxScriptsBytes {
					extras.Scripts = append(extras.Scripts, append([]byte{}, s.Value...))
				}
				return true
			})
			if err != nil {
				return nil, err
			}
		}
	}
	if size > backup.MaxScriptsBytes {
		extras.Scripts = nil
		extras.LeftOut = []string{"scripts: they take too much space, and clients load them again"}
	}
	return extras, nil
}

// Open implements [backup.Source]. It streams shards of the state that was rebuilt from the archive, as a live node
// would for a backup. A goroutine writes the frames into a pipe, and Close waits until it has stopped using the engine.
func (r *rebuilt) Open(ctx context.Context, _ string, shards []katakv.ShardID) (io.ReadCloser, error) {
	in, out := io.Pipe()
	s := &sending{PipeReader: in}
	s.sender.Go(func() {
		out.CloseWithError(backup.SendSome(r.view, shards, r.plan.Time, r.keep, func(frame []byte) error {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			_, err := out.Write(frame)
			return err
		}))
	})
	return s, nil
}

// sending is a backup that is read while it is made.
type sending struct {
	*io.PipeReader
	sender sync.WaitGroup
}

// Close implements io.Closer. Afterwards the view is not used any more.
func (s *sending) Close() error {
	err := s.PipeReader.Close()
	s.sender.Wait()
	return err
}
