package node

import (
	"log/slog"
	"runtime"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// The gate must not stretch timers further than the machine expects.
const _ = uint64(machine.DozeInterval - doze.Interval)

// runClock calls the machine's timers for the cores, the router and gossip, until the node stops.
func (n *Node) runClock() {
	ticks := clock.NewTicker(n.cfg.TickInterval)
	defer ticks.Stop()
	routes := clock.NewTimer(machine.RouterInterval)
	defer routes.Stop()
	expiry := n.certificateExpiry()
	tick := func() {
		n.machine.Tick(n.cfg.TickInterval)
		n.executor.Tick()
		if renewed := n.certificateExpiry(); renewed != expiry {
			expiry = renewed
			n.machine.GossipSoon()
		}
	}
	for {
		select {
		case <-n.group.Stopped():
			return
		case <-ticks.C:
			tick()
		case <-n.announced:
			routes.Reset(0)
		case <-routes.C:
			routes.Reset(n.machine.CheckDeadlines())
		}
		if n.Doze.Dozing() {
			ticks.Stop()
			routes.Stop()
			for n.Doze.Dozing() && n.Doze.Sleep(n.group.Stopped(), machine.RouterInterval) {
				tick()
				n.machine.CheckDeadlines()
			}
			ticks.Reset(n.cfg.TickInterval)
			routes.Reset(machine.RouterInterval)
		}
	}
}

// pulse probes the other nodes and ends expired lease grants, until the node stops. It must not be delayed by heavy
// work in the node, or else other nodes look dead, and this one does to them. So it has its own goroutine, a clock that
// also runs while the computer is suspended, and a lock that is never held for long.
func (n *Node) pulse() {
	for {
		next := n.machine.Pulse()
		if !n.Doze.Sleep(n.group.Stopped(), next-clock.Boot()) {
			return
		}
	}
}

// monitorLatency passes this node's measurements to the detector of slowness, until the node stops.
func (n *Node) monitorLatency() {
	monitor := machine.LatencyMonitor{Machine: n.machine}
	var before wire.Latency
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
		latency, probeDisk := monitor.Step(writes, delay)
		if probeDisk {
			b.writers[0].probe()
		}
		logSlowness(n.cfg.Logger, "disk", before.Disk, latency.Disk)
		logSlowness(n.cfg.Logger, "network", before.Network, latency.Network)
		before = latency
	}
}

func logSlowness(log *slog.Logger, resource string, before, now wire.Speed) {
	switch {
	case now.Slow && !before.Slow:
		log.Warn("this node is much slower than its peers and hands over its leaders: repair or drain it",
			"resource", resource, "latency", now.Typical)
	case before.Slow && !now.Slow:
		log.Info("this node is no longer slower than its peers", "resource", resource)
	}
}

// SetDozing slows the periodic work of the node down, or resumes it.
func (h host) SetDozing(dozing bool) { h.Doze.Set(dozing) }
