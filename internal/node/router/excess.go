package router

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// If clients ask for more than a node can do, all requests take longer and longer, until clients time out and the work
// done for them is wasted. So when too much is under way at a node, the router holds further batches for it back, which
// costs only memory, and refuses those that it has held for too long.

const (
	// fewClients is how many batches of clients may be unanswered at a time before any is held or refused, however slow
	// the nodes are: a service with many connections has as many.
	fewClients = 1024
	// longestHold is how long a batch may be held; then it is refused. One that is started earlier is answered before
	// the first clients time out, after 2 s.
	longestHold = 300 * time.Millisecond
	// latestRefusal is how long a client waits for a refusal at most. A refusal costs up to half as much as a write,
	// and many clients try again at once. So there is only one refusal for every servedPerRefusal answers, or else
	// refusals would take all the time.
	latestRefusal    = 2 * time.Second
	servedPerRefusal = 4
)

// admission counts the batches that wait for answers, and holds back or refuses those that would overload a node.
type admission struct {
	cluster *clusterView
	loads   loads

	clients int      // batches without all their replies
	held    int      // how many of them are held
	late    []*Batch // the held batches that are to be refused, in order
	served  int      // answers that no refusal has used up yet, at most fewClients
	refused uint64   // since the start
}

// answered records that a batch has all its replies.
func (a *admission) answered() {
	a.clients--
	a.served = min(a.served+1, fewClients)
}

// hold is admission control: it queues a new batch instead of routing it, if a node that the batch needs has reached
// its limit of requests in flight. It reports whether it did. Nothing is queued unless the cluster has been overloaded
// for a while, and more than fewClients batches are unanswered.
func (a *admission) hold(b *Batch, now time.Duration) bool {
	if !a.loads.limited || a.clients <= fewClients {
		return false
	}
	l := a.fullLoad(b)
	if l == nil {
		return false
	}
	b.held = now
	l.hold(b)
	// This keeps admission control on, even if the queues are empty at its next sample.
	a.loads.used = true
	a.held++
	return true
}

// fullLoad returns the load record of a node that the batch needs and that has reached its limit of requests in flight.
// With nil, the batch may start. Changes of the cluster map, traced batches, and the cluster's own requests to a named
// shard are never held back.
func (a *admission) fullLoad(b *Batch) *load {
	if b.Meta || b.Journey != nil || b.Urgent {
		return nil
	}
	for i := range b.Calls {
		op := &b.Calls[i].Operation
		if op.NamesShard() {
			return nil
		}
		if op.NumKeys() == 0 {
			if l := a.fullAt(b, op, op.Slot()); l != nil {
				return l
			}
		}
		for k := range op.NumKeys() {
			if l := a.fullAt(b, op, op.KeySlot(k)); l != nil {
				return l
			}
		}
	}
	return nil
}

// fullAt returns the load record of the node that will execute op for the slot, if that node has reached its limit of
// requests in flight, and otherwise nil. That node is the shard's leader, or this node for a read that any replica may
// answer.
func (a *admission) fullAt(b *Batch, op *command.Operation, slot katakv.Slot) *load {
	_, node := a.cluster.topology.ShardAt(slot)
	switch {
	case node == a.cluster.self:
	case b.Read.Anywhere() && !op.Writes():
		node = a.cluster.self
	case b.Mode == Redirect: // the client gets MOVED, which adds no load
		return nil
	}
	return a.loads.full(node)
}

// releaseHeld starts the batches that admission control has queued, oldest first, while their nodes are below their
// limits. Batches that have waited for longestHold are rejected instead, at a limited rate.
func (r *Router) releaseHeld() {
	if r.admission.held == 0 {
		return
	}
	for _, l := range r.admission.loads.ordered {
		for len(l.held) > 0 && r.now-l.held[0].held >= longestHold {
			r.admission.late = append(r.admission.late, l.next())
		}
		for len(l.held) > 0 && !l.full() {
			b := l.next()
			// The batch also needs another node that is at its limit, so it moves to that node's queue.
			if other := r.admission.fullLoad(b); other != nil {
				other.hold(b)
				break // the next answer, which comes soon, releases more
			}
			r.admission.held--
			r.begin(b)
		}
	}
	r.admission.refuseLate(r.now, &r.out)
}

// refuseLate rejects batches that admission control has queued for too long, with an overload error. A rejection costs
// CPU time, and many clients retry at once. So there is only one for every servedPerRefusal answers, except for batches
// that have waited for latestRefusal.
func (a *admission) refuseLate(now time.Duration, out *Effects) {
	n := 0
	for n < len(a.late) && (a.served >= servedPerRefusal || now-a.late[n].held >= latestRefusal) {
		a.served = max(a.served-servedPerRefusal, 0)
		a.held--
		a.refuse(a.late[n], out)
		n++
	}
	clear(a.late[:n])
	a.late = a.late[n:]
}

var errExcess = katakv.Exhaustedf("the cluster is overloaded; nothing was changed: retry with backoff")

// refuse answers a batch that was not started.
func (a *admission) refuse(b *Batch, out *Effects) {
	a.refused++
	a.clients--
	b.Refuse(errExcess)
	out.Done = append(out.Done, b)
}
