package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/keycopy/searchindex"
	"github.com/katakv/katakv/internal/ops/redisfiles"
	"github.com/katakv/katakv/internal/ops/replay"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// convertMemoryBytes is the memory of the node that replays an AOF for an import. It is enough for search indexes.
const convertMemoryBytes = 384 << 20

// Converted is the data of an AOF.
type Converted struct {
	// Path is that of an RDB file with the keys and functions.
	Path    string
	Indexes []searchindex.Index
}

// ConvertAOF converts a Redis AOF into an RDB file and search index definitions, for `katakv import`. It replays the
// AOF on a temporary node in the empty directory dir, and leaves only the RDB file there. Replaying on the import's
// target would apply commands such as INCR or FLUSHALL to the target's own keys.
func ConvertAOF(
	ctx context.Context, files *redisfiles.Set, dir string, logger *slog.Logger, options replay.Options,
) (c Converted, err error) {
	data := filepath.Join(dir, "data")
	cluster := bootstrap.Options{Cluster: bootstrap.NewClusterID(rand.Reader), Shards: 1}
	l, err := startLoader(ctx, data, &config.Config{MemoryBytes: convertMemoryBytes}, cluster, logger)
	if err != nil {
		return c, err
	}
	defer func() { err = cmp.Or(l.stop(), err, os.RemoveAll(data)) }()
	if _, err := l.load(files, options); err != nil {
		return c, err
	}
	if c.Indexes, err = replay.Indexes(l.ctx, l.dial); err != nil {
		return c, err
	}
	c.Path = filepath.Join(dir, "dump.rdb")
	file, err := os.Create(c.Path)
	if err != nil {
		return c, err
	}
	_, err = backup.ExportRDB(l.ctx, file, localSnapshots{node: l.node}, backup.ExportOptions{})
	return c, errors.Join(err, file.Close())
}

// localSnapshots is the part of a [backup.SnapshotSource] that an RDB export uses, for a single node in this process.
type localSnapshots struct {
	backup.Source
	node *node.Node
}

func (s localSnapshots) Look(context.Context) (*backup.Cluster, error) {
	m := s.node.Topology().Map
	return &backup.Cluster{FeatureLevel: m.FeatureLevel, Settings: m.Settings}, nil
}

// TakeSnapshot pins a consistent snapshot of the local node for the RDB export. The shards need no addresses, because
// OpenSnapshot reads them within this process.
func (s localSnapshots) TakeSnapshot(ctx context.Context) (*backup.Snapshot, error) {
	id, pinned, err := s.node.Backups.TakeSnapshot(ctx)
	snapshot := &backup.Snapshot{ID: id}
	for _, p := range pinned {
		snapshot.Shards = append(snapshot.Shards, backup.PinnedShard{Shard: p.Shard, Index: p.Index})
	}
	return snapshot, err
}

// OpenSnapshot streams the pinned shards from the local node through a pipe. The rate is set so high that it does not
// throttle. An error of the sender reaches the reader as a read error.
func (s localSnapshots) OpenSnapshot(
	ctx context.Context, _ string, id internode.SnapshotID, shards []katakv.ShardID, _ int,
) (io.ReadCloser, error) {
	in, out := io.Pipe()
	request := backup.SnapshotRequest{ID: id, Shards: shards, BytesPerSecond: math.MaxInt32}
	go func() { out.CloseWithError(s.node.Backups.SendSnapshot(ctx, request, out)) }()
	return in, nil
}
