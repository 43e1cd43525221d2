package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// blockingOrder checks the order in which a leader serves blocking commands: of those that wait for elements of the
// same key, the one that has waited longest is served first.
type blockingOrder struct {
	waiting map[nodeLife][]*replica.Request // in the order of arrival
	// attempts counts, by request id, the requests that have arrived at any leader.
	attempts map[string]int
	// retried are requests that follow another attempt with their id. They take that attempt's place or get its stored
	// reply, so the order does not apply to them.
	retried map[*replica.Request]bool
	// stranded are requests that wait at a replica that does not lead.
	stranded map[*replica.Request]stranded
	// overtaken are requests without an answer, although a later one was served.
	overtaken map[*replica.Request]overtaking
}

// overtaking is a violation unless the earlier request had already been refused. A refusal needs no entry, so its
// reply waits for a confirmation of the leadership, and the reply of a later entry can arrive first.
type overtaking struct {
	index katakv.Index // of the entry that served the later request
	err   error
}

// stranded counts how often a request was seen waiting at a replica that does not lead, and when last.
type stranded struct {
	looks int
	last  time.Duration
}

// A deposed leader answers its waiting requests at once, unless the node is paused. So an error takes maxStranded
// observations, each strandedPause after the one before.
const (
	maxStranded   = 2
	strandedPause = 50 * time.Millisecond
)

// nodeLife is one life of a node.
type nodeLife struct {
	node katakv.NodeID
	life int
}

// received is called when a request arrives at a core.
func (t *blockingOrder) received(n *Node, r *replica.Request) {
	if len(r.Operations) != 1 || r.Operations[0].Wait == nil || r.Cancels != nil {
		return
	}
	if t.waiting == nil {
		t.waiting, t.attempts, t.retried = make(map[nodeLife][]*replica.Request), make(map[string]int),
			make(map[*replica.Request]bool)
		t.stranded, t.overtaken = make(map[*replica.Request]stranded), make(map[*replica.Request]overtaking)
	}
	if id := string(requestIDOf(r)); id != "" {
		t.attempts[id]++
	}
	t.enqueue(n, r)
	if n.cluster.trace.hasLog() {
		n.cluster.logf("at %v waits %q as %q", n.id, r.Operations[0].Args, requestIDOf(r))
	}
}

// left is called when a request leaves the core for a warm-up. It has not begun to wait, so others may overtake it.
func (t *blockingOrder) left(n *Node, r *replica.Request) {
	at := nodeLife{n.id, n.life}
	i := slices.Index(t.waiting[at], r)
	if i >= 0 {
		t.waiting[at] = slices.Delete(t.waiting[at], i, i+1)
		delete(t.overtaken, r)
	}
}

// returned is called when that request arrives again.
func (t *blockingOrder) returned(n *Node, r *replica.Request) {
	if len(r.Operations) == 1 && r.Operations[0].Wait != nil {
		t.enqueue(n, r)
	}
}

// enqueue puts a request behind all that have arrived. After a warm-up, even a first attempt can follow its own retry.
func (t *blockingOrder) enqueue(n *Node, r *replica.Request) {
	if t.attempts[string(requestIDOf(r))] > 1 {
		t.retried[r] = true
	}
	at := nodeLife{n.id, n.life}
	t.waiting[at] = append(t.waiting[at], r)
}

// requestIDOf returns the request id of a blocking command, "" if it has none.
func requestIDOf(r *replica.Request) []byte {
	if idempotent := r.Operations[0].Idempotent; idempotent != nil {
		return idempotent.ID
	}
	return nil
}

// observe is called at each tick of a node. No request may wait at a replica that does not lead, except while an entry
// that may have served it is still pending in the log.
func (t *blockingOrder) observe(n *Node, rows []core.Status) error {
	for _, r := range t.waiting[nodeLife{n.id, n.life}] {
		if slices.ContainsFunc(rows, func(s core.Status) bool {
			return s.Shard == r.Shard && (s.Leads || s.Pending > 0)
		}) {
			delete(t.stranded, r)
			continue
		}
		s, now := t.stranded[r], n.cluster.queue.now
		if s.looks > 0 && now-s.last < strandedPause {
			continue
		}
		t.stranded[r] = stranded{s.looks + 1, now}
		if s.looks == maxStranded {
			return fmt.Errorf("%q waits at %v, which does not lead %v", r.Operations[0].Args, n.id, r.Shard)
		}
	}
	return nil
}

// answered is called when a blocking command is answered.
func (t *blockingOrder) answered(n *Node, done *replica.Completion) error {
	at := nodeLife{n.id, n.life}
	i := slices.Index(t.waiting[at], done.Request)
	if i < 0 {
		return nil
	}
	if n.cluster.trace.hasLog() {
		n.cluster.logf("%v answers %q as %q at index %d: %+v, %v",
			n.id, done.Request.Operations[0].Args, requestIDOf(done.Request), done.Index, done.Replies, done.Err)
	}
	before := t.waiting[at][:i]
	t.waiting[at] = slices.Delete(t.waiting[at], i, i+1)
	again := t.retried[done.Request]
	delete(t.retried, done.Request)
	delete(t.stranded, done.Request)
	if o, was := t.overtaken[done.Request]; was && done.Err == nil &&
		(done.Replies[0].Kind != command.ReplyError || done.Index >= o.index) {
		return o.err
	}
	delete(t.overtaken, done.Request)
	if again || done.Err != nil || done.Replies[0].NoElements() || done.Replies[0].Kind == command.ReplyError {
		return nil
	}
	op := &done.Request.Operations[0]
	if !op.Wait.Takes {
		return nil // reads do not compete
	}
	for _, other := range before {
		if t.retried[other] || other.Until != 0 && n.now() >= other.Until {
			continue // it is about to get its stored reply, or its timeout
		}
		o := &other.Operations[0]
		if other.Shard == done.Request.Shard && o.DB == op.DB && o.Wait.Type == op.Wait.Type &&
			o.Wait.Takes && o.Wait.Group == op.Wait.Group && bytes.Equal(o.Key(0), op.Key(0)) {
			if _, was := t.overtaken[other]; !was {
				err := fmt.Errorf("%v has served %q, while %q had waited for longer", n.id, op.Args, o.Args)
				t.overtaken[other] = overtaking{done.Index, err}
			}
		}
	}
	return nil
}
