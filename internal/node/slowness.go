package node

import (
	"log/slog"
	"runtime"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// monitorLatency passes this node's measurements to the detector of slowness, until the node stops.
func (n *Node) monitorLatency() {
	monitor := machine.LatencyMonitor{Machine: n.machine}
	var before wire.Latency
	for {
		due := clock.Monotonic() + slowness.Interval
		select {
		case <-n.group.Stopped():
			return
		case <-clock.After(slowness.Interval):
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
