package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/backupsource"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/disk"
)

var errNoSpace = errors.New("it would use the disk space that the node needs for writes: free some space")

// rdbWriter writes the data of a running node's cluster as RDB files.
type rdbWriter struct {
	node   *node.Node
	cfg    *Config
	valkey bool
	// saver, unless nil, has the setting rdbcompression.
	saver *bgsave.Saver
	// written, unless nil, counts the bytes of all snapshots.
	written *atomic.Int64
}

// write writes a consistent snapshot to file. Unless insist is set, it makes no write fail.
func (w rdbWriter) write(ctx context.Context, file *os.File, insist bool) (backup.Exported, error) {
	options := backup.ExportOptions{Valkey: w.valkey, Info: [][2]string{
		{"redis-ver", server.RedisVersion},
		{"ctime", strconv.FormatInt(clock.Wall().Unix(), 10)},
		{redisfiles.ClusterInfo, w.node.Topology().Map.Cluster.String()},
		{redisfiles.VersionInfo, w.cfg.Version},
	}}
	if w.valkey {
		options.Info = append(options.Info, [2]string{redisfiles.ValkeyInfo, "1"})
	}
	options.Uncompressed = w.saver != nil && !w.saver.Compress.Load()
	options.BeforeWrite = w.throttle(ctx, file)
	return backup.ExportRDB(ctx, backup.FileOutput(file), w.node.Backups.SnapshotSource(insist), options)
}

// throttle returns the function to call before each write to a file, or to one beside it. That yields to clients, and
// fails if the write would use the disk reserve.
func (w rdbWriter) throttle(ctx context.Context, file *os.File) func(bytes int) error {
	var pace bgsave.Pace
	sharesDisk := w.sharesDisk(file)
	return func(bytes int) error {
		if w.written != nil {
			w.written.Add(int64(bytes))
		}
		if pause := pace.Pause(clock.Monotonic(), w.node.Operations()); pause > 0 {
			if err := clock.Sleep(ctx, pause); err != nil {
				return err
			}
		}
		if sharesDisk && w.node.SpareBytes() < int64(bytes) {
			return errNoSpace
		}
		return ctx.Err()
	}
}

// sharesDisk reports whether a file may be on the file system of the data directory.
func (w rdbWriter) sharesDisk(file *os.File) bool {
	a, errA := file.Stat()
	b, errB := os.Stat(w.cfg.Data)
	return errA != nil || errB != nil || a.Sys().(*syscall.Stat_t).Dev == b.Sys().(*syscall.Stat_t).Dev
}

// temporary implements [server.Config.Snapshot]. The head of an RDB file depends on all its values, so it cannot be
// sent while it is written. A slow client then also keeps no old data in the engine.
func (w rdbWriter) temporary(ctx context.Context) (io.ReadSeekCloser, error) {
	file, err := disk.CreateUnnamed(w.cfg.Data)
	if err != nil {
		return nil, err
	}
	if _, err := w.write(ctx, file, true); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// snapshotHost implements [bgsave.Host] with Redis's files.
type snapshotHost struct {
	rdbWriter
	*redisfiles.Publisher
	savers    *bgsave.Cluster
	logger    *slog.Logger
	indexNote sync.Once

	remote backupsource.RemoteChanges
	// savedReceived is [node.Node.ReceivedSnapshots] at the beginning of the last complete snapshot.
	savedReceived atomic.Uint64
	// leavesCluster is set when a node stops while others may go on accepting writes.
	leavesCluster atomic.Bool
}

// KeyWrites implements [bgsave.Host].
func (h *snapshotHost) KeyWrites() (writes uint64, complete bool) {
	writes, complete = h.node.KeyWrites()
	complete = complete && !h.leavesCluster.Load() && h.node.ReceivedSnapshots() == h.savedReceived.Load()
	return writes + h.remote.Count(), complete
}

// Recount implements [bgsave.Host].
func (h *snapshotHost) Recount(ctx context.Context, exact bool) {
	if h.leavesCluster.Load() {
		return
	}
	if h.node.Backups.PollChanges(ctx, &h.remote); exact {
		h.node.Backups.AwaitApplied(ctx)
	}
}

// Snapshot implements [bgsave.Host]. If it lacks space, it deletes older snapshots of its own, and names what only the
// operator may delete.
func (h *snapshotHost) Snapshot(
	ctx context.Context, files redisfiles.Selection, insist bool,
) (keys, bytes int64, err error) {
	if !h.leavesCluster.Load() {
		h.savers.AwaitTurn(ctx)
	}
	for {
		keys, bytes, err = h.attempt(ctx, files, insist)
		if !errors.Is(err, errNoSpace) && !errors.Is(err, syscall.ENOSPC) {
			return keys, bytes, err
		}
		deleted := h.DeleteExpendable()
		if deleted == "" {
			break
		}
		h.logger.Warn("deleted an older snapshot to make space for the new one", "path", deleted)
	}
	kept := h.cfg.keptData()
	if kept != nil {
		err = fmt.Errorf("%w. Delete what you no longer need of %v", err, kept)
	}
	return 0, 0, err
}

func (h *snapshotHost) attempt(
	ctx context.Context, files redisfiles.Selection, insist bool,
) (keys, bytes int64, err error) {
	received := h.node.ReceivedSnapshots()
	file, err := h.Create()
	if errors.Is(err, os.ErrPermission) || errors.Is(err, syscall.EROFS) {
		err = fmt.Errorf("%w: make %s writable for user %d", err, h.Settings.Dir, os.Geteuid())
	}
	if err != nil {
		return 0, 0, err
	}
	defer h.Discard(file)
	exported, err := h.writeUnlessStalled(ctx, file, insist)
	if err == nil { // or a start with less data than this snapshot could replace it
		err = h.node.RecordApplied()
	}
	if err != nil {
		return 0, 0, err
	}
	if len(exported.Indexes) > 0 {
		h.indexNote.Do(func() {
			h.logger.Warn("only KataKV reads the search indexes in a snapshot: in Redis, run FT.CREATE again")
		})
	}
	for _, sentence := range exported.LeftOut {
		h.logger.Warn("LEFT OUT of the snapshot: " + sentence)
	}
	h.Record.Indexes = exported.Indexes
	err = h.Publish(ctx, file, files, h.throttle(ctx, file))
	if err == nil {
		h.savedReceived.Store(received)
	}
	return exported.Keys, exported.Bytes, err
}
