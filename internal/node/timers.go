package node

import (
	"log/slog"
	"runtime"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// The gate must not stretch timers further than the reactor expects.
const _ = uint64(reactor.DozeInterval - doze.Interval)

// runClock drives the node's timers until the node stops: the Raft ticks, and the router's deadlines and gossip.
func (n *Node) runClock() {
	ticks := n.Doze.NewTicker(n.cfg.TickInterval)
	defer ticks.Stop()
	routes := clock.NewTimer(reactor.RouterInterval)
	defer routes.Stop()
	tick := func() {
		n.reactor.Tick(n.cfg.TickInterval)
		n.writePacer.ofPeers.Store(uint32(n.reactor.PeerPressure()))
		n.executor.Tick()
	}
	for {
		select {
		case <-n.group.Stopped():
			return
		case <-ticks.Next():
			tick()
		// A client waits for this node to confirm a new cluster map. CheckDeadlines sends that gossip.
		case <-n.announced:
			routes.Reset(0)
		case <-routes.C:
			routes.Reset(n.reactor.CheckDeadlines())
		}
		// On an idle node, both timers are replaced by the rare wake-ups that all periodic work shares, to save CPU.
		if n.Doze.Dozing() {
			ticks.Stop()
			routes.Stop()
			for n.Doze.Dozing() && n.Doze.Sleep(n.group.Stopped(), reactor.RouterInterval) {
				tick()
				n.reactor.CheckDeadlines()
			}
			routes.Reset(reactor.RouterInterval)
		}
	}
}

// pulse probes the other nodes and ends expired lease grants, until the node stops. It must not be delayed by heavy
// work in the node, or else other nodes look dead, and this one does to them. So it has its own goroutine, a clock that
// also runs while the computer is suspended, and a lock that is never held for long.
func (n *Node) pulse() {
	for {
		next := n.reactor.Pulse()
		if !n.Doze.Sleep(n.group.Stopped(), next-clock.Boot()) {
			return
		}
	}
}

// monitorLatency feeds the detection of slow nodes, until the node stops. At each interval it reports the durations of
// the recent log writes, and how late this goroutine was scheduled. It requests a probe write if the detector needs one
// to measure an idle disk, and logs when the node becomes slow or recovers.
func (n *Node) monitorLatency() {
	monitor := reactor.LatencyMonitor{Reactor: n.reactor, Packets: n.transport.ControlPackets}
	var before wire.Latency
	var syncs syncMeter
	for {
		pause, _ := n.Doze.Delay(slowness.Interval)
		due := clock.Monotonic() + pause
		if !clock.SleepUnless(n.group.Stopped(), pause) {
			return
		}
		// A goroutine that a timer wakes runs ahead of others. Yield, to queue like one that has waited for I/O.
		runtime.Gosched()
		delay, b := clock.Monotonic()-due, n.backend.Load()
		if b == nil {
			continue
		}
		var writes slowness.Writes
		for _, w := range b.writers {
			writes.Merge(w.takeWrites())
		}
		n.meterSyncs(&syncs, writes)
		latency, probeDisk := monitor.Step(writes, delay)
		if probeDisk {
			b.writers[0].probe()
		}
		logSlowness(n.cfg.Logger, "disk", before.Disk, latency.Disk)
		logSlowness(n.cfg.Logger, "network", before.Network, latency.Network)
		logReliability(n.cfg.Logger, before.Reliability, latency.Reliability)
		before = latency
	}
}

// logSlowness logs when a resource of this node, its disk or network, has become slow compared with its peers', or has
// recovered. before and now are consecutive results of the slow-node detector, so each change is logged once.
func logSlowness(log *slog.Logger, resource string, before, now wire.Speed) {
	switch {
	case now.Slow && !before.Slow:
		log.Warn("this node is much slower than its peers and hands over its leaders: repair or drain it",
			"resource", resource, "latency", now.Typical)
	case before.Slow && !now.Slow:
		log.Info("this node is no longer slower than its peers", "resource", resource)
	}
}

// logReliability logs when this node's network has begun or ceased to count as lossy or flapping.
func logReliability(log *slog.Logger, before, now wire.Reliability) {
	switch {
	case now.Lossy && !before.Lossy:
		log.Warn("this node loses packets and hands over its leaders: repair its network or drain it",
			"percent", now.LossPercent)
	case before.Lossy && !now.Lossy:
		log.Info("this node no longer loses more packets than its peers")
	}
	switch {
	case now.Flapping && !before.Flapping:
		log.Warn("this node keeps losing contact with its peers and stays a follower: repair its network or drain it",
			"outages", now.Outages)
	case before.Flapping && !now.Flapping:
		log.Info("this node's network is stable again")
	}
}

// SetDozing slows the periodic work of the node down, or resumes it.
func (h host) SetDozing(dozing bool) { h.Doze.Set(dozing) }
