package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/keyevent"
)

// proposal is a log entry that this replica proposed, with the requests that it answers. Its fate is known when the
// entry at its index, or an earlier entry of a later term, is applied. If the log has an entry of the same term at the
// index, the proposal was applied; otherwise it was overwritten and never will be.
type proposal struct {
	index    katakv.Index
	term     katakv.Term
	requests []evaluated
	events   []keyevent.Event
}

// proposals holds the writes that have no answer yet.
//
//	queue -- propose --> unnumbered -- Collect --> numbered (by ascending index) -- applied --> answered
//
// Invariant: between passes unnumbered is empty. All of numbered are of one term, since a leader evaluates nothing
// before it has applied an entry of its own term.
type proposals struct {
	queue      []*Request
	unnumbered []proposal
	numbered   []proposal
	replyBytes int // bytes of the replies in unnumbered and numbered
	absent     absentWrites
	checked    time.Duration // when overdue writes were last looked for
}

// enqueue adds a submitted request to the queue. One that was overdue returns to its place. At the end it would be
// overdue again before its turn, while newer requests, which have more time, got theirs.
func (p *proposals) enqueue(req *Request, now time.Duration) {
	req.arrived = now - req.Waited
	if req.Waited > 0 {
		p.absent.count--
	}
	at := len(p.queue)
	for req.Waited > 0 && at > 0 && p.queue[at-1].arrived > req.arrived {
		at--
	}
	p.queue = slices.Insert(p.queue, at, req)
}

// proposed records that Raft accepted the entry for these requests. The entry is expected to get that index.
func (p *proposals) proposed(requests []evaluated, events []keyevent.Event, term katakv.Term, index katakv.Index) {
	for i := range requests {
		p.replyBytes += requests[i].bytes
	}
	p.unnumbered = append(p.unnumbered, proposal{index: index, term: term, requests: requests, events: events})
}

// proposeInternal proposes an entry that answers no request, such as a split or a clock step, and reports whether Raft
// has accepted it. It is recorded as a proposal all the same, because [proposals.number] matches every non-empty entry
// of this leader with one.
func (p *proposals) proposeInternal(n *raftNode, data []byte) bool {
	index := n.nextIndex()
	if n.Propose(data) != nil {
		n.refusing = true // no more proposals until the next message or tick
		return false
	}
	n.unlogged++ // so that nextIndex counts this entry before it is in the log
	p.proposed(nil, nil, n.term, index)
	return true
}

// dequeue removes the first n requests from the queue.
func (p *proposals) dequeue(n int) {
	rest := copy(p.queue, p.queue[n:])
	clear(p.queue[rest:])
	p.queue = p.queue[:rest]
}

// number matches this leader's new proposals, in order, with the entries that Raft hands out for the log, and moves
// them to numbered to await their commit. It checks that each entry got the index that it was evaluated for, because
// the key revisions in its effects contain that index.
func (p *proposals) number(entries []*raftpb.Entry) {
	for _, e := range entries {
		if len(p.unnumbered) == 0 {
			return
		}
		next := p.unnumbered[0]
		// Membership changes, empty entries and entries of other terms have no proposal.
		if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 || katakv.Term(e.GetTerm()) != next.term {
			continue
		}
		if katakv.Index(e.GetIndex()) != next.index {
			invariant.Check(false, "entry %d was made for index %d", e.GetIndex(), next.index)
		}
		p.numbered = append(p.numbered, next)
		p.unnumbered[0] = proposal{}
		p.unnumbered = p.unnumbered[1:]
	}
}

// take removes and returns the oldest proposal if applying the entry at index and term decides its outcome. That is a
// proposal for this index or an earlier one. It is also any proposal of an earlier term, which can no longer commit,
// since terms never decrease in a log. Call take until it finds none.
func (p *proposals) take(index katakv.Index, term katakv.Term) (proposal, bool) {
	if len(p.numbered) == 0 || p.numbered[0].index > index && p.numbered[0].term >= term {
		return proposal{}, false
	}
	first := p.numbered[0]
	p.numbered[0] = proposal{}
	p.numbered = p.numbered[1:]
	for i := range first.requests {
		p.replyBytes -= first.requests[i].bytes
	}
	return first, true
}

// refuseAll answers the requests of all numbered proposals with err.
func (p *proposals) refuseAll(err *katakv.Error, out []Completion) []Completion {
	for i := range p.numbered {
		out = p.numbered[i].refuse(err, out)
	}
	p.numbered, p.replyBytes = nil, 0
	return out
}

// complete answers all requests with their replies.
func (pr *proposal) complete(out []Completion) []Completion {
	for i := range pr.requests {
		out = append(out, Completion{Request: pr.requests[i].Request, Index: pr.index, Replies: pr.requests[i].all()})
	}
	return out
}

// refuse answers all requests with err.
func (pr *proposal) refuse(err *katakv.Error, out []Completion) []Completion {
	for i := range pr.requests {
		out = append(out, Completion{Request: pr.requests[i].Request, Err: err})
	}
	return out
}
