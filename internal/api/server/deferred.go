package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// If PUBLISH or SELECT ended a batch, the writes around them would need a sync each. So such commands stay in the
// batch, and run when it is their turn to be answered. A message thus still follows the writes before it.

// deferred is a command of a batch that is no call: a rejected one, or a control command that
// [command.Spec.StaysInBatch].
type deferred struct {
	// before is the position of the call whose reply follows.
	before int
	// err is set if the command was rejected, and otherwise the command.
	err *katakv.Error
	queuedCommand
	// reply is set if the command has run already; see [command.SpecRunsWhenParsed].
	reply []byte
}

// deferControl adds a control command to the batch, if it stands between a write and further input.
func (c collector) deferControl(q queuedCommand, topology *router.Topology) bool {
	w := c.w
	if !q.spec.StaysInBatch() || c.transaction.open || !c.betweenWrites() || !c.order(topology).AcrossShards() ||
		c.session.RefusesWrites() || c.server.pauses.active() {
		return false
	}
	c.pickQueued(&w.tally, dispatch.NoCall, q) // now, so that MONITOR shows it in order
	d := deferred{before: len(w.calls), queuedCommand: q}
	if q.spec.Flags.Has(command.SpecRunsWhenParsed) {
		r := c.newRequest(q, topology)
		r.W = resp.NewWriter(nil, c.protocol)
		handlers[q.spec](r)
		d.reply = r.W.Bytes()
	}
	c.endCachingChoiceAfter(q.spec)
	w.defers, w.publishes = true, w.publishes || q.spec.Flags.Has(command.SpecPublishes)
	w.bytes += (&command.Operation{Args: q.args}).Bytes() + len(d.reply)
	w.deferred = append(w.deferred, d)
	return true
}

// betweenWrites reports whether the command that was parsed last follows a write of the batch, and may precede another.
func (c collector) betweenWrites() bool {
	return c.parser.Pending() && (c.w.defers || c.w.writes)
}

// answerDeferred writes the reply to a deferred command.
func (e encoder) answerDeferred(d *deferred) {
	if d.err != nil {
		e.w.writer.Error(d.err.Error())
		e.transaction.fail() // as in Redis, a command that is rejected inside MULTI makes EXEC abort
		return
	}
	r := e.newRequest(d.queuedCommand, e.w.topology)
	r.sampled = true
	switch {
	case d.reply != nil:
		r.W.Raw(d.reply)
		r.finish(d.args, d.reply)
	case e.w.failed && e.hasEffectNow(d.spec):
		r.answerWith((*request).skip)
	default:
		r.answerWith(handlers[d.spec])
	}
}
