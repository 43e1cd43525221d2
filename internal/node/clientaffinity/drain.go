package clientaffinity

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// A removed node cannot finish commands, because its peers refuse it. So a drained node first hands its clients off:
// it fails /readyz, gives load balancers time to notice, and closes connections between commands.

// handOffWait is how long a removal waits for the handoff. It is below the timeouts of HTTP API and command line.
const handOffWait = 10 * time.Second

// HandOffWhenDrained starts a goroutine that disconnects this node's clients, by calling dismiss, whenever the node has
// been drained of its replicas for delay. The delay lets load balancers notice that the node is not ready. Until
// dismiss returns, the node gossips that it needs a handoff, which holds back its removal from the cluster.
//
// dismiss must return once the clients are disconnected. Call HandOffWhenDrained at most once, before the node starts.
func (d *Director) HandOffWhenDrained(delay time.Duration, dismiss func()) {
	d.mapChanged = make(chan struct{}, 1)
	d.needsHandOff.Store(true)
	d.cfg.Group.Start(func() {
		for d.awaitDrained(true, nil) {
			// If the drain is canceled during the delay, the clients stay.
			if d.awaitDrained(false, clock.After(delay)) || d.ctx.Err() != nil {
				continue
			}
			dismiss()
			d.cfg.Logger.Info("this node is drained and has closed the connections of its plain port")
			d.needsHandOff.Store(false)
			d.cfg.Reactor.GossipSoon()
			// A node that returns to service gets clients again, so its next drain needs another handoff.
			d.awaitDrained(false, nil)
			d.needsHandOff.Store(true)
			d.cfg.Reactor.GossipSoon()
		}
	})
}

// awaitDrained waits until the cluster map shows this node as drained, or as not drained if drained is false. It
// returns false on timeout and when the node stops. A nil timeout never fires.
func (d *Director) awaitDrained(drained bool, timeout <-chan time.Time) bool {
	for d.ctx.Err() == nil {
		if t := d.cfg.Topology(); t.Map != nil && t.Map.Drained(t.Self) == drained {
			return true
		}
		select {
		case <-d.mapChanged:
		case <-d.ctx.Done():
		case <-timeout:
			return false
		}
	}
	return false
}

// AwaitHandOff delays the removal of a drained node until its gossip says that it has disconnected its clients, whose
// commands would fail after the removal. It does not wait for a node that is unreachable or not drained. After
// handOffWait, it returns an [affinity.HandOffError].
func (d *Director) AwaitHandOff(ctx context.Context, id katakv.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, handOffWait)
	defer cancel()
	pending := func(r affinity.Report) bool { return r.Node == id && r.Heard && r.NeedsHandOff }
	for {
		if m, reports := d.Members(); !slices.ContainsFunc(reports, pending) || !m.Drained(id) {
			return nil
		}
		if clock.Sleep(ctx, mapchange.ConfirmInterval) != nil {
			return &affinity.HandOffError{Node: id}
		}
	}
}
