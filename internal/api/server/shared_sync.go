package server

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// The writes of one batch share a sync anyway. On a lone node with one shard, those of consecutive batches and control
// commands do so too: the connection continues with provisional replies, and withholds them until it has confirmed that
// the writes are durable. See [router.Provisional].

// sharedSync is the state of a connection from the first such write until the confirmation.
type sharedSync struct {
	router.Provisional
	// first is the write to which the statistics give the time of the sync.
	first router.Call
	// replies are the parts of [conn.withheld] that become errors if the confirmation fails.
	replies []span
	// messages are published if it succeeds.
	messages     []message
	messageBytes int
}

type span struct {
	start, end int
	pop        bool // set if a blocking command has taken the elements in the reply
}

type message struct {
	channel, data []byte
	sharded       bool
}

// effects counts the results that need the confirmation. s may be nil.
func (s *sharedSync) effects() int {
	if s == nil {
		return 0
	}
	return s.Answers + len(s.messages)
}

// shareSyncAround begins a shared sync if the control command that has ended a batch separates two writes, or is one of
// them.
func (c *conn) shareSyncAround(w *workspace) {
	if w.control == nil || !c.mayBeginSharedSync(w.topology) || c.needsConfirmation(w, w.topology) {
		return
	}
	before, itself := router.AnyWrites(w.calls), mayWrite(w.control)
	if c.transaction.open {
		itself = c.endsTransaction(w.control, w.controlArgs) &&
			slices.ContainsFunc(c.transaction.commands, func(q queuedCommand) bool { return mayWrite(q.spec) })
	}
	switch {
	case before && (itself || c.writeMayFollow()):
		c.beginSharedSync(w.calls)
	case itself && c.writeMayFollow():
		c.beginSharedSync([]router.Call{{Operation: c.withoutPrefixes(w.control, w.controlArgs)}})
	}
}

// shareSyncBetween begins a shared sync if calls that must run one after the other both write.
func (c *conn) shareSyncBetween(first, rest []router.Call, topology *router.Topology) {
	if len(rest) > 0 && c.mayBeginSharedSync(topology) && router.AnyWrites(first) && router.AnyWrites(rest) {
		c.beginSharedSync(first)
	}
}

func (c *conn) mayBeginSharedSync(t *router.Topology) bool {
	return c.shared == nil && c.server.config.Confirm != nil && !c.outbox.InUse() &&
		t.Standalone() && !t.Map.Settings.Closed()
}

// beginSharedSync begins a shared sync with the first write among calls, or with a control command.
func (c *conn) beginSharedSync(calls []router.Call) {
	first := max(0, slices.IndexFunc(calls, func(call router.Call) bool { return call.Operation.Writes() }))
	c.shared = &sharedSync{first: router.Call{Operation: calls[first].Operation, Multi: calls[first].Multi}}
}

// mayWrite reports whether a command may add to the log, also by storing a script or as the prefix of another command.
func mayWrite(spec *command.Spec) bool {
	return spec.Flags.Has(command.SpecWrite) || spec.Group == command.GroupScripting || spec.CommandAt > 0
}

// writeMayFollow looks for a write in the input after the command that was parsed last.
func (c *conn) writeMayFollow() bool {
	defer c.parser.Rewind(c.parser.Bookmark())
	for args := c.parser.Lookahead(); args != nil; args = c.parser.Lookahead() {
		if spec, refusal := c.resolve(args); refusal == nil && mayWrite(spec) {
			return true
		}
	}
	return c.parser.Pending() // an inline command
}

// needsConfirmation reports whether the control command of w cannot be part of a shared sync.
func (c *conn) needsConfirmation(w *workspace, topology *router.Topology) bool {
	switch spec := w.control; {
	case c.endsTransaction(spec, w.controlArgs):
		return slices.ContainsFunc(c.transaction.commands, func(q queuedCommand) bool { return !q.mayShareSync() })
	case spec.Flags.Has(command.SpecWhileSubscribed) && !spec.StaysInBatch():
		// Earlier messages and keyspace events belong to the subscriptions before this command.
		return c.shared != nil && len(c.shared.messages) > 0 || topology.Map.Settings.KeyspaceEvents != 0
	default:
		return spec.NeedsDurableWrites()
	}
}

var timeSpec, _ = command.Lookup([]byte("time"))

// mayShareSync reports whether the reply to the command's EXEC can be withheld, and become an error. That would hide
// what a command such as SELECT has done, and one such as INFO may end the shared sync in the middle of the reply.
func (q *queuedCommand) mayShareSync() bool {
	return q.runsOnShards() || q.spec == timeSpec ||
		q.spec.StaysInBatch() && !q.spec.Flags.Has(command.SpecRunsWhenParsed)
}

// runBatch is [dispatch.Caller.Run] as a part of the connection's shared sync, if it has one.
func (c *conn) runBatch(ctx context.Context, batch router.Batch) {
	if c.shared != nil {
		batch.Provisional, batch.Read = &c.shared.Provisional, katakv.Consistency{}
		for i := range batch.Calls {
			batch.Calls[i].KeepsMessages = true
		}
	}
	c.caller.Run(ctx, batch)
}

// confirmDocuments waits for the provisional writes that a search of an index must see.
func (c *conn) confirmDocuments(ix *schema.Index) error {
	covers := func(database uint8, key []byte) bool { return int(database) == ix.Database && ix.Covers(key) }
	if c.shared != nil && c.server.config.Confirm(c.server.ctx, &c.shared.Provisional, covers) != nil {
		c.endSharedSync(nil) // the search continues, as after any write with an unknown outcome
	}
	return nil
}

// countKeys is a [monitoring.KeyCounter] that includes the connection's provisional writes.
func (c *conn) countKeys(named bool) activity.Count {
	keys, ctx := c.server.keys, c.server.ctx
	if s := c.shared; s != nil && s.Pending() {
		if count, ok := keys.Provisional(ctx, &s.Provisional); ok {
			return count
		}
		c.endSharedSync(nil)
	}
	if named {
		return keys.Current(ctx)
	}
	return keys.Recent(ctx)
}

// limitSharedSync ends a shared sync that has failed, or cannot withhold the replies of calls in a small buffer.
func (c *conn) limitSharedSync(calls []router.Call) {
	if s := c.shared; s != nil && (s.Err != nil || router.AnySpooled(calls) || c.replies.excess ||
		c.outputFull(s.messageBytes+replyMemory(calls)) ||
		slices.ContainsFunc(calls, func(call router.Call) bool { return call.Postponed() })) {
		c.endSharedSync(calls)
	}
}

// withhold moves the replies in w to [conn.withheld]. The last one is provisional, and begins at position from.
func (c *conn) withhold(w *resp.Writer, from int, pop bool) {
	if replies := c.outgoing(w.Bytes()); len(replies) > 0 {
		c.withheld = append(c.withheld, replies...)
		c.shared.replies = append(c.shared.replies, span{len(c.withheld) - (w.Len() - from), len(c.withheld), pop})
	}
	w.Reset()
}

// publishMessage sends a message once the writes before it are durable.
func (c *conn) publishMessage(channel, data []byte, sharded bool) {
	if s := c.shared; s != nil {
		s.messages = append(s.messages, message{channel, data, sharded})
		s.messageBytes += len(channel) + len(data)
		return
	}
	c.push.PublishMessage(channels.ChannelKind(sharded), channel, data)
}

// endSharedSync waits for the shared sync, if there is one. It must precede all output. If it fails, the provisional
// replies become errors, also those of the calls that are not encoded yet, and the pipeline's later writes are refused.
func (c *conn) endSharedSync(unencoded []router.Call) (ok bool) {
	s := c.shared
	if s == nil {
		return true
	}
	c.shared = nil
	err := c.server.config.Confirm(c.server.ctx, &s.Provisional, nil)
	c.meter.Finish(&dispatch.Tally{Args: clientArgs(&s.first), OnlyTime: true}, []router.Call{s.first})
	if err == nil {
		for _, m := range s.messages {
			c.publishMessage(m.channel, m.data, m.sharded)
		}
		return true
	}
	c.caller.Interrupt()
	c.caller.Refuse(router.Batch{Calls: unencoded}, err)
	c.server.recorder.CountFailed(monitoring.ClientSpec(&s.first), err)
	c.replaceWithheld(s, err)
	return false
}

// replaceWithheld puts err in place of the provisional replies, except for pops that [conn.awaitPop] confirms.
func (c *conn) replaceWithheld(s *sharedSync, err *katakv.Error) {
	w, withheld, kept := resp.NewWriter(nil, c.protocol), c.withheld, 0
	c.withheld = nil
	for _, reply := range s.replies {
		w.Raw(withheld[kept:reply.start])
		if kept = reply.end; reply.pop {
			confirmed := c.awaitPop(s, w.Bytes())
			if w.Reset(); confirmed {
				w.Raw(withheld[reply.start:reply.end])
				continue
			}
		}
		w.Error(err.Error())
	}
	c.withheld = append(w.Bytes(), withheld[kept:]...)
}

// confirmInterval is the pause between confirmations, which may also fail at once.
const confirmInterval = 20 * time.Millisecond

// awaitPop follows a failed confirmation. An error would lose the elements that a blocking command has taken, so it
// sends the earlier replies, and waits for the sync as long as the client does.
func (c *conn) awaitPop(s *sharedSync, earlier []byte) (confirmed bool) {
	if c.deliver(earlier) != nil {
		return false
	}
	for !c.dismissed() && !c.net.Gone() {
		if s.Err = nil; c.server.config.Confirm(c.server.ctx, &s.Provisional, nil) == nil {
			return true
		}
		if clock.Sleep(c.server.ctx, confirmInterval) != nil {
			break
		}
	}
	return false
}
