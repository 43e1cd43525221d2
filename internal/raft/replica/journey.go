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

// step adds a step to the trace (journey) of a request, if it is traced, with this replica's current Raft role.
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

// ready adds to the traces of requests what Raft's Ready shows: in which entries the requests were proposed, to which
// followers those are sent, and which are committed.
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

// proposed adds the log position of a traced request to its trace, and remembers it to match later appends and
// acknowledgements. It is called with each Ready until the entry is applied, but records only once.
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

// sent adds a step to the trace of each request whose entry is in the append m to a follower.
func (t *tracer) sent(m *raftpb.Message) {
	for _, req := range t.requests {
		for _, e := range m.GetEntries() {
			if katakv.Index(e.GetIndex()) == req.index && katakv.Term(e.GetTerm()) == req.term {
				t.step(req.Request, journey.Step{Kind: journey.Sent, Replica: katakv.ReplicaID(m.GetTo())})
			}
		}
	}
}

// durable adds a step to the trace of each request whose entry the acknowledgement m shows to be synced on a member,
// once for each member. A leader receives its own acknowledgement as a message too.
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

// committed adds a step, once, to the trace of each request whose entry a quorum has committed. It skips requests that
// were proposed in an earlier term, since another entry may have taken their index.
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

// applied adds a step to the traces of a proposal's requests when its entry is applied. It first records the commit, so
// that the steps are in order if both happen in one pass.
func (t *tracer) applied(p *proposal) {
	if len(t.requests) == 0 {
		return
	}
	t.committed()
	for _, req := range p.requests {
		t.step(req.Request, journey.Step{Kind: journey.Applied, Index: p.index, Term: p.term})
	}
}

// roundBegun adds to the traces of reads that a read index round has begun for them: a leader asks a quorum, and a
// follower asks the leader. If this leader has a lease, the round is over already, and asking is empty.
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

// roundEnded adds to the traces of the reads in the latest read index round how they got their index: from a quorum, by
// the leader's lease, or on a follower from the leader. It also records if they must now wait until that index is
// applied. Reads that already have such a step are skipped.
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

// endPass timestamps the trace steps of this pass, all with the same time, since the core's clock does not advance
// within a pass. It stops tracing the requests that leave the core, answered or as long reads: their traces belong to
// other goroutines from then on.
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
