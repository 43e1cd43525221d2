package daemon

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
)

// stallTimeout is how long a member's final snapshot may write nothing while nodes are missing. It covers an election.
// stallInterval is how often that is checked.
const stallTimeout, stallInterval = 3 * time.Second, 100 * time.Millisecond

var errStalled = errors.New("it needs other nodes, which have stopped or are unreachable")

// saveAsMember takes the final snapshot of a node that is one of several. That is never known to have all data.
func (r *redisServer) saveAsMember(n *node.Node, how bgsave.Shutdown) (err error) {
	r.host.leavesCluster.Store(true)
	r.logger.Info("this node is one of several, so its files lack the writes that other nodes accept after its stop. " +
		"Before you go back to Redis, run 'katakv shrink'")
	n.Backups.StopTogether(
		func() []katakv.NodeID { return n.Health().Leaving },
		func() { _, err = r.saver.Stop(how) })
	return err
}

// Release implements [bgsave.Host]. The files of a member stay guarded, since the others go on accepting writes.
func (h *snapshotHost) Release() error {
	if h.leavesCluster.Load() {
		return nil
	}
	return h.Publisher.Release()
}

// writeUnlessStalled writes a snapshot, but gives up a final one that waits for other nodes: they may never return.
func (h *snapshotHost) writeUnlessStalled(ctx context.Context, file *os.File, insist bool) (backup.Exported, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if h.leavesCluster.Load() {
		go h.cancelIfStalled(ctx, cancel)
	}
	exported, err := h.write(ctx, file, insist)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return exported, err
}

func (h *snapshotHost) cancelIfStalled(ctx context.Context, cancel context.CancelCauseFunc) {
	written, since := h.written.Load(), clock.Monotonic()
	if clock.Poll(ctx, stallInterval, func() bool {
		if now := h.written.Load(); now != written {
			written, since = now, clock.Monotonic()
		}
		health := h.node.Health()
		return clock.Monotonic()-since > stallTimeout && len(health.Leaderless)+len(health.Suspects) > 0
	}) {
		cancel(errStalled)
	}
}
