package sim

import (
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// request is one command of a client that needs to know its outcome. If it has a request id, it is sent again, through
// any node, until there is an answer.
type request struct {
	cluster *Cluster
	rng     *rand.Rand
	number  int // the client's number
	op      command.Operation
	// atomic, if set, is a transaction over several slots in place of op. The reply is an array, or nil if a watched
	// key has changed.
	atomic *atomicCommands
	// serve, if set, executes op on a node in place of its router.
	serve func(n *Node, answer func(command.Reply))
	id    string
	ids   *requestIDs // which has issued id
	read  katakv.Consistency
	// patience is how long the client waits for the answer to each attempt.
	patience time.Duration
	// crossShard is set if the command may have keys of several shards.
	crossShard bool
	// done receives the result.
	done func(requestResult)

	firstSent    time.Duration
	attempt      int // answers to earlier attempts are ignored
	maybeApplied bool
}

// requestResult is the result of a request.
type requestResult struct {
	outcome      katakv.Outcome
	call, end    time.Duration // end is check.Never if the outcome is unknown
	reply        command.Reply
	fromReplicas bool // a replica answered, not a router that found no leader in time
	// served says which replica answered, unless the index may be that of a later attempt.
	served katakv.Served
}

// requestRetryTime is how long a command with a request id is sent again. In every plan shards remember ids for longer.
const requestRetryTime = 4 * time.Second

// run sends the command through a node that is likely to answer.
func (e *request) run() {
	c := e.cluster
	if e.firstSent == 0 {
		e.firstSent = c.queue.now
	}
	n := e.chooseNode()
	if n == nil {
		c.after(retryPause, kindClient, uint64(e.number), e.run)
		return
	}
	e.sendTo(n)
}

// chooseNode returns a node that offers the request, or nil. Half of the requests over several slots go to the first
// node, as those of an application with one URL do, so that its executor forms groups.
func (e *request) chooseNode() *Node {
	n, first := e.cluster.anyNode(e.rng), e.cluster.nodes[0]
	if e.crossShard && first.reachable() && chance(e.rng, 0.5) {
		n = first
	}
	if n == nil || !e.isOfferedBy(n) {
		return nil
	}
	return n
}

// isOfferedBy reports whether a node has a cluster map. For several slots that must be its router, which gets the map
// last.
func (e *request) isOfferedBy(n *Node) bool {
	m := n.savedMap
	if e.crossShard {
		m = n.router.Topology().Map
	}
	return m != nil
}

// sendTo sends the next attempt.
func (e *request) sendTo(n *Node) {
	c := e.cluster
	e.attempt++
	attempt, life := e.attempt, n.life
	b := e.batch()
	b.Client = requestAttempt{e, attempt}
	c.after(e.patience, kindClient, uint64(e.number), func() {
		if attempt != e.attempt {
			return
		}
		e.finishAttempt(katakv.OutcomeUnknown, nil)
		if n.up && n.life == life { // the client closes its connection
			n.admit(sourceOfClient(e.number),
				func() { n.reactor.Route(func(r *router.Router) { r.Cancel(n.now(), b) }) })
		}
	})
	if c.trace.hasLog() {
		c.logf("c%d sends %.100q as %q to %v", e.number, b.Calls[0].Operation.Args, e.id, n.id)
	}
	if e.serve != nil {
		e.serve(n, func(reply command.Reply) {
			if attempt == e.attempt {
				e.finishAttempt(outcomeOf(&reply), &router.Call{Reply: reply})
			}
		})
		return
	}
	e.submit(n, b, func(calls []router.Call) {
		if attempt != e.attempt {
			return
		}
		call := calls[0]
		if b.Journey != nil {
			c.checkJourney(e.number, b)
		}
		if b.Atomic != nil {
			call.Reply = b.AtomicReply()
		}
		e.finishAttempt(outcomeOf(&call.Reply), &call)
	})
}

// submit passes the batch of an attempt to a node.
func (e *request) submit(n *Node, b *router.Batch, done func([]router.Call)) {
	submit := n.submit
	if e.crossShard {
		b.Order, submit = router.OrderStrict, n.submitInStages
	}
	submit(e.number, b, done)
}

// releaseID releases the id of a request whose outcome is known.
func (e *request) releaseID(result *requestResult) {
	e.ids.release(e.id)
	if result.outcome != katakv.OutcomeApplied || result.reply.Kind == command.ReplyError || e.serve != nil {
		return
	}
	e.ids.delayAttempt(e.firstSent+requestRetryTime, func(n *Node) {
		if e.isOfferedBy(n) {
			e.submit(n, e.batch(), func([]router.Call) {})
		}
	})
}

func outcomeOf(reply *command.Reply) katakv.Outcome {
	if reply.Kind == command.ReplyError && !wasExecuted(reply.Err) {
		return reply.Err.Code.Outcome()
	}
	return katakv.OutcomeApplied
}

// batch returns the batch for one attempt.
func (e *request) batch() *router.Batch {
	var idempotent *command.Idempotent
	if e.id != "" {
		idempotent = &command.Idempotent{ID: []byte(e.id)}
	}
	if e.atomic != nil {
		return e.atomic.batch(idempotent)
	}
	op := e.op
	if idempotent != nil {
		op.Idempotent = idempotent
	}
	return &router.Batch{Calls: []router.Call{{Operation: op}}, Read: e.read}
}

// finishAttempt sends the command again if its outcome is unknown and it has a request id. Otherwise it reports the
// result.
func (e *request) finishAttempt(outcome katakv.Outcome, call *router.Call) {
	c := e.cluster
	e.attempt++
	if e.maybeApplied && outcome == katakv.OutcomeNotApplied {
		outcome = katakv.OutcomeUnknown // an earlier attempt may still take effect
	}
	if outcome == katakv.OutcomeUnknown && e.id != "" && c.queue.now-e.firstSent < requestRetryTime {
		e.maybeApplied = true
		c.after(between(e.rng, time.Millisecond, retryPause), kindClient, uint64(e.number), e.run)
		return
	}
	a := requestResult{outcome: outcome, call: e.firstSent, end: c.queue.now}
	switch {
	case outcome == katakv.OutcomeUnknown:
		a.end = check.Never
	case call != nil:
		a.reply, a.fromReplicas = call.Reply, call.Served.Index != 0
		if !call.Repeated {
			a.served = call.Served
		}
	}
	if e.id != "" && outcome != katakv.OutcomeUnknown {
		e.releaseID(&a)
	}
	e.done(a)
}

// requestAttempt is the client of one attempt, for the router.
type requestAttempt struct {
	*request
	number int
}

// Gone implements [router.Client]: the client no longer waits for this attempt.
func (a requestAttempt) Gone() bool { return a.attempt != a.number }
