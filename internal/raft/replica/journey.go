package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
)

// traced is a request whose journey is recorded, and its position in the log. The position is zero until the request is
// proposed, and for a read.
type traced struct {
	*Request
	index katakv.Index
	term  katakv.Term
}

// tracer records the journeys of requests. During a pass, steps are recorded in the order of events. At the end of the
// pass all of them get the same time. For a request that is not traced, each of its methods costs one comparison.
type tracer struct {
	cfg      *Config
	raft     *raftNode
	requests []traced
}

// step adds a step of this replica to the journey of a request, if it is traced.
func (t *tracer) step(req *Request, s journey.Step) {
	if req.Leg != nil {
		if s.Role = journey.Follower; t.raft.leads {
			s.Role = journey.Leader
		}
		req.Leg.Record(s)
	}
}

// taken records that the core has taken up a request, and begins to trace it here.
func (t *tracer) taken(req *Request) {
	if req.Leg != nil {
		t.step(req, journey.Step{Kind: journey.Taken})
		t.requests = append(t.requests, traced{Request: req})
	}
}

// ready records what a Ready of Raft says about traced requests: which entries they have become, to whom these are
// sent, and which are committed.
func (t *tracer) ready(messages []*raftpb.Message, proposed []proposal) {
	if len(t.requests) == 0 {
		return
	}
	for i := range proposed {
		for _, req := range proposed[i].requests {
			t.proposed(req.Request, &proposed[i])
		}
	}
	for _, m := range messages {
		if m.GetType() == raftpb.MsgApp {
			t.sent(m)
		}
	}
	t.committed()
}

// proposed records the entry that a request has become, once.
func (t *tracer) proposed(req *Request, p *proposal) {
	if req.Leg == nil || req.Leg.Has(journey.Proposed, 0) {
		return
	}
	for i := range t.requests {
		if t.requests[i].Request == req {
			t.requests[i].index, t.requests[i].term = p.index, p.term
		}
	}
	t.step(req, journey.Step{Kind: journey.Proposed, Index: p.index, Term: p.term})
}

// sent records that an append takes entries of traced requests to a member.
func (t *tracer) sent(m *raftpb.Message) {
	for _, req := range t.requests {
		for _, e := range m.GetEntries() {
			if katakv.Index(e.GetIndex()) == req.index && katakv.Term(e.GetTerm()) == req.term {
				t.step(req.Request, journey.Step{Kind: journey.Sent, Replica: katakv.ReplicaID(m.GetTo())})
			}
		}
	}
}

// durable records which members have an entry on disk. A leader receives its own acknowledgement as a message too.
func (t *tracer) durable(m *raftpb.Message) {
	if len(t.requests) == 0 || m.GetType() != raftpb.MsgAppResp || m.GetReject() {
		return
	}
	from := katakv.ReplicaID(m.GetFrom())
	for _, req := range t.requests {
		if req.index != 0 && req.index <= katakv.Index(m.GetIndex()) && req.term == katakv.Term(m.GetTerm()) &&
			!req.Leg.Has(journey.Durable, from) {
			t.step(req.Request, journey.Step{Kind: journey.Durable, Replica: from})
		}
	}
}

// committed records which entries a quorum has, according to this leader. It skips entries of earlier terms, which
// this replica does not count.
func (t *tracer) committed() {
	s := t.raft.BasicStatus()
	if s.RaftState != raft.StateLeader {
		return
	}
	for _, req := range t.requests {
		if req.index != 0 && req.index <= katakv.Index(s.GetCommit()) && req.term == katakv.Term(s.GetTerm()) &&
			!req.Leg.Has(journey.Quorum, 0) {
			t.step(req.Request, journey.Step{Kind: journey.Quorum, Index: req.index, Term: req.term})
		}
	}
}

// applied records that the entry of a proposal is applied in this pass.
func (t *tracer) applied(p *proposal) {
	if len(t.requests) == 0 {
		return
	}
	t.committed()
	for _, req := range p.requests {
		t.step(req.Request, journey.Step{Kind: journey.Applied, Index: p.index, Term: p.term})
	}
}

// roundBegun records whom the round that has just begun asks. If this leader has a lease, the round is over already.
func (t *tracer) roundBegun(asking []read) {
	if len(t.requests) == 0 {
		return
	}
	step := journey.Step{Kind: journey.QuorumAsked}
	if !t.raft.leads {
		step = journey.Step{Kind: journey.LeaderAsked, Replica: t.raft.leader}
	}
	for _, q := range asking {
		t.step(q.Request, step)
	}
}

// roundEnded records how the round that has just ended was answered: by a quorum, by the lease, or by the leader.
func (t *tracer) roundEnded(confirmed []confirmedRead) {
	if len(t.requests) == 0 || len(confirmed) == 0 {
		return
	}
	round := &confirmed[len(confirmed)-1]
	for _, q := range round.reads {
		if q.Leg == nil || q.Leg.Has(journey.Confirmed, 0) ||
			q.Leg.Has(journey.Leased, 0) || q.Leg.Has(journey.Told, 0) {
			continue
		}
		kind := journey.Told
		switch {
		case t.raft.leads && q.Leg.Last().Kind == journey.QuorumAsked:
			kind = journey.Confirmed
		case t.raft.leads:
			kind = journey.Leased
		}
		t.step(q.Request, journey.Step{Kind: kind, Index: round.index})
		if round.index > t.raft.applied() {
			t.behind(q.Request, round.index)
		}
	}
}

// behind records that a read waits until index is applied here.
func (t *tracer) behind(req *Request, index katakv.Index) {
	if req.Leg != nil && !req.Leg.Has(journey.Behind, 0) {
		t.step(req, journey.Step{Kind: journey.Behind, Index: index})
	}
}

// endPass gives the steps of this pass their time. It stops tracing the requests that the pass has answered,
// whose journeys belong to the router from then on.
func (t *tracer) endPass(out *Output) {
	if len(t.requests) == 0 {
		return
	}
	for _, req := range t.requests {
		req.Leg.Stamp(t.cfg.now().Monotonic)
	}
	for i := range out.Completions {
		t.stop(out.Completions[i].Request)
	}
	for _, c := range out.LongReads {
		t.stop(c.done.Request)
	}
}

// stop stops tracing a request.
func (t *tracer) stop(done *Request) {
	if done.Leg != nil {
		t.requests = slices.DeleteFunc(t.requests, func(req traced) bool { return req.Request == done })
	}
}
