package daemon

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/ops/redisdata/replay"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// loaderTimeout replaces the timeouts for clients. Nobody could retry, so a slow machine must only take longer.
	loaderTimeout = 24 * time.Hour
	// loaderTickInterval shortens the first election, which no other node takes part in.
	loaderTickInterval = 10 * time.Millisecond
)

// loader is a new node that only loads Redis's files: it has no network listener, users or memory limit, and nothing
// expires in it. It has one shard, which executes an AOF in order without cross-shard transactions.
type loader struct {
	node     *node.Node
	server   *server.Server
	listener *mergedListener
	loadTime int64
	// ctx also ends when the node fails.
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// startLoader starts a temporary single node in the empty directory dir, on which Redis's RDB or AOF files are
// replayed. The node has a Redis server but no network listener: connections come from [loader.dial]. startLoader
// returns when the node's new cluster accepts commands.
func startLoader(
	ctx context.Context, dir string, cfg *config.Config, cluster bootstrap.Options, logger *slog.Logger,
) (*loader, error) {
	memory := cfg.Memory()
	logger = slog.New(errorsOnly{logger.Handler()}) // its start and stop are not those of the server
	l := &loader{listener: merge(), loadTime: clock.Wall().UnixMilli()}
	n, err := node.Open(node.Config{
		Dir: dir, Cores: 1, Listener: merge(), Zone: cfg.Zone, Logger: logger, LoadTime: l.loadTime,
		TickInterval: loaderTickInterval, RequestTimeout: loaderTimeout, Account: memory.Account,
		CacheBytes: memory.CacheBytes, MemTableBytes: memory.MemTableBytes, WindowBytes: memory.WindowBytes,
		MachineBytes: cfg.MachineBytes, MemoryBytes: memory.SearchBytes, SnapshotBytesPerSecond: math.MaxInt32,
		ScriptMemory: memory.Script, ScriptCacheBytes: memory.ScriptSourceBytes,
	})
	if err != nil {
		return nil, err
	}
	l.node = n
	l.server = server.New(server.Config{
		Listener: l.listener, Mode: router.Forward, Logger: logger, Activity: n.Activity, WriteTimeout: loaderTimeout,
		Backend: redisBackend{n, n.Changes, n.PubSub, n.Invalidations}, DropIndexes: n.Search.DropAll,
		Search: ft.New(n, n.Changes, n.Search, n.Activity, &n.Memory.Searches, memory.SearchBytes),
	})
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	go func() {
		select {
		case err := <-n.Failed():
			l.cancel(err)
		case <-l.ctx.Done():
		}
	}()
	n.Start()
	// One shard executes the commands in order, without cross-shard transactions. Neither a lower limit on values nor a
	// password may reject what Redis has accepted.
	cluster.Shards, cluster.MaxValueBytes = min(cluster.Shards, 1), katakv.MaxValueBytes
	cluster.User = nil
	if err = n.Joiner.FormAlone(cluster); err == nil {
		err = l.awaitShards()
	}
	if err != nil {
		_ = l.stop()
		return nil, fmt.Errorf("create the cluster: %w", err)
	}
	l.server.Start()
	return l, nil
}

// awaitShards waits until all shards have a leader, and no split is in progress.
func (l *loader) awaitShards() error {
	clock.Poll(l.ctx, leaderPollInterval, func() bool {
		t := l.node.Topology()
		return t.Map != nil && !slices.Contains(t.Leaders, 0) &&
			!slices.ContainsFunc(t.Map.Shards, func(s placement.Shard) bool { return s.Splitting })
	})
	return context.Cause(l.ctx)
}

// dial implements [replay.Dial].
func (l *loader) dial() io.ReadWriteCloser {
	near, far := net.Pipe()
	l.listener.accepted <- accepted{conn: far}
	return near
}

// load replays Redis's files on the temporary node. If that node has failed or the load was canceled, it returns that
// cause instead of the replay's own error, which is only a consequence.
func (l *loader) load(files *redisfiles.Set, options replay.Options) (replay.Progress, error) {
	options.Now = l.loadTime
	progress, err := replay.Run(l.ctx, files, l.dial, options)
	if l.ctx.Err() != nil {
		err = context.Cause(l.ctx)
	}
	return progress, err
}

// indexNames returns the names of the search indexes in all databases.
func (l *loader) indexNames() (names []string, err error) {
	indexes, err := replay.Indexes(l.ctx, l.dial)
	for _, index := range indexes {
		names = append(names, index.Name)
	}
	return names, err
}

// split splits the temporary node's shard after the load, so that it has the slot boundaries of a new cluster with that
// many shards. A split moves no data. For each boundary, it retries until the cluster map has a shard that begins
// there.
func (l *loader) split(shards int) error {
	for _, slots := range slot.Split(shards) {
		for {
			if err := l.awaitShards(); err != nil {
				return err
			}
			parent, _ := l.node.Topology().ShardAt(slots.First)
			if parent.Slots.First == slots.First {
				break
			}
			change := placement.Change{
				SplitShard: &placement.SplitShard{Shard: parent.ID, Configured: parent.Configured, At: slots.First},
			}
			// The controller may have split this shard because of its size. If its slots have changed, try again.
			if err := l.node.Changes.Change(l.ctx, change); err != nil && !l.changedSince(parent) {
				return fmt.Errorf("split the data into %d shards: %w", shards, err)
			}
		}
	}
	return nil
}

func (l *loader) changedSince(old *placement.Shard) bool {
	now := l.node.Topology().Map.Shard(old.ID)
	return *now.Slots != *old.Slots
}

// stop shuts down the temporary node and its server. It returns an error if the node has failed, even during the
// shutdown, or if the load was canceled. The loaded data must not be used then.
func (l *loader) stop() error {
	l.server.Stop()
	l.node.Stop()
	select {
	case err := <-l.node.Failed():
		l.cancel(err)
	default:
	}
	defer l.cancel(nil)
	return context.Cause(l.ctx)
}

// errorsOnly drops the records below the level of errors.
type errorsOnly struct{ slog.Handler }

func (h errorsOnly) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelError && h.Handler.Enabled(ctx, level)
}

func (h errorsOnly) WithAttrs(attrs []slog.Attr) slog.Handler {
	return errorsOnly{h.Handler.WithAttrs(attrs)}
}

func (h errorsOnly) WithGroup(name string) slog.Handler { return errorsOnly{h.Handler.WithGroup(name)} }
