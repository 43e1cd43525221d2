package clientaffinity

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Config configures a [Director].
type Config struct {
	Topology func() *router.Topology
	Reactor  *reactor.Reactor
	Group    *group.Group
	Logger   *slog.Logger
	Sentinel string // the advertised address of the Sentinel port; empty: there is none
	// AllKnow reports whether all nodes but some have the map of an epoch.
	AllKnow func(epoch katakv.Epoch, but []katakv.NodeID) bool
}

// Director has what a node gossips about its clients.
type Director struct {
	ctx context.Context // ends when the node begins to stop
	cfg Config

	plain                 atomic.Uint64 // operations that arrived at the plain port
	load                  atomic.Pointer[wire.Load]
	sentinelUsed, leaving atomic.Bool
	needsHandOff          atomic.Bool
	postponed             atomic.Bool
	// mapChanged wakes the goroutine of HandOffWhenDrained; nil: there is none.
	mapChanged chan struct{}
	// failover is from the newest received map that changed the master, even if the node could not store that map.
	failover       atomic.Pointer[placement.Affinity]
	membersChanged chan struct{}
}

// New returns the director of a node.
func New(ctx context.Context, cfg Config) *Director {
	return &Director{ctx: ctx, cfg: cfg, membersChanged: make(chan struct{}, 1)}
}

// CountPlain records operations that have arrived at the plain port, so that leaders can follow them.
func (d *Director) CountPlain(operations int) { d.plain.Add(uint64(operations)) }

// Measure turns a sample of the node's counters into its client load, and gossips the load if it has changed. It adds
// the count of [Director.CountPlain] to the sample.
func (d *Director) Measure(meter *affinity.Meter, s affinity.Sample) {
	s.Plain = d.plain.Load()
	if load := meter.Step(s); load != d.Gossip().Load {
		d.load.Store(&load)
		d.cfg.Reactor.GossipSoon()
	}
}

// Gossip returns what this node gossips about its clients: their load, its Sentinel port, and the state of its shutdown
// or client handoff.
func (d *Director) Gossip() wire.Clients {
	c := wire.Clients{
		Sentinel: d.cfg.Sentinel, SentinelUsed: d.sentinelUsed.Load(), Leaving: d.leaving.Load(),
		NeedsHandOff: d.needsHandOff.Load(), Postponed: d.postponed.Load(),
	}
	if load := d.load.Load(); load != nil {
		c.Load = *load
	}
	return c
}
