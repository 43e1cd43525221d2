package sim

import (
	"errors"

	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// bounds are the memory limits of nodes.
type bounds struct {
	simcheck.Bounds
	window, retained, sending, waiting *simcheck.Bound
}

// Limits of the product, plus what it may hold beyond them.
const (
	// maxUncommitted is what a leader may hold beyond its window for each shard: entries that are not yet committed,
	// applied or flushed, among them the largest that the simulated clients write.
	maxUncommitted = 20 << 20
	// windowSlack is the factor by which a window may grow while its oldest entries are being written.
	windowSlack = 2
	// maxSnapshots is how many snapshots a core sends at a time.
	maxSnapshots = 4
	// maxWaitingBatches is how many log batches may wait for a disk during the longest stall: one for each pass.
	maxWaitingBatches = 100_000
)

func newBounds(c *Cluster) *bounds {
	b := &bounds{}
	b.window = b.Limit("log entries in memory of a replica, bytes",
		int64(c.opts.WindowBytes)*windowSlack+maxUncommitted)
	b.retained = b.Limit("log entries on disk of a replica, bytes", c.opts.RetainedBytes)
	b.sending = b.Limit("snapshots that a node sends at a time", maxSnapshots)
	b.waiting = b.Limit("log batches that wait for a node's disk", maxWaitingBatches)
	return b
}

// observe checks a node and its replicas.
func (b *bounds) observe(n *Node, rows []core.Status) error {
	errs := []error{b.sending.Observe(int64(len(n.sending))), b.waiting.Observe(int64(len(n.waiting)))}
	for i := range rows {
		errs = append(errs, b.window.Observe(int64(rows[i].WindowBytes)), b.retained.Observe(rows[i].RetainedBytes))
	}
	return errors.Join(errs...)
}
