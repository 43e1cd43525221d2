package node

import (
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
)

// runClock calls the machine's timers for the cores, the router and gossip, until the node stops.
func (n *Node) runClock() {
	ticks := clock.NewTicker(n.cfg.TickInterval)
	defer ticks.Stop()
	routes := clock.NewTimer(machine.RouterInterval)
	defer routes.Stop()
	expiry := n.certificateExpiry()
	for {
		select {
		case <-n.group.Stopped():
			return
		case <-ticks.C:
			n.machine.Tick(n.cfg.TickInterval)
			n.executor.Tick()
			if renewed := n.certificateExpiry(); renewed != expiry {
				expiry = renewed
				n.machine.GossipSoon()
			}
		case <-n.announced:
			routes.Reset(0)
		case <-routes.C:
			routes.Reset(n.machine.CheckDeadlines())
		}
	}
}
