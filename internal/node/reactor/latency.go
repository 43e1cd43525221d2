package reactor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// LatencyMonitor compares this node's latencies with those of its partners, and passes the verdict to the cores and to
// the other nodes. One goroutine at a time may use it.
type LatencyMonitor struct {
	Reactor *Reactor
	// Packets returns the counters of the control connections with a peer. It is called without a lock.
	Packets func(katakv.NodeID) wire.Packets

	detector slowness.Detector
}

// Step compares this node's recent disk and network latencies with those that its peers have gossiped, to detect that
// this node is slow. The result goes into gossip, and a changed verdict to the cores, which then hand over their
// leaderships. It must be called every [slowness.Interval]. probeDisk asks the caller to make a log write for the next
// sample.
func (l *LatencyMonitor) Step(writes slowness.Writes, schedulingDelay time.Duration) (_ wire.Latency, probeDisk bool) {
	m, t := l.Reactor, l.Reactor.host.Topology()
	var trips []liveness.RoundTrip
	var outages liveness.Outages
	m.Watch(func(w *liveness.Watch) { trips, outages = w.TakeRoundTrips(), w.Outages() })
	if t.Map == nil || t.Map.Node(t.Self) == nil {
		return wire.Latency{}, false
	}
	if slices.ContainsFunc(m.host.Cores(), func(c Core) bool { return c.Stalled(StallLimit) }) {
		writes.Add(StallLimit, 0) // a write that hangs would never be measured
	}
	sample, zone := slowness.Sample{Writes: writes, SchedulingDelay: schedulingDelay}, t.Map.Node(t.Self).Zone
	for _, trip := range trips {
		if node, gossip := t.Map.Node(trip.Node), m.LastGossip(trip.Node); node != nil && gossip != nil {
			sample.Peers = append(sample.Peers, slowness.Peer{
				Node: node.ID, OtherZone: node.Zone != zone, RoundTrip: trip.Mean, Latency: gossip.Latency,
			})
		}
	}
	sample.Outages = outages
	for i := range sample.Peers {
		sample.Peers[i].Packets = l.Packets(sample.Peers[i].Node)
	}
	latency, probeDisk := l.detector.Step(sample)

	m.locks.Router.Lock()
	before := m.gossip.latency
	m.gossip.latency, m.gossip.due = latency, m.gossip.due || latency != before
	m.locks.Router.Unlock()
	if latency.Slow() != before.Slow() {
		m.onEveryCore(func(c *core.Core) { c.SetSlow(t.Self, latency.Slow()) })
	}
	return latency, probeDisk
}
