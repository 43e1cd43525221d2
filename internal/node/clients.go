package node

import (
	"runtime"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// clients is what a node gossips about its clients.
type clients struct {
	plain                 atomic.Uint64 // operations that arrived at the plain port
	load                  atomic.Pointer[wire.Load]
	sentinelUsed, leaving atomic.Bool
	needsHandOff          atomic.Bool
	// mapChanged wakes the goroutine of HandOffWhenDrained; nil: there is none.
	mapChanged chan struct{}
	// failover is from the newest received map that changed the master, even if the node could not store that map.
	failover atomic.Pointer[placement.Affinity]
}

// CountPlain records operations that have arrived at the plain port, so that leaders can follow them.
func (n *Node) CountPlain(operations int) { n.clients.plain.Add(uint64(operations)) }

// clientsGossip returns the current state for this node's gossip.
func (n *Node) clientsGossip() wire.Clients {
	c := wire.Clients{
		Sentinel: n.cfg.Sentinel, SentinelUsed: n.SentinelUsed(), Leaving: n.clients.leaving.Load(),
		NeedsHandOff: n.clients.needsHandOff.Load(),
	}
	if load := n.clients.load.Load(); load != nil {
		c.Load = *load
	}
	return c
}

// measureLoad samples the traffic of this node's clients, and gossips it if it has changed.
func (n *Node) measureLoad(meter *affinity.Meter) {
	s := affinity.Sample{
		At: clock.Monotonic(), Plain: n.clients.plain.Load(), CPU: clock.CPU(), Processors: runtime.GOMAXPROCS(0),
	}
	reads, writes := n.Traffic()
	for class := range reads.Counts {
		s.Operations += reads.Counts[class] + writes.Counts[class]
	}
	e := n.backend.Load().engine
	s.CacheMisses, s.WaitsForDisk = e.Metrics().CacheMisses, e.WaitsForDisk()
	if load := meter.Step(s); load != n.clientsGossip().Load {
		n.clients.load.Store(&load)
		n.machine.GossipSoon()
	}
}
