package node

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// A removed node cannot finish commands, because its peers refuse it. So a drained node first hands its clients off:
// it fails /readyz, gives load balancers time to notice, and closes connections between commands.

// handOffWait is how long a removal waits for the handoff. It is below the timeouts of HTTP API and command line.
const handOffWait = 10 * time.Second

// HandOffWhenDrained calls dismiss whenever this node has been drained for delay. dismiss must return once the clients
// are disconnected. Call HandOffWhenDrained at most once, before Start.
func (n *Node) HandOffWhenDrained(delay time.Duration, dismiss func()) {
	n.clients.mapChanged = make(chan struct{}, 1)
	n.clients.needsHandOff.Store(true)
	n.group.Start(func() {
		for n.awaitDrained(true, nil) {
			if n.awaitDrained(false, clock.After(delay)) || n.ctx.Err() != nil {
				continue
			}
			dismiss()
			n.cfg.Logger.Info("this node is drained and has closed the connections of its plain port")
			n.clients.needsHandOff.Store(false)
			n.machine.GossipSoon()
			n.awaitDrained(false, nil)
			n.clients.needsHandOff.Store(true)
			n.machine.GossipSoon()
		}
	})
}

// awaitDrained waits until this node is drained, or is not. It returns false on timeout and when the node stops.
func (n *Node) awaitDrained(drained bool, timeout <-chan time.Time) bool {
	for n.ctx.Err() == nil {
		if t := n.Topology(); t.Map != nil && t.Map.Drained(t.Self) == drained {
			return true
		}
		select {
		case <-n.clients.mapChanged:
		case <-n.ctx.Done():
		case <-timeout:
			return false
		}
	}
	return false
}

// AwaitHandOff waits until removing a node disturbs no client. It does not wait for a node that is unreachable.
func (n *Node) AwaitHandOff(ctx context.Context, id katakv.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, handOffWait)
	defer cancel()
	pending := func(r affinity.Report) bool { return r.Node == id && r.Heard && r.NeedsHandOff }
	for {
		if m, reports := n.Members(); !slices.ContainsFunc(reports, pending) || !m.Drained(id) {
			return nil
		}
		if clock.Sleep(ctx, learnInterval) != nil {
			return &affinity.HandOffError{Node: id}
		}
	}
}
