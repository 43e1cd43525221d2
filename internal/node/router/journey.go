package router

import (
	"time"

	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// tracer records the journey of a batch or of a peer's forward: the steps of its way through the cluster. A core
// records its steps in a leg of the journey, which travels with the request. The steps of another node arrive with its
// answer. The router joins a leg when the core has completed the request, and drops it when it answers without waiting
// for the core.
type tracer struct {
	now     *time.Duration
	cluster *clusterView
}

// step adds a step to the journey of a group, if it has one.
func (t *tracer) step(g *group, s journey.Step) {
	if g.request.Leg != nil {
		s.Node, s.Shard = t.cluster.self, g.request.Shard
		g.request.Leg.Journey().Record(*t.now, s)
	}
}

// received begins the journey of a batch, unless its caller has begun it.
func (t *tracer) received(b *Batch) {
	if b.request != nil || b.Journey.Resume() { // it is that of the transaction, or of several batches
		return
	}
	b.Journey.Begin(*t.now)
	b.Journey.RecordBeginning(journey.Step{Kind: journey.Received, Node: t.cluster.self})
}

// routed begins the part of a journey that concerns one shard.
func (t *tracer) routed(g *group) {
	g.request.Leg = g.batch.Journey.Leg(*t.now)
	if g.request.Leg == nil {
		return
	}
	t.step(g, journey.Step{Kind: journey.Routed, Peer: t.cluster.leaders[g.request.Shard].node})
}

// forward starts a trace (journey) for a request that a peer has forwarded, if the peer traces it. The recorded steps
// return to the peer with the answer.
func (t *tracer) forward(g *group, m *wire.Forward) {
	if !m.Journey {
		return
	}
	j := journey.New()
	j.Begin(*t.now)
	g.request.Leg = j.Leg(*t.now)
	t.step(g, journey.Step{Kind: journey.Received, Peer: g.origin})
}

// beginLeg records in a request's trace (journey) that it is sent to a local core or to another node. It starts a new
// leg, which collects the steps taken there. An untraced request has no leg.
func (t *tracer) beginLeg(g *group, k journey.Kind) {
	if g.request.Leg == nil {
		return
	}
	step := journey.Step{Kind: k}
	if k == journey.Forwarded {
		step.Peer = g.tried
	}
	t.step(g, step)
	g.request.Leg = g.request.Leg.Journey().Leg(*t.now)
}

// waiting records that a group waits, only once however often it is tried again.
func (t *tracer) waiting(g *group) {
	if last := g.request.Leg.Journey().Last(); last.Kind != journey.Waiting || last.Shard != g.request.Shard {
		t.step(g, journey.Step{Kind: journey.Waiting})
	}
}

// completed adds the steps that a local core has recorded for a request to its trace (journey). It labels each with
// this node, the shard, and the node of the replica that the step names. An untraced request has no leg.
func (t *tracer) completed(g *group) {
	if g.request.Leg == nil {
		return
	}
	g.request.Leg.Join(*t.now, func(s *journey.Step) {
		s.Node, s.Shard, s.Peer = t.cluster.self, g.request.Shard, t.cluster.nodeOf(g.request.Shard, s.Replica)
	})
}

// reply adds the steps of another node.
func (t *tracer) reply(g *group, m *wire.ForwardReply) {
	g.request.Leg.JoinReport(*t.now, m.Journey)
	if m.Err == nil {
		t.step(g, journey.Step{Kind: journey.Heard, Peer: g.tried})
	}
}

// prepares adds each shard's answer to its prepare to the trace (journey) of a cross-shard transaction. Errors are
// skipped, because they are no participant's answer.
func (t *tracer) prepares(prepares *Batch) {
	if prepares.Journey == nil {
		return
	}
	for i := range prepares.Calls {
		c := &prepares.Calls[i]
		if a, err := txn.DecodeParticipantAnswer(&c.Reply); err == nil {
			prepares.Journey.Record(*t.now, journey.Step{
				Kind: participantKinds[a.Outcome], Node: t.cluster.self, Shard: c.Served.Shard, Index: c.Served.Index,
			})
		}
	}
}

// participantKinds are the steps for the answers to prepares.
var participantKinds = map[txn.ParticipantOutcome]journey.Kind{
	txn.ParticipantLogged:   journey.ParticipantLogged,
	txn.ParticipantRecalled: journey.ParticipantRecalled,
	txn.ParticipantConflict: journey.ParticipantConflict,
	txn.ParticipantChanged:  journey.ParticipantChanged,
	txn.ParticipantRefused:  journey.ParticipantRefused,
}

// report ends the journey of a peer's forward, and returns it for the answer.
func (t *tracer) report(g *group) journey.Report {
	t.step(g, journey.Step{Kind: journey.Answered, Peer: g.origin})
	return g.request.Leg.Journey().Report()
}
