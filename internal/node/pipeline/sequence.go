package pipeline

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// maxTorn is how often reads of several shards are tried without locks, before they lock their keys. The first attempt
// may only bring the router's versions up to date. Each further one fails only if a key changes within about a round
// trip.
const maxTorn = 3

// ErrSkipped is the reply to a command that was not executed because it would have overtaken a failed write.
var ErrSkipped = katakv.Errorf(katakv.CodeTryAgain,
	"an earlier write of this pipeline failed, so this command was not executed: send both again")

// Sequence is the execution of one batch. See the package comment.
type Sequence struct {
	// MinJoined, unless nil, returns the least number of calls that may be joined only to keep their order.
	MinJoined func() int

	// batch has the calls from the first one that is still to be executed.
	batch router.Batch
	// sent is how many of those calls have been in a stage. They are finished unless they are [router.Call.Postponed],
	// or scripts that need other slots.
	sent int
	// stage is the one under way, and atomic its transaction, if it has one.
	stage  step
	atomic *router.Atomic
	begun  bool
	// flattened is set if the stage has calls of its own.
	flattened *flattened

	maxJoined  int // halved when shards refuse a joined stage
	torn       int // stages in a row whose reads failed validation
	replyBytes int
}

// New returns the sequence for a batch. Blocking commands and reads of streams in several slots do not belong here.
func New(batch router.Batch) Sequence {
	return Sequence{batch: batch, maxJoined: len(batch.Calls)}
}

// Next returns the next stage of a client's pipeline: the calls that the router may execute at once without breaking
// their order. It returns false once all calls have their replies. The previous stage must have its replies.
//
// If the replies exceed [router.MaxKeptReplyBytes], the remaining calls are [router.Call.Postponed]: the caller
// delivers the replies before them, and then sends them again. The same holds from a call that
// [router.Call.NeedsProbe].
func (s *Sequence) Next(topology *router.Topology) (stage router.Batch, more bool) {
	if !s.begun {
		s.begun = true
		if s.needsNoPlan(topology) {
			stage, s.batch.Calls = s.batch, nil
			return stage, true
		}
		if topology.Map.Settings.Closed() { // clients cannot write, and nothing can be locked
			s.batch.Order, s.maxJoined = min(s.batch.Order, router.OrderPerShard), 1
		}
	} else if len(s.batch.Calls) > 0 {
		s.finishStage()
	}
	if len(s.batch.Calls) == 0 {
		return stage, false
	}
	p := s.planner(topology)
	s.stage = s.plan(&p)
	return s.beginStage(&p), true
}

// SingleStage replaces the first call of Next for writes that are submitted without waiting. It returns the whole batch
// as one stage if that needs no transaction. Otherwise it returns false, and leaves the calls unchanged. Next may still
// return more stages, for calls that a shard has not executed.
func (s *Sequence) SingleStage(topology *router.Topology) (stage router.Batch, ok bool) {
	if s.needsNoPlan(topology) || topology.Map.Settings.Closed() {
		return stage, false
	}
	p := s.planner(topology)
	if s.stage = p.plan(s.batch.Calls); s.stage.kind == joined || s.stage.length < len(s.batch.Calls) {
		return stage, false
	}
	s.begun = true
	return s.beginStage(&p), true
}

// needsNoPlan reports whether the router gets the batch as it is.
func (s *Sequence) needsNoPlan(t *router.Topology) bool {
	return s.batch.Atomic != nil || s.batch.Meta || t.Map == nil
}

func (s *Sequence) planner(topology *router.Topology) planner {
	return planner{
		topology: topology, order: s.batch.Order, read: s.batch.Read, maxJoined: s.maxJoined,
		anySlot: s.batch.Mode == router.Forward, minJoined: s.MinJoined,
	}
}

// plan chooses the next stage of a pipeline, usually by asking the planner. The exception are reads of several shards
// that have failed maxTorn times to see a consistent snapshot, or whose client's recent reads have. They run as a
// transaction, which locks their keys.
func (s *Sequence) plan(p *planner) step {
	calls := s.batch.Calls
	// A call after these has its final reply already, and must not be executed again.
	if n := leading(calls[:s.sent], s.unfinished); n < s.sent {
		calls = calls[:n]
	}
	if calls[0].Reply.NeedsLongRead() {
		calls = calls[:leading(calls, func(call *router.Call) bool { return !call.Operation.Writes() })]
	}
	view := p.topology.NeedsSnapshot(&calls[0].Operation, s.batch.Read)
	if s.torn >= maxTorn || view && s.torn == 0 && s.batch.TornReads.ShouldLock() {
		if view && s.torn > 0 {
			s.batch.TornReads.Record(true)
		}
		if n := p.joinable(calls[:p.readRun(calls)]); n > 1 || view {
			return step{joined, max(n, 1)}
		}
	}
	return p.plan(calls)
}

// beginStage builds the router batch for the planned stage of a pipeline. It clears the results of calls that are being
// repeated, and sets the flags by which the router keeps this kind of stage in order. The batch shares its calls with
// the sequence, except if MULTI ... EXEC blocks must be expanded.
func (s *Sequence) beginStage(p *planner) router.Batch {
	stage := s.batch
	stage.Calls = stage.Calls[:s.stage.length]
	for i := range stage.Calls[:min(s.sent, len(stage.Calls))] {
		call := &stage.Calls[i]
		*call = router.Call{
			Operation: call.Operation, Tracked: call.Tracked, KeepsMessages: call.KeepsMessages, Multi: call.Multi,
			JoinedBytes: call.JoinedBytes,
		}
	}
	spools := stage.Receiver != nil
	for i := range stage.Calls {
		op := &stage.Calls[i].Operation
		// AnySlot lets an operation use all slots of its shard in one log entry, without a cross-shard transaction.
		op.AnySlot = s.stage.kind != joined && p.usesAnySlot(op)
		op.Encoding = command.NoEncoding
		if spools && (s.stage.kind != joined && op.MaySpool() || op.MaySpoolResult()) {
			op.Encoding = stage.Receiver.Encoding()
		}
	}
	s.sent, s.atomic = max(s.sent, len(stage.Calls)), nil
	switch s.stage.kind {
	case serial:
		stage.Serial = true
	case reads:
		// Dated reads report whether their keys have changed recently, by which validate detects a wrong order.
		stage.Dated = stage.Read.Level == katakv.LevelStrong
	case joined:
		first := &stage.Calls[0].Operation
		// A request id belongs to the whole transaction. A call that has one is always alone in its stage.
		s.atomic = &router.Atomic{Idempotent: first.Idempotent}
		stage.Atomic, first.Idempotent = s.atomic, nil
		if s.flattened = flatten(stage.Calls, s.atomic); s.flattened != nil {
			stage.Calls = s.flattened.calls
		}
	}
	return stage
}

// finishStage processes the replies of a pipeline's last stage: it keeps those that are final, and advances to the
// first call that must still be executed. After a failed write, it refuses the later writes, which would overtake it.
func (s *Sequence) finishStage() {
	calls := s.batch.Calls[:s.stage.length]
	if s.flattened != nil {
		s.flattened.fold(calls, s.atomic)
		s.flattened = nil
	}
	for i := range calls {
		calls[i].Operation.AnySlot = false // the next stage may have another map
	}
	if s.atomic == nil {
		s.validate(calls)
	} else if err := s.atomic.Err; err != nil && len(calls) > 1 && !Interrupts(err) {
		// The reason, such as a full database, may not hold for every command. So the transaction is retried with half
		// of the calls, until each command has its own reply. A stopped script has its own already.
		for i := range calls {
			if &calls[i] != s.atomic.Stopped {
				calls[i].Postpone()
			}
		}
		if s.maxJoined = len(calls) / 2; !calls[0].Postponed() {
			s.batch.Calls, s.sent = s.batch.Calls[1:], s.sent-1
		}
		return
	}
	if s.batch.Order.AcrossShards() && Interrupted(calls) {
		s.halt()
	}
	done := 0
	if s.atomic != nil { // its replies are final, whatever they say
		done, s.torn = len(calls), 0
	}
	done += leading(s.batch.Calls[done:s.sent], func(call *router.Call) bool { return !s.unfinished(call) })
	if done > 0 {
		s.maxJoined = min(2*s.maxJoined, len(s.batch.Calls))
	}
	s.batch.Calls, s.sent = s.batch.Calls[done:], s.sent-done
	if len(s.batch.Calls) > 0 {
		if done > 0 {
			s.batch.ReportProgress()
		}
		s.limitReplies(calls)
	}
}

// validate checks the replies of a pipeline stage whose reads ran on several shards in parallel. It marks reads for
// repetition (postpones them) if they may have taken effect out of order, or follow a call that must be repeated. A
// read is Torn if its keys may have changed since the stage was sent.
//
// Keys that did not change since the stage was sent had their values at that time. A read that finds a newer value
// takes effect when its shard executed it, so only reads that the shard executed with it or later may follow.
func (s *Sequence) validate(calls []router.Call) {
	valid := leading(calls, func(call *router.Call) bool {
		return !s.unfinished(call) && (!call.Torn || call.Reply.Err != nil)
	})
	if valid == len(calls) || !calls[valid].Torn {
		// torn counts the consecutive stages that have failed this check. TornReads learns that a read of several
		// shards needed no locks, so fewer of the client's later reads will lock at once.
		if s.torn = 0; len(calls[0].ServedByShard) > 0 {
			s.batch.TornReads.Record(false)
		}
	} else {
		s.torn++
		newer := calls[valid].Served // empty if the read has several shards
		valid += leading(calls[valid:], func(call *router.Call) bool {
			return newer.Index != 0 && call.Served.Shard == newer.Shard && call.Served.Index >= newer.Index &&
				!s.unfinished(call)
		})
		if valid < len(calls) && !s.unfinished(&calls[valid]) {
			postpone(calls[valid : valid+1])
		}
	}
	// The loop stops at the last executed write: a read before it would see that write if it were repeated.
	for i := len(calls) - 1; i > valid && (s.unfinished(&calls[i]) || !calls[i].Operation.Writes()); i-- {
		if !calls[i].Reply.LacksSlots() && (s.torn > 0 || s.batch.Order.AcrossShards()) {
			postpone(calls[i : i+1])
		}
	}
	for i := range calls {
		calls[i].Torn = false
	}
}

// halt fails the unexecuted calls of a pipeline with ErrSkipped, up to its last write, after an earlier write has
// failed or has an unknown outcome. They would otherwise overtake that write. Reads after the last write still run.
func (s *Sequence) halt() {
	end := lastWrite(s.batch.Calls) + 1
	for i := range s.batch.Calls[:end] {
		if call := &s.batch.Calls[i]; i >= s.sent || s.unfinished(call) {
			call.Reply = command.ErrorReply(ErrSkipped)
		}
	}
	s.sent = max(s.sent, end)
}

// limitReplies bounds the memory of a pipeline's replies: it adds the size of a stage's replies to the total, and ends
// the sequence once that exceeds [router.MaxKeptReplyBytes]. The remaining calls are marked as postponed, so the caller
// delivers the replies so far and then sends those calls again. It also ends the sequence if the caller must use those
// replies to probe its client.
func (s *Sequence) limitReplies(stage []router.Call) {
	for i := range stage {
		s.replyBytes += stage[i].Reply.Bytes() + stage[i].Reply.Spooled().Bytes
	}
	needsProbe := slices.ContainsFunc(stage, func(call router.Call) bool { return call.NeedsProbe() })
	mustDeliver := needsProbe || s.replyBytes > router.MaxKeptReplyBytes
	if !mustDeliver || s.batch.Order == router.Unordered && s.torn > 0 {
		return
	}
	for i := range s.batch.Calls {
		if i >= s.sent || s.unfinished(&s.batch.Calls[i]) {
			postpone(s.batch.Calls[i : i+1])
		}
	}
	s.batch.Calls = nil
}

// unfinished reports whether a call that was in a stage must be in another one.
func (s *Sequence) unfinished(call *router.Call) bool {
	return call.Postponed() || s.batch.Mode == router.Forward && call.Reply.LacksSlots()
}

func postpone(calls []router.Call) {
	for i := range calls {
		calls[i].Postpone()
	}
}

// Interrupts reports whether later writes of a pipeline must be skipped after a write has failed with an error. That is
// the case if the client will retry the write, or if it may still take effect. Errors that Redis also returns do not
// interrupt a pipeline.
func Interrupts(err *katakv.Error) bool {
	switch err.Code {
	case katakv.CodeTryAgain, katakv.CodeClusterDown, katakv.CodeNotLeader, katakv.CodeLoading, katakv.CodeUnknown,
		katakv.CodeInternal, katakv.CodeBusy:
		return true
	}
	return false
}

// Interrupted reports whether one of the calls is a failed write after which the later writes of its pipeline must be
// skipped; see [Interrupts]. A full disk (CodeReadOnly) counts too: Redis would then refuse all later writes, but here
// other shards would still accept theirs. A write that has only lost its large reply has not failed.
func Interrupted(calls []router.Call) bool {
	for i := range calls {
		call := &calls[i]
		if call.Reply.Kind == command.ReplyError && call.Operation.Writes() && !command.IsLostReply(call.Reply.Err) &&
			(Interrupts(call.Reply.Err) || call.Reply.Err.Code == katakv.CodeReadOnly) {
			return true
		}
	}
	return false
}
