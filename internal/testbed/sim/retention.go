package sim

import (
	"syscall"

	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/retained/retainedtest"
)

// speculativeShare is the part of Options.RetainedBytes, as a divisor, that may be kept for unreachable members.
const speculativeShare = 4

// retentionDisk implements [core.RetentionDisk] for one life of a node.
type retentionDisk struct {
	retainedtest.Disk
	node *Node
}

// Limits leaves no space on a nearly full disk, as in a real node.
func (d *retentionDisk) Limits() core.RetentionLimits {
	if d.node.disk.nearlyFull {
		return core.RetentionLimits{}
	}
	limit := d.node.cluster.opts.RetainedBytes
	return core.RetentionLimits{Bytes: limit, SpeculativeBytes: limit / speculativeShare}
}

// Retain runs a job after a random delay. The core learns of its end after another.
func (h host) Retain(job replica.RetentionJob) {
	c := h.cluster
	h.after(between(c.rng, 0, c.opts.Disk.MaxSync), kindRetain, func() {
		h.retention.WriteError = nil
		if h.disk.fault == diskFull {
			h.retention.WriteError = syscall.ENOSPC
		}
		job.Run()
		h.after(between(c.rng, 0, c.opts.Disk.MaxSync), kindRetain, func() {
			h.tellCore(func(state *core.Core) { state.RetentionFinished(job) })
		})
	})
}

// RetainedBytes returns the size of the node's files for retained log entries.
func (n *Node) RetainedBytes() int { return n.retention.Bytes() }
