package node

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/caches"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
)

// coverageTimeout is how long CLIENT TRACKING ON waits until all leaders report. Without a leader's reports, clients
// may read, but not cache.
const coverageTimeout = time.Second

// writtenReports sends other nodes, and this one's clients, what the shards that this node leads have written.
type writtenReports struct {
	mu sync.Mutex // held while reports are sent, so that they stay in order
	caches.Reports
}

// Tracking returns the table of keys that this node's clients may have in their caches.
func (n *Node) Tracking() *tracking.Table { return n.tracking }

// StartTracking makes all leaders report what they write, and waits for the first reports.
func (n *Node) StartTracking(ctx context.Context) {
	n.askForReports(true)
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	clock.Poll(ctx, time.Millisecond, func() bool {
		m := n.Topology().Map
		return m == nil || n.tracking.Covers(m.DataShards())
	})
}

// followTracking keeps the reports coming while there are clients for them, and says that this node still leads.
func (n *Node) followTracking() {
	ticks := clock.NewTicker(caches.Interval)
	defer ticks.Stop()
	level := n.FeatureLevel()
	for {
		select {
		case <-ticks.C:
		case <-n.ctx.Done():
			return
		}
		before := level
		if level = n.FeatureLevel(); before != 0 && before < feature.Level11 && level > before {
			n.tracking.InvalidateAll() // until now, the undeclared keys of scripts were not tracked
		}
		if n.tracking.Clients() > 0 {
			n.askForReports(false)
			n.tracking.Tick(clock.Boot())
		}
		n.repeatReports()
	}
}

func (n *Node) askForReports(now bool) {
	if t := n.Topology(); t.Map == nil || t.Map.FeatureLevel < feature.Level9 {
		return
	}
	n.reportTo(n.Topology().Self, now)
	n.broadcast(&wire.WrittenRequest{Now: now})
}

// reportTo begins to send reports to a node, or goes on with it.
func (n *Node) reportTo(node katakv.NodeID, now bool) {
	r := &n.writtenReports
	r.mu.Lock()
	begins := r.Request(node, clock.Boot())
	r.mu.Unlock()
	switch {
	case begins:
		n.reportWritten(true)
	case now:
		n.repeatReports()
	}
}

// reportWritten makes the cores report what they write, or not any more.
func (n *Node) reportWritten(wanted bool) {
	for _, c := range n.backend.Load().loops {
		c.Put(machine.Event{Do: func(state *core.Core) error { state.ReportWritten(wanted); return nil }})
	}
}

// repeatReports says of the shards that this node still leads that nothing has changed since the last report. It ends
// the reports to nodes that do not ask for them any more.
func (n *Node) repeatReports() {
	r := &n.writtenReports
	r.mu.Lock()
	wanted := r.Wanted()
	r.mu.Unlock()
	if !wanted {
		return
	}
	n.routerMu.Lock()
	leading := n.router.Leading()
	n.routerMu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	reports, ends := r.Repeat(leading, clock.Boot())
	if ends {
		n.reportWritten(false)
	}
	n.sendReportsLocked(reports)
}

// sendReports sends the reports of a pass.
func (n *Node) sendReports(reports []wire.Written) {
	if len(reports) == 0 {
		return
	}
	r := &n.writtenReports
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Made(reports)
	n.sendReportsLocked(reports)
}

func (n *Node) sendReportsLocked(reports []wire.Written) {
	if len(reports) == 0 {
		return
	}
	self, message := n.Topology().Self, &wire.WrittenReports{Reports: reports}
	for _, node := range n.writtenReports.Receivers() {
		if node == self {
			n.tracking.Report(self, reports, clock.Boot())
		} else {
			n.transport.Send(node, message)
		}
	}
}
