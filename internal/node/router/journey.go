package router

import (
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// The router records the journey of a batch or of a peer's forward: the steps of its way through the cluster. A core
// records its steps in a leg of the journey, which travels with the request. The steps of another node arrive with its
// answer. The router joins a leg when the core has completed the request, and drops it when it answers without waiting
// for the core.

// trace adds a step to the journey of a group, if it has one.
func (r *Router) trace(g *group, s journey.Step) {
	if g.request.Leg != nil {
		s.Node, s.Shard = r.self, g.request.Shard
		g.request.Leg.Journey().Note(r.now, s)
	}
}

// traceReceived begins the journey of a batch, unless its caller has begun it.
func (r *Router) traceReceived(b *Batch) {
	if b.request != nil || b.Journey.Resume() { // it is that of the transaction, or of several batches
		return
	}
	b.Journey.Begin(r.now)
	b.Journey.NoteBeginning(journey.Step{Kind: journey.Received, Node: r.self})
}

// traceRouted begins the part of a journey that concerns one shard.
func (r *Router) traceRouted(g *group) {
	g.request.Leg = g.batch.Journey.Leg(r.now)
	if g.request.Leg == nil {
		return
	}
	r.trace(g, journey.Step{Kind: journey.Routed, Peer: r.leaders[g.request.Shard].node})
}

// traceForward begins the journey of a peer's forward, if the peer wants a report.
func (r *Router) traceForward(g *group, m *wire.Forward) {
	if !m.Journey {
		return
	}
	j := journey.New()
	j.Begin(r.now)
	g.request.Leg = j.Leg(r.now)
	r.trace(g, journey.Step{Kind: journey.Received, Peer: g.origin})
}

// traceLeg records that a group is sent to the core of this node or to another node, and begins the leg for it.
func (r *Router) traceLeg(g *group, k journey.Kind) {
	if g.request.Leg == nil {
		return
	}
	step := journey.Step{Kind: k}
	if k == journey.Forwarded {
		step.Peer = g.tried
	}
	r.trace(g, step)
	g.request.Leg = g.request.Leg.Journey().Leg(r.now)
}

// traceWaiting records that a group waits, only once however often it is tried again.
func (r *Router) traceWaiting(g *group) {
	if last := g.request.Leg.Journey().Last(); last.Kind != journey.Waiting || last.Shard != g.request.Shard {
		r.trace(g, journey.Step{Kind: journey.Waiting})
	}
}

// traceCompleted adds the steps of the core.
func (r *Router) traceCompleted(g *group) {
	if g.request.Leg == nil {
		return
	}
	g.request.Leg.Join(r.now, func(s *journey.Step) {
		s.Node, s.Shard, s.Peer = r.self, g.request.Shard, r.nodeOf(g.request.Shard, s.Replica)
	})
}

// traceReply adds the steps of another node.
func (r *Router) traceReply(g *group, m *wire.ForwardReply) {
	g.request.Leg.JoinReport(r.now, m.Journey)
	if m.Err == nil {
		r.trace(g, journey.Step{Kind: journey.Heard, Peer: g.tried})
	}
}

// traceParts adds what the slots have done with the parts of a transaction.
func (r *Router) traceParts(parts *Batch) {
	if parts.Journey == nil {
		return
	}
	for i := range parts.Calls {
		c := &parts.Calls[i]
		if answer, err := txn.DecodePartAnswer(&c.Reply); err == nil {
			parts.Journey.Note(r.now, journey.Step{
				Kind: partKinds[answer.Outcome], Node: r.self, Shard: c.Served.Shard, Index: c.Served.Index,
			})
		}
	}
}

// partKinds are the steps for the answers to parts.
var partKinds = map[txn.PartOutcome]journey.Kind{
	txn.PartLogged:   journey.PartLogged,
	txn.PartRecalled: journey.PartRecalled,
	txn.PartConflict: journey.PartConflict,
	txn.PartChanged:  journey.PartChanged,
	txn.PartRefused:  journey.PartRefused,
}

// report ends the journey of a peer's forward, and returns it for the answer.
func (r *Router) report(g *group) journey.Report {
	r.trace(g, journey.Step{Kind: journey.Answered, Peer: g.origin})
	return g.request.Leg.Journey().Report()
}
