package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/base/resp"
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
func (c *collector) deferControl(w *workspace, q queuedCommand) (added bool) {
	savesSync := q.spec.StaysInBatch() && c.betweenWrites(w)
	if !savesSync || !c.routing.order(w.topology).AcrossShards() {
		return false
	}
	mayBeHeldBack := c.sequencer.RefusesWrites() || c.server.pauses.Active()
	if mayBeHeldBack {
		return false
	}
	c.stats.pickQueued(&w.tally, c.db, dispatch.NoCall, q) // now, so that MONITOR shows it in order
	d := deferred{before: len(w.calls), queuedCommand: q}
	if q.spec.Flags.Has(command.SpecRunsWhenParsed) {
		d.reply = c.responder.answerEarly(w, q)
	}
	endCachingChoiceAfter(q.spec, c.push, c.transaction)
	w.defers, w.publishes = true, w.publishes || q.spec.Flags.Has(command.SpecPublishes)
	w.bytes += (&command.Operation{Args: q.args}).Bytes() + len(d.reply)
	w.deferred = append(w.deferred, d)
	return true
}

// betweenWrites reports whether the command that was parsed last follows a write of the batch, and may precede another.
func (c *collector) betweenWrites(w *workspace) bool {
	return c.parser.Pending() && (w.defers || w.writes)
}

// answerEarly runs a deferred command on which the parsing of later ones depends, such as SELECT, and returns its
// reply.
func (r *responder) answerEarly(w *workspace, q queuedCommand) (reply []byte) {
	early := r.newRequest(w, q)
	early.W = resp.NewWriter(nil, r.output.protocol)
	handlers[q.spec](early)
	return early.W.Bytes()
}

// answerDeferred writes the reply to a deferred command.
func (r *responder) answerDeferred(w *workspace, d *deferred) {
	if d.err != nil {
		w.writer.Error(d.err.Error())
		r.transaction.fail() // as in Redis, a command that is rejected inside MULTI makes EXEC abort
		return
	}
	late := r.newRequest(w, d.queuedCommand)
	late.sampled = true
	switch {
	case d.reply != nil:
		late.W.Raw(d.reply)
		late.finish(d.args, d.reply)
	case r.sequencer.RefusesDeferred() && r.transaction.hasEffectNow(d.spec):
		late.answerWith((*request).skip)
	default:
		late.answerWith(handlers[d.spec])
	}
}
