package server

import (
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// The writes of one batch share a sync anyway. On a lone node with one shard, those of consecutive batches and control
// commands do so too: the connection continues with provisional replies, and withholds them until it has confirmed that
// the writes are durable. See [router.Provisional]. A node that defers syncs saves the waits for its log in that way.

// sharedSync is the state of a connection from the first such write until the confirmation.
type sharedSync struct {
	router.Provisional
	// first is the write to which the statistics give the time of the sync.
	first router.Call
	// replies are the parts of [output.withheld] that become errors if the confirmation fails.
	replies []span
	// messages are published if it succeeds.
	messages     []message
	messageBytes int
	// failure is the result of the confirmation.
	failure *katakv.Error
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

// syncSharer begins shared syncs.
type syncSharer interface {
	mayBeginSharedSync(*router.Topology) bool
	beginSharedSync([]router.Call)
}

// shareSyncAround begins a shared sync if the control command that has ended a batch separates two writes, or is one of
// them.
func (c *collector) shareSyncAround(w *workspace) {
	if !c.syncs.mayBeginSharedSync(w.topology) || needsConfirmation(w, c.transaction, nil) {
		return
	}
	// A SCAN would have to merge the unapplied writes, which costs more than a wait for the log without a sync.
	waitingIsCheaper := w.control == scanSpec && c.server.defersSyncs()
	if waitingIsCheaper {
		return
	}
	before, itself := w.writes, mayWrite(w.control)
	if c.transaction.open {
		itself = c.transaction.isEndedBy(w.control, w.controlArgs) &&
			slices.ContainsFunc(c.transaction.commands, func(q queuedCommand) bool { return mayWrite(q.spec) })
	}
	switch {
	case before && (itself || c.writeMayFollow()):
		c.syncs.beginSharedSync(w.calls)
	case itself && c.writeMayFollow():
		c.syncs.beginSharedSync([]router.Call{{Operation: withoutPrefixes(w.control, w.controlArgs, c.db.current())}})
	}
}

// shareSyncBetween begins a shared sync if calls that must run one after the other both write.
func (o *output) shareSyncBetween(first, rest []router.Call, topology *router.Topology) {
	if len(rest) > 0 && o.mayBeginSharedSync(topology) && router.AnyWrites(first) && router.AnyWrites(rest) {
		o.beginSharedSync(first)
	}
}

func (o *output) mayBeginSharedSync(t *router.Topology) bool {
	return o.shared == nil && o.server.config.Confirm != nil && !o.outbox.InUse() &&
		t.Standalone() && !t.Map.Settings.Closed()
}

// beginSharedSync begins a shared sync with the first write among calls, or with a control command.
func (o *output) beginSharedSync(calls []router.Call) {
	first := max(0, slices.IndexFunc(calls, func(call router.Call) bool { return call.Operation.Writes() }))
	o.shared = &sharedSync{first: router.Call{Operation: calls[first].Operation, Multi: calls[first].Multi}}
	o.sequencer.BeginSharedSync()
}

// joinSharedSync makes a batch a part of the shared sync, if one is open.
func (o *output) joinSharedSync(batch *router.Batch) {
	if o.shared == nil {
		return
	}
	batch.Provisional, batch.Read = &o.shared.Provisional, katakv.Consistency{}
	for i := range batch.Calls {
		batch.Calls[i].KeepsMessages = true
	}
}

// mayWrite reports whether a command may add to the log, also by storing a script or as the prefix of another command.
func mayWrite(spec *command.Spec) bool {
	return spec.Flags.Has(command.SpecWrite) || spec.Group == command.GroupScripting || spec.CommandAt > 0
}

// writeMayFollow looks for a write in the input after the command that was parsed last.
func (c *collector) writeMayFollow() bool {
	found, pending := c.findWrite(math.MaxInt)
	return found || pending // an inline command may be one
}

// needsConfirmation reports whether the control command of the batch cannot be part of a shared sync. open is nil if
// that has not begun yet.
func needsConfirmation(w *workspace, t *transaction, open *sharedSync) bool {
	switch spec := w.control; {
	case t.isEndedBy(spec, w.controlArgs):
		return slices.ContainsFunc(t.commands, func(q queuedCommand) bool { return !q.mayShareSync() })
	case spec.Flags.Has(command.SpecWhileSubscribed) && !spec.StaysInBatch():
		// Earlier messages and keyspace events belong to the subscriptions before this command.
		return open != nil && len(open.messages) > 0 || w.topology.Map.Settings.KeyspaceEvents != 0
	default:
		return spec.NeedsDurableWrites()
	}
}

var (
	scanSpec, _    = command.Lookup([]byte("scan"))
	timeSpec, _    = command.Lookup([]byte("time"))
	waitAOFSpec, _ = command.Lookup([]byte("waitaof"))
)

// mayShareSync reports whether the reply to the command's EXEC can be withheld, and become an error. That would hide
// what a command such as SELECT has done, and one such as INFO may end the shared sync in the middle of the reply.
func (q *queuedCommand) mayShareSync() bool {
	return q.runsOnShards() || q.spec == timeSpec || runsWithExecReply(q.spec)
}

// runsWithExecReply reports whether a queued control command can run whenever the reply to its EXEC is encoded. WAITAOF
// cannot, because it may end the shared sync.
func runsWithExecReply(spec *command.Spec) bool {
	return spec.StaysInBatch() && !spec.Flags.Has(command.SpecRunsWhenParsed) && spec != waitAOFSpec
}

// logBeforeDeferredSync ends the shared sync if the node defers syncs. A sync of the log would otherwise miss the
// provisional writes, which may not have reached it yet. It returns false if their outcome is unknown.
func (r *request) logBeforeDeferredSync() (logged bool) {
	shared := r.output.shared
	if shared == nil || !r.server.defersSyncs() {
		return true
	}
	r.obligations.awaitSync(r.w)
	return shared.failure == nil
}

// defersSyncs reports whether the node acknowledges writes before they are synced.
func (s *Server) defersSyncs() bool {
	return s.config.SyncMode != nil && s.config.SyncMode() == "everysec"
}

// confirmDocuments waits for the provisional writes that a search of an index must see.
func (r *request) confirmDocuments(ix *schema.Index) error {
	covers := func(database uint8, key []byte) bool { return int(database) == ix.Database && ix.Covers(key) }
	if r.output.shared != nil && r.server.config.Confirm(r.server.ctx, &r.output.shared.Provisional, covers) != nil {
		r.obligations.awaitSync(r.w) // the search continues, as after any write with an unknown outcome
	}
	return nil
}

// countKeys is a [monitoring.KeyCounter] that includes the connection's provisional writes.
func (r *request) countKeys(named bool) activity.Count {
	keys, ctx := r.server.keys, r.server.ctx
	if s := r.output.shared; s != nil && s.Pending() {
		if count, ok := keys.Provisional(ctx, &s.Provisional); ok {
			return count
		}
		r.obligations.awaitSync(r.w)
	}
	if named {
		return keys.Current(ctx)
	}
	return keys.Recent(ctx)
}

// cannotWithhold reports whether an open shared sync must end before the replies of calls are encoded: it has failed,
// or they do not fit into a small buffer.
func (o *output) cannotWithhold(calls []router.Call) bool {
	s := o.shared
	if s == nil {
		return false
	}
	large := router.AnySpooled(calls) || o.replies.excess || o.outputFull(s.messageBytes+replyMemory(calls))
	return s.Err != nil || large || anyPostponed(calls)
}

// limitSharedSync ends the shared sync if it cannot withhold the replies of a handler's calls.
func (r *request) limitSharedSync(calls []router.Call) {
	s := r.output.shared
	if !r.output.cannotWithhold(calls) {
		return
	}
	r.obligations.awaitSync(r.w)
	if s.failure != nil {
		refuse(calls, s.failure)
	}
}

// confirm performs [sequencer.Confirm]. If the sync fails, the provisional replies become errors, also those of the
// calls that are not encoded yet. Only the elements that a blocking command has taken make it wait further: see
// [output.awaitPop].
func (o *output) confirm(w *workspace) (durable bool) {
	s := o.shared
	o.shared = nil // from here on, publishMessage and deliver no longer hold anything back
	s.failure = o.server.config.Confirm(o.server.ctx, &s.Provisional, nil)
	o.stats.meter.Finish(&dispatch.Tally{Args: clientArgs(&s.first), OnlyTime: true}, []router.Call{s.first})
	if s.failure == nil {
		for _, m := range s.messages {
			o.publishMessage(m.channel, m.data, m.sharded)
		}
		return true
	}
	if o.sequencer.HasRunCalls() { // otherwise the batch's writes are refused when they start
		refuse(w.unanswered(), s.failure)
	}
	o.server.recorder.CountFailed(monitoring.ClientSpec(&s.first), s.failure)
	o.replaceWithheld(s, s.failure)
	return false
}

// withhold moves the replies in w to [output.withheld]. The last one is provisional, and begins at position from.
func (o *output) withhold(w *resp.Writer, from int, pop bool) {
	if replies := o.outgoing(w.Bytes()); len(replies) > 0 {
		o.withheld = append(o.withheld, replies...)
		o.shared.replies = append(o.shared.replies, span{len(o.withheld) - (w.Len() - from), len(o.withheld), pop})
	}
	w.Reset()
}

// publishMessage sends a message once the writes before it are durable.
func (o *output) publishMessage(channel, data []byte, sharded bool) {
	if s := o.shared; s != nil {
		s.messages = append(s.messages, message{channel, data, sharded})
		s.messageBytes += len(channel) + len(data)
		return
	}
	o.push.PublishMessage(channels.ChannelKind(sharded), channel, data)
}

// replaceWithheld puts err in place of the provisional replies, except for pops that [output.awaitPop] confirms.
func (o *output) replaceWithheld(s *sharedSync, err *katakv.Error) {
	w, withheld, kept := resp.NewWriter(nil, o.protocol), o.withheld, 0
	o.withheld = nil
	for _, reply := range s.replies {
		w.Raw(withheld[kept:reply.start])
		kept = reply.end
		if reply.pop {
			confirmed := o.awaitPop(s, w.Bytes())
			w.Reset()
			if confirmed {
				w.Raw(withheld[reply.start:reply.end])
				continue
			}
		}
		w.Error(err.Error())
	}
	o.withheld = append(w.Bytes(), withheld[kept:]...)
}

// confirmInterval is the pause between confirmations, which may also fail at once.
const confirmInterval = 20 * time.Millisecond

// awaitPop follows a failed confirmation. An error would lose the elements that a blocking command has taken, so it
// sends the earlier replies, and waits for the sync as long as the client does.
func (o *output) awaitPop(s *sharedSync, earlier []byte) (confirmed bool) {
	if o.deliver(earlier) != nil {
		return false
	}
	for !o.link.dismissed() && !o.link.transport.Gone() {
		s.Err = nil
		failure := o.server.config.Confirm(o.server.ctx, &s.Provisional, nil)
		if failure == nil {
			return true
		}
		if !o.link.transport.Sleep(confirmInterval, nil) {
			break
		}
	}
	return false
}

// publishMessages sends the messages that scripts have left in a reply; see [router.Call.KeepsMessages].
func (o *output) publishMessages(reply *command.Reply) {
	reply.TakePublished(o.publishMessage)
}
