package sim

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	stages "github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// sendPipeline sends reads, appends, scripts and transactions without waiting in between. They must keep their order.
func (b *bookkeeper) sendPipeline() {
	c, l := b.cluster, b.ledger
	e := &request{cluster: c, rng: b.rng, crossShard: l.crossShard}
	n := e.chooseNode()
	if n == nil {
		b.next()
		return
	}
	ops, calls := b.drawPipeline()
	sent := c.queue.now
	batch := &router.Batch{Calls: calls, Order: router.OrderStrict, Client: requestAttempt{e, e.attempt}}
	end := func(answered []router.Call) {
		if batch.Client.Gone() {
			return
		}
		e.attempt++
		for i := range ops {
			a := requestResult{outcome: katakv.OutcomeUnknown, call: sent, end: check.Never}
			if answered != nil && outcomeOf(&answered[i].Reply) != katakv.OutcomeUnknown {
				a.outcome, a.end, a.reply = outcomeOf(&answered[i].Reply), c.queue.now, answered[i].Reply
			}
			ops[i].Client, ops[i].Position = b.number, i+1
			if ops[i].Kind.Writes() || a.outcome == katakv.OutcomeApplied {
				l.record(&ops[i], &a)
			}
		}
		b.next()
	}
	c.after(maxPatience, kindClient, uint64(b.number), func() { end(nil) })
	n.submitInStages(b.number, batch, end)
}

func (b *bookkeeper) drawPipeline() (ops []check.Operation, calls []router.Call) {
	for range 1 + b.rng.IntN(3) {
		steps := b.drawSteps()
		if b.rng.IntN(3) == 0 && b.ledger.inOneDatabase(steps) {
			ops = append(ops, transactionOf(steps, nil))
			calls = append(calls, router.Call{Operation: b.spreadScript(steps, "")})
			continue
		}
		if call, ok := b.drawMulti(steps); ok {
			ops, calls = append(ops, transactionOf(steps, nil)), append(calls, call)
			continue
		}
		for _, step := range steps {
			ops, calls = append(ops, step), append(calls, router.Call{Operation: b.ledger.command(&step)})
		}
	}
	return ops, calls
}

// drawMulti sometimes returns steps as a pipelined MULTI ... EXEC.
func (b *bookkeeper) drawMulti(steps []check.Operation) (router.Call, bool) {
	if b.rng.IntN(2) == 0 || !b.ledger.inOneDatabase(steps) {
		return router.Call{}, false
	}
	commands := make([]command.Operation, len(steps))
	for i := range steps {
		commands[i] = b.ledger.command(&steps[i])
	}
	return stages.MultiCall(commands)
}
