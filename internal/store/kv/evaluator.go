package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// Evaluator executes writes on a shard's leader, once for all replicas. For each log entry, the core calls:
//
//	Begin     starts an entry, with its index and the time
//	Execute   executes a request; all requests until Entry share the entry
//	Entry     returns the effects of the requests, encoded
//	Proposed  confirms that the log has accepted the entry; without that call, the next Begin discards it
//	Applied   reports that the engine holds everything up to an index
//
// A request sees the engine's state, changed first by the entries that were proposed and are not applied yet, then by
// the earlier requests of its own entry. The evaluator must know all those entries. Create it when the leader has
// applied an entry of its own term, and drop it when the term ends.
type Evaluator struct {
	host        Host
	settings    Settings
	request     requestState
	shard       *ShardState
	overlay     overlay
	pending     pendingEntry
	tx          tx
	records     recordWriter
	requests    requestTable
	participant participant
	// expiry is nil until [Evaluator.Expiry] is called.
	expiry  *Expiry
	rebaser rebaser
	limits  Limits
	// before is the state of the entry before the current command. If undoable is set, the command's writes can be
	// rolled back to it.
	before       savepoint
	memoryBefore layout.Memory
	undoable     bool
	// reservations are the advisory locks of cross-shard executors.
	reservations reservations
	backpressure indexBackpressure
	// keysWritten is an index after which no proposed entry has set [writes.writesKeys].
	keysWritten katakv.Index
	// expiredKeys counts for TakeExpired.
	expiredKeys int
}

// pendingEntry is the log entry that the evaluator is building: the writes of all commands since [Evaluator.Begin].
// Once proposed, it becomes a layer of the overlay.
type pendingEntry struct {
	writes
	index katakv.Index
	// state is the shard's state besides its keys after the entry, and before is that state before the entry.
	state, before       state
	position            int // of the next record within the entry, for its revision
	operations          int
	level               byte // feature level that a program needs to apply the entry; zero means 1
	audit, auditsDamage bool // audit: the entry marks an audit; auditsDamage: it does so because of damaged data
	logsTime            bool // a reply depends on the entry's time, so the entry must be made even without effects
	// damageAudited is set once an audit was proposed because of damaged data. There is one such audit for each leader.
	damageAudited bool
	// expiring are the expiry markers among the writes.
	expiring []expiry.Marker
	// expiringFields counts the TTLs that the entry gives to fields of hashes with subkeys.
	expiringFields int
	// trial is set while a committed transaction participant is applied: its writes get the revisions of its trial run.
	trial *locks.Trial
}

// requireLevel raises the entry's feature level to the one that a collection's record needs, and refuses the command if
// the cluster has not reached that level. The server's own check is not enough: it sees only the command, not what a
// script calls or what the payload of a RESTORE contains.
func (kw *keyWriter) requireLevel(r *layout.Record) (ok bool) {
	level := max(layout.LevelCollections, command.HeadLevel(r.ValueType(), r.Payload))
	if level > kw.eval.settings.FeatureLevel {
		kw.refuse(command.FeatureLevelError("this "+r.ValueType().String(), level, kw.eval.settings.FeatureLevel))
		return false
	}
	kw.eval.pending.raiseLevel(level)
	return true
}

// raiseLevel makes the entry need a feature level.
func (d *pendingEntry) raiseLevel(level katakv.FeatureLevel) { d.level = max(d.level, byte(level)) }

// state is the part of a shard's Meta that entries change.
type state struct {
	layout.Stamp
	layout.Memory
	transactions int64 // [layout.Meta.Transactions]
	locks        locks.Table
}

// NewEvaluator returns an evaluator for the shard of m. r must hold everything that is applied, now and at every call
// of Applied.
func NewEvaluator(r engine.Reader, m *ShardState) *Evaluator {
	e := &Evaluator{shard: m, settings: DefaultSettings(), keysWritten: m.meta.Applied}
	e.tx = tx{
		execution: execution{
			mode: modeEvaluate, random: m.newRandom(), locks: lockGuard{reservations: &e.reservations},
		},
		read:  keyReader{view: view{reader: r, overlay: &e.overlay}},
		meter: meter{busy: &e.host.Busy},
		eval:  e,
	}
	e.tx.bind(m, &m.recent, &e.pending)
	e.pending.view, e.limits.tx = &e.tx.read.view, &e.tx
	e.records = recordWriter{view: &e.tx.read.view}
	e.requests = requestTable{view: &e.tx.read.view, shard: m.shard}
	e.participant = participant{
		view: &e.tx.read.view, requests: &e.requests, execution: &e.tx.execution, executor: internodeTx{&e.tx},
	}
	return e
}

// Begin starts the entry at index and discards an entry that was not proposed. The shard's clocks advance to stamp,
// unless they are ahead of it.
func (e *Evaluator) Begin(index katakv.Index, stamp layout.Stamp) {
	d := &e.pending
	// Proposed clears the pending entry, so any writes that are left will never reach the log. The subkey cache is
	// write-through and has them already: later commands would read values that no replica has.
	if !d.empty() {
		d.cache.Clear()
	}
	d.clear()
	e.records.searchFailed = false
	e.rebaser.discard()
	if e.expiry != nil {
		e.expiry.sweep.Discard()
	}
	if e.limits.exist() {
		e.limits.begin()
	}
	// The entry continues from the last proposed one, not from the applied state. It holds absolute values of counters
	// such as Remembered, so starting from an older state would undo the entries in between.
	before := e.latest()
	d.index, d.before, d.state, d.position, d.operations, d.level, d.audit, d.auditsDamage, d.logsTime =
		index, before, before, 0, 0, 0, false, false, false
	d.expiring, d.awaited, d.locks = nil, e.host.Awaited, before.locks
	d.expiringFields = 0
	d.state.Clock, d.state.Time = max(before.Clock, stamp.Clock), max(before.Time, stamp.Time)
	e.tx.begin()
}

// latest returns the shard's clocks, counters and locks after all proposed entries: those of the last unapplied entry,
// or else the applied ones.
func (e *Evaluator) latest() state {
	if last, ok := e.overlay.last(); ok {
		return last.state
	}
	m := &e.shard.meta
	return state{
		Stamp:        layout.Stamp{Clock: m.Clock, Time: m.Time},
		Memory:       layout.Memory{Remembered: m.Remembered, SweepAt: m.SweepAt, SweepSlot: m.SweepSlot},
		transactions: m.Transactions, locks: e.shard.recent.locks,
	}
}

// TakeExpired returns how many expired keys were deleted or replaced since it was called last.
func (e *Evaluator) TakeExpired() int {
	n := e.expiredKeys
	e.expiredKeys = 0
	return n
}

// Bytes returns the approximate size of the entry so far.
func (e *Evaluator) Bytes() int { return e.pending.bytes }

// Full reports whether the entry has so many writes that it should take no further command.
func (e *Evaluator) Full() bool { return e.pending.position > fullPosition }

// maxOverlaidWrites is the largest number of unapplied writes after which further commands are executed.
const maxOverlaidWrites = 1 << 16

// Congested reports whether further requests should wait until the proposed entries are applied, because those are
// very large. Indexing their effects for reads would take longer than the wait, and later entries cannot be applied
// before them anyway.
func (e *Evaluator) Congested() bool { return e.overlay.writes > maxOverlaidWrites }

// DeletionDue reports whether the core should make an entry to delete keys that have expired, or must be evicted, when
// now is the shard's time. The entry may find none.
func (e *Evaluator) DeletionDue(now int64) bool {
	return e.rebaser.due(&e.shard.meta.Step) || e.Expiry().entryDue(now) || e.limits.evictor.Due(now)
}

// Entry finishes the pending Raft entry and returns its encoded payload, or nil if no entry is needed. If the entry is
// not too large, Entry first adds background work: it deletes some expired keys, evicts keys from databases over their
// limit, and deletes request ids whose retention has ended. An error means that the node must stop.
func (e *Evaluator) Entry() ([]byte, error) {
	d := &e.pending
	sweeps := d.bytes <= maxSweptBytes && d.deletedSubkeys <= dbsize.MaxSummedSubkeys
	switch {
	case !sweeps:
	case e.rebaser.due(&e.shard.meta.Step):
		e.rebaser.addToEntry(&e.tx)
	case e.expiry != nil && !e.shard.meta.Step.Pending:
		e.expiry.addToEntry()
	}
	if e.limits.exist() && sweeps {
		e.limits.addToEntry()
	}
	empty := d.empty()
	// Old requests are only deleted by entries that are needed anyway, so an idle shard logs nothing for them.
	if sweeps && !empty && e.requests.sweepDue() {
		e.tx.begin()
		e.requests.sweep(sweepSteps + sweepStepsPerOperation*d.operations)
	}
	if e.tx.failure != nil {
		return nil, e.tx.failure
	}
	// Without effects an entry may still be needed. If a reply has treated a key as expired, the time must reach the
	// log, or a new leader with a slower clock would show the key again.
	if empty && !d.audit && !d.logsTime && len(d.events) == 0 {
		e.settleSweeps()
		d.release()
		return nil, nil
	}
	// The effects are valid only for the slots for which they were evaluated. Replicas skip the entry if a split has
	// changed the slots in the meantime.
	head := layout.Entry{Level: d.level, Stamp: d.state.Stamp, Slots: e.shard.meta.Slots, Memory: d.state.Memory}
	if head.Slots != nil {
		head.Flags |= layout.EntrySlots
	}
	if d.state.Memory != d.before.Memory {
		head.Flags |= layout.EntryMemory
		if head.Memory.Remembered > layout.MaxMemoryBytes {
			head.Level = max(head.Level, byte(layout.LevelLargeMemory))
		}
	}
	d.state.locks = d.locks
	if d.transactions != 0 {
		d.state.transactions = d.before.transactions + int64(d.transactions)
		head.Flags, head.Transactions = head.Flags|layout.EntryTransactions, d.state.transactions
	}
	if d.audit {
		head.Flags |= layout.EntryAudit
	}
	if e.limits.exist() {
		e.limits.sizes.End()
		if e.tx.failure != nil {
			return nil, e.tx.failure
		}
	}
	if head.Annotations = new(e.finalAnnotations()).Encode(); head.Annotations != nil {
		head.Flags, head.Level = head.Flags|layout.EntryAnnotated, max(head.Level, byte(layout.LevelAnnotations))
	}
	size := len(head.Annotations) + d.bytes + entryHeadBytes
	data := layout.AppendEntryHead(make([]byte, 0, size), &head)
	data = d.appendTo(data)
	d.release()
	return data, nil
}

// entryHeadBytes is the capacity reserved for an entry's head, which precedes the effects.
const entryHeadBytes = 48

// Proposed must be called when the log has accepted data, which Entry returned. Later requests then see its effects. It
// returns the key events to publish once the entry is applied.
func (e *Evaluator) Proposed(data []byte) []keyevent.Event {
	head, err := layout.DecodeEntry(data)
	invariant.Check(err == nil, "%v: the entry just made: %v", e.shard.shard, err)
	d := &e.pending
	// Invariant: the engine plus the overlay is the state after all proposed entries. The overlay refers to the encoded
	// entry, because the buffers of the pending one are reused.
	events := d.events
	d.damageAudited = d.damageAudited || d.auditsDamage
	if d.writesKeys {
		e.keysWritten = d.index
	}
	e.overlay.add(layer{
		index: d.index, effects: head.Data, state: d.state,
		expiring: d.expiring, writes: len(d.list) + d.released,
	}, append(d.cleared, d.ranges...))
	if e.limits.exist() {
		e.limits.proposed()
	}
	e.settleSweeps()
	d.clear()
	return events
}

// settleSweeps keeps the progress of the pending entry's background work, once the entry is proposed or has turned out
// to be unnecessary. The work of a discarded entry must be repeated.
func (e *Evaluator) settleSweeps() {
	e.rebaser.settle()
	if e.expiry != nil {
		e.expiry.sweep.Settle()
	}
}

// Applied must be called when the reader holds everything up to index. The effects of those entries are then read from
// the engine.
func (e *Evaluator) Applied(index katakv.Index) {
	for i := range e.overlay.layers {
		l := &e.overlay.layers[i]
		if l.index <= index && e.expiry != nil {
			e.expiry.applied(l)
		}
	}
	e.overlay.drop(index)
}

// revision returns the revision for the next record of the entry.
func (e *Evaluator) revision() katakv.Revision {
	// Nobody sees the states within a script, so a long one may repeat a revision. That leaves the remaining positions
	// to the values that it creates, each of which needs its own.
	if d := &e.pending; d.position > 2*fullPosition && e.tx.script.governor.tx != nil && !e.tx.locks.inParticipant {
		return katakv.NewRevision(d.index, d.position-1)
	}
	_, revision := e.nextRevision()
	return revision
}

// nextRevision returns the revision for the next record, and a unique creation revision for the engine keys of its
// subkeys. They differ only while a transaction participant is applied: the record then gets the revision of the trial
// run, which the client has seen in the reply.
func (e *Evaluator) nextRevision() (creation, revision katakv.Revision) {
	// Revisions contain the index that the leader has predicted for the entry. They stay unique because the node stops
	// if Raft assigns another one. Records beyond MaxPosition share a revision, so mayCreate refuses values with
	// subkeys there: two of them would have the same engine keys.
	creation = katakv.NewRevision(e.pending.index, e.pending.position)
	if e.pending.position < layout.MaxPosition {
		e.pending.position++
	}
	if t := e.pending.trial; t != nil {
		revision = katakv.NewRevision(t.Index, t.Position)
		t.Position = min(t.Position+1, layout.MaxPosition)
		return creation, revision
	}
	return creation, creation
}

// fullPosition is the position after which an entry takes no further command, so that none is refused for what
// others have written. Few entries have a thousand writes.
const fullPosition = layout.MaxPosition / 16

// deleteSubkeys deletes the subkeys of a long string or a collection in the command's database. r is its record, which
// is being deleted or replaced, so that nobody reads the subkeys any more. A few small subkeys are deleted one by one,
// which is cheaper in Pebble; otherwise one range deletion covers them all. It does nothing for other records.
// isApplied is as for [view.scanValue].
func (e *Evaluator) deleteSubkeys(s katakv.Slot, r *layout.Record, isApplied bool) {
	var subkeys [][]byte
	size := 0
	end := layout.AppendSubkeyPrefix(nil, e.tx.database, s, r.Creation+1)
	e.noteDeleted(s, r)
	switch {
	case !r.MayHaveSubkeys(), e.tx.mode == modeSandbox: // the shard that applies the patch deletes them
		return
	case r.IsLarge():
	default:
		var span engine.Span
		subkeys, span = r.Subkeys(r.ValueID(e.tx.database, s))
		if span.Start == nil {
			break
		}
		collect := func(key, _ []byte) bool {
			subkeys = append(subkeys, bytes.Clone(key))
			size += len(key)
			return size <= maxSingleDeleteBytes
		}
		e.tx.fail(e.tx.read.view.scanValue(span, r.Creation, isApplied, collect), "delete a collection")
	}
	// The range contains only this value's creation revision, which is never used again. So later writes cannot fall
	// into it, and reads of subkeys need not check it.
	if r.IsLarge() || size > maxSingleDeleteBytes {
		if !r.IsLarge() {
			e.limits.sizes.MarkSmall(r.ValueID(e.tx.database, s))
		}
		e.pending.deleteRange(layout.AppendSubkeyPrefix(nil, e.tx.database, s, r.Creation), end)
		return
	}
	for _, key := range subkeys {
		e.pending.delete(key)
	}
}

// maxSingleDeleteBytes limits the engine keys of the subkeys that are deleted one by one. They contain the elements of
// a set, which may be too large for an entry.
const maxSingleDeleteBytes = 64 << 10
