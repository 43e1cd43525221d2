package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// If PUBLISH or SELECT ended a batch, the writes around them would need a sync each. So such commands stay in the
// batch, and run when it is their turn to be answered. A message thus still follows the writes before it.

// deferred is a command of a batch that is no call: a rejected one, or a [command.SpecDeferrable] control command.
type deferred struct {
	// before is the position of the call whose reply follows.
	before int
	// err is set if the command was rejected, and otherwise the command.
	err *katakv.Error
	queuedCommand
}

// deferControl adds a control command to the batch, if it stands between a write and further input.
func (c *conn) deferControl(w *workspace, q queuedCommand, topology *router.Topology) bool {
	if !q.spec.Flags.Has(command.SpecDeferrable) || !c.parser.Pending() || c.transaction.open || c.push.Active() ||
		c.replyMode != (replyMode{}) || c.caller.Interrupted() || c.server.pauses.active() {
		return false
	}
	if !w.defers && (!router.AnyWrites(w.calls) || !c.order(topology).AcrossShards()) {
		return false
	}
	c.pickQueued(&w.picked, noCall, q)                   // now, so that MONITOR shows it in order
	c.db.selected = c.db.selectedAfter(q, c.db.selected) // the next commands are parsed for that database
	w.defers, w.publishes = true, w.publishes || q.spec.Flags.Has(command.SpecPublishes)
	w.bytes += (&command.Operation{Args: q.args}).Bytes()
	w.deferred = append(w.deferred, deferred{before: len(w.calls), queuedCommand: q})
	return true
}

// answerDeferred answers the leading commands of queue that precede a call, and returns the others. failed says that an
// earlier write of the batch has failed.
func (c *conn) answerDeferred(w *workspace, queue []deferred, call int, failed bool) []deferred {
	for ; len(queue) > 0 && queue[0].before == call; queue = queue[1:] {
		d := &queue[0]
		if d.err != nil {
			w.writer.Error(d.err.Error())
			c.transaction.fail() // as in Redis, a command that is rejected inside MULTI makes EXEC abort
			continue
		}
		r, handler := c.newRequest(w, d.queuedCommand, w.topology), handlers[d.spec]
		if r.recorded = true; failed && c.hasEffectNow(d.spec) {
			handler = (*request).skip
		}
		r.answerWith(handler)
	}
	return queue
}

// publishMessages sends the messages that scripts have left in a reply; see [router.Call.KeepsMessages].
func (c *conn) publishMessages(reply *command.Reply) {
	reply.TakePublished(func(channel, data []byte, sharded bool) {
		c.server.config.Backend.Publish(channels.ChannelKind(sharded), channel, data)
	})
}
