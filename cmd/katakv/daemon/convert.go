package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/searchindex"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/ops/redisdata/replay"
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
	export := backup.ExportOptions{Uncompressed: true} // the file is read once, and then deleted
	_, err = backup.ExportRDB(l.ctx, backup.FileOutput(file), l.node.Backups.SnapshotSource(true), export)
	return c, errors.Join(err, file.Close())
}
