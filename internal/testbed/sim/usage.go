package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// splitPause is the least time between two splits by a controller. It is far shorter than in a real one, so that shards
// are split repeatedly within a run, on figures that are partly older than the last split. That must do no harm.
const splitPause = 2 * time.Second

// replicaLoad counts what a replica has answered in this life of its node.
type replicaLoad struct {
	usage.Count
	samples []katakv.Slot
}

// completed counts the answers of the core. It samples the slot of every operation, because there are few.
func (n *Node) completed(completions []replica.Completion) {
	for i := range completions {
		if !completions[i].Request.Operations[0].NamesShard() {
			n.answers++
		}
	}
	if !n.cluster.measuresUsage() {
		return
	}
	for i := range completions {
		c := &completions[i]
		if c.Err != nil {
			continue
		}
		for j := range c.Request.Operations {
			n.countOperation(c.Request.Shard, &c.Request.Operations[j])
		}
	}
}

// countLeaseReads counts reads that have bypassed the core.
func (n *Node) countLeaseReads(calls []router.Call) {
	if !n.cluster.measuresUsage() {
		return
	}
	for i := range calls {
		n.countOperation(calls[i].Served.Shard, &calls[i].Operation)
	}
}

// countOperation adds an answered operation to the load of a shard.
func (n *Node) countOperation(shard katakv.ShardID, op *command.Operation) {
	a := n.load[shard]
	if a == nil {
		a = &replicaLoad{}
		n.load[shard] = a
	}
	if op.Writes() {
		a.Writes++
	} else {
		a.Reads++
	}
	if op.NumKeys() > 0 {
		a.samples = append(a.samples, op.Slot())
		a.samples = a.samples[max(0, len(a.samples)-usage.Samples):]
	}
}

// measure publishes the size and load of this node's replicas by gossip, as a real node does.
func (n *Node) measure() {
	metas, err := inventory.ListMetas(n.disk.engine)
	var replicas []usage.Replica
	for i := range metas {
		m := &metas[i]
		r := usage.Replica{Shard: m.Shard}
		if a := n.load[m.Shard]; a != nil && m.Slots != nil {
			r.Count, r.HalfLoad = a.Count, usage.HalfLoad(*m.Slots, a.samples)
		}
		if err == nil {
			r.Bytes, err = inventory.DiskUsage(n.disk.engine, m.Shard, m.Slots)
		}
		if err == nil && m.Slots != nil {
			r.HalfBytes, err = inventory.HalfBytes(n.disk.engine, *m.Slots)
		}
		replicas = append(replicas, r)
	}
	if err != nil {
		n.diskFailed(fmt.Errorf("measure replicas: %w", err))
		return
	}
	if rows := n.meter.Step(replicas); !slices.Equal(rows, n.measured.Usages) {
		n.measured = wire.Measured{Usages: rows}
		n.reactor.GossipSoon()
	}
}

// splitsAutomatically reports whether controllers split shards.
func (c *Cluster) splitsAutomatically() bool { return c.opts.Splits != placement.SplitLimits{} }

// measuresUsage reports whether nodes gossip the size and load of their replicas.
func (c *Cluster) measuresUsage() bool { return c.splitsAutomatically() || c.opts.Affinity }
