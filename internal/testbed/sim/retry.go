package sim

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// pipeline is a client's commands in flight. Those with a request id and an unknown outcome are sent again, through any
// node, until there is an answer. All attempts count as one operation of the history, from the first call to the
// answer.
type pipeline struct {
	ops []check.Operation
	// ids are the request ids of the operations, "" for none.
	ids []string
	// sentBefore means that the operations were sent before. A refusal then does not prove that they had no effect.
	sentBefore bool
}

// calls returns the commands to send.
func (p *pipeline) calls() []router.Call {
	calls := make([]router.Call, len(p.ops))
	for i := range p.ops {
		op := toCommand(&p.ops[i])
		if p.ids[i] != "" {
			op.Idempotent = &command.Idempotent{ID: []byte(p.ids[i])}
		}
		calls[i].Operation = op
	}
	return calls
}

// giveIDs gives every write a request id if the client uses them. It leaves out writes whose replies may be larger than
// a shard remembers.
func (cl *client) giveIDs(p *pipeline) {
	p.ids = make([]string, len(p.ops))
	for i := range p.ops {
		large := p.ops[i].Options&check.WithGet != 0 && cl.gen.load.LargeBytes >= katakv.MaxRememberedReplyBytes
		if cl.usesRequestIDs && p.ops[i].Kind.Writes() && !large {
			p.ids[i] = cl.ids.next()
		}
	}
}

// releaseIDs releases the ids of the operations whose outcome is known.
func (cl *client) releaseIDs(p *pipeline) {
	for i, id := range p.ids {
		op := &p.ops[i]
		if id == "" || op.Outcome == katakv.OutcomeUnknown {
			continue
		}
		if cl.ids.release(id); op.Outcome == katakv.OutcomeApplied {
			late := &pipeline{ops: []check.Operation{*op}, ids: []string{id}}
			cl.ids.delayAttempt(op.Call+cl.clients.load.RetryFor, func(n *Node) {
				n.submit(cl.number, &router.Batch{Calls: late.calls()}, func([]router.Call) {})
			})
		}
	}
}

// takeRetries removes the operations from p that are to be sent again, and returns them, nil if there are none. It
// stops early enough that no attempt can arrive after the shard has forgotten the request.
func (cl *client) takeRetries(p *pipeline) *pipeline {
	cs := cl.clients
	now := cs.cluster.queue.now
	again := &pipeline{sentBefore: true}
	left, ids := p.ops[:0:0], p.ids[:0:0]
	for i := range p.ops {
		op := p.ops[i]
		if p.sentBefore && op.Outcome == katakv.OutcomeNotApplied {
			op.Outcome, op.Return = katakv.OutcomeUnknown, check.Never
		}
		if p.ids[i] != "" && op.Outcome == katakv.OutcomeUnknown && !cs.stopped && now-op.Call < cs.load.RetryFor {
			again.ops, again.ids = append(again.ops, op), append(again.ids, p.ids[i])
			continue
		}
		left, ids = append(left, op), append(ids, p.ids[i])
	}
	p.ops, p.ids = left, ids
	if len(again.ops) == 0 {
		return nil
	}
	return again
}

// retryPause is the longest pause before a request is sent again.
const retryPause = 300 * time.Millisecond

// retryLater sends operations of unknown outcome again, through any node that accepts them.
func (cl *client) retryLater(p *pipeline) {
	c := cl.clients.cluster
	cl.busy = true
	c.after(between(cl.rng, time.Millisecond, retryPause), kindClient, uint64(cl.number), func() {
		n := c.nodes[cl.rng.IntN(len(c.nodes))]
		late := cl.clients.stopped || c.queue.now-p.ops[0].Call >= cl.clients.load.RetryFor
		if !late && n.up && !n.stopping {
			cl.clients.Retries++
			cl.send(n, p)
			return
		}
		cl.finishPipeline(p, func(i int) {
			p.ops[i].Outcome, p.ops[i].Return = katakv.OutcomeUnknown, check.Never
		})
	})
}
