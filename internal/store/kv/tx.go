package kv

import (
	"bytes"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// tx executes commands on a shard, one after the other. It implements [command.Tx], through which commands read and
// write.
type tx struct {
	shard   *ShardState
	eval    *Evaluator // nil if commands may only read
	sandbox *Sandbox   // nil in a shard
	spooler Spooler    // nil unless the reply is spooled
	encoder *encoder   // nil until a reply is encoded in memory
	// encoding is that of the operations without an [command.Operation.Encoding].
	encoding command.Encoding

	verdict
	view   view
	meter  meter
	clock  expiryClock
	locks  lockGuard
	dating dating

	database uint8
	op       *command.Operation // the one that is being executed
	// last caches the last record that was looked up: commands ask what a key holds, and then for its bytes.
	last found
	// opened is set if the command has opened a collection. The meter then counts its whole reply at the end, whereas
	// the bytes of strings are counted as they are read.
	opened bool
	// limitsReply is set if the command is refused unless its reply can be remembered.
	limitsReply bool
	// deleted is the key that the current command has deleted last, if deletes is set.
	deleted []byte
	deletes bool
	// changes counts calls that write a key.
	changes int
	random  random
	script  runningScript
	// supervisor watches scripts; nil: they have fixed limits.
	supervisor command.ScriptSupervisor

	key []byte // buffer for engine keys
	// firstCollection is memory for the first collection that an operation opens. Only execute frees it, since nested
	// commands and expiry may run while a collection is open.
	firstCollection     elements
	firstCollectionUsed bool
}

// found is the result of looking up a client's key. stored is set if there is a record, and present if it has not
// expired either. borrowed is set if the payload belongs to a write of the pending entry, and must be copied for a
// reply.
type found struct {
	key             []byte
	record          layout.Record
	stored, present bool
	borrowed        bool
	// damage is the reason why the record cannot be decoded. It is there, but nothing else is known of it.
	damage error
}

// maxOperationReplyBytes limits the values in the reply to one operation. Any single value fits, and so does the reply
// in one frame from another node.
const maxOperationReplyBytes = katakv.MaxValueBytes

var (
	// errTooMuch refuses an operation that reads more than one reply may hold.
	errTooMuch = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the reply would exceed %d MiB: read fewer keys or elements at a time", maxOperationReplyBytes>>20)}
	errNoCapacity = &katakv.Error{
		Code: katakv.CodeNoRoom, Message: "not executed because its batch reached the size limit: retry it",
	}
	errLaterClock = &katakv.Error{
		Code:    katakv.CodeNotLeader,
		Message: "this replica cannot determine whether the key has expired: retry on the shard's leader",
	}
	errNoLeader = &katakv.Error{
		Code:    katakv.CodeInvalid,
		Message: "a shard status request cannot be batched: send it separately to the shard's leader",
	}
)

// bind connects the components of t for a shard. t must not be copied afterwards. d is nil if commands may only read.
func (t *tx) bind(m *ShardState, recent *Recent, d *pendingEntry) {
	t.shard, t.meter.verdict, t.meter.eval = m, &t.verdict, t.eval
	t.view.verdict, t.view.meta, t.view.pending = &t.verdict, &m.meta, d
	t.clock.meta, t.clock.pending, t.clock.needsLater = &m.meta, d, false
	t.locks.verdict, t.locks.recent, t.locks.pending = &t.verdict, recent, d
	t.dating.clock, t.dating.recent, t.dating.pending = &t.clock, recent, d
}

// begin resets what belongs to the previous command.
func (t *tx) begin() {
	t.last, t.refusal, t.opened, t.limitsReply, t.deletes = found{}, nil, false, false, false
	t.meter.begin()
	t.script.listings = nil
	t.dating.since, t.locks.passed = command.Version{}, txn.Reservation{}
}

// execute executes a command and ignores its request id.
func (t *tx) execute(op *command.Operation) command.Reply {
	t.begin()
	t.firstCollectionUsed = false
	return t.run(op)
}

// run executes one operation and returns its reply: it checks admission, calls the command's function, and enforces the
// size limits. If the operation is refused at any point, its writes are rolled back and the refusal is the reply. The
// caller must have called begin.
func (t *tx) run(op *command.Operation) command.Reply {
	if op.AsksLeader() {
		return command.ErrorReply(errNoLeader)
	}
	t.database, t.op = op.DB, op
	t.meter.limitTo(t.shard.Memory, op)
	// A savepoint has a cost, so it is made only if the command may be refused after a write: one of several keys may
	// be damaged, the entry may overflow, or a key may be locked, reserved or backlogged. Other commands on strings
	// change little more than the largest value, which always fits into a small entry.
	if e := t.eval; e != nil && (op.NumKeys() > 1 || e.pending.bytes > smallEntryBytes ||
		len(t.locks.held()) > 0 || e.HasReservations() || e.backpressure.indexed != nil) {
		t.allowRollback()
	}
	reply := command.Reply{Kind: command.ReplyError, Err: t.mayExecute(op)}
	switch {
	case reply.Err != nil:
	case t.spooler != nil:
		reply = t.callSpooled(op)
	case t.readsCached(op):
		t.allowRollback()
		t.withCached(func() { reply = t.call(op) })
	case t.mayEnterDiskMode(op):
		t.allowRollback()
		t.withLoader(func() { reply = t.call(op) })
	default:
		reply = t.call(op)
	}
	t.recordAccess(op)
	t.op = nil // so that its memory can be freed before the next command
	t.addMissEvents(op)
	if t.opened {
		t.meter.addToReply(bytesOf(&reply))
	}
	if t.limitsReply && (!fitsStoredReply(&reply) || t.opened && bytesOf(&reply) > katakv.MaxRememberedReplyBytes) {
		t.refuse(errLargeReply)
	}
	if t.eval != nil && t.eval.undoable {
		t.endSavepoint(tooLargeError(op))
	}
	t.meter.used += t.meter.own
	if t.refusal != nil {
		return command.ErrorReply(t.refusal)
	}
	t.meter.heldBefore += t.meter.held
	// A read of several shards also needs the range of versions in which this reply is valid.
	if op.Dated {
		return command.DatedReply(reply, t.dating.since, t.dating.settled())
	}
	return reply
}

// allowRollback prepares to roll back what the current command writes from now on, in case it is refused.
func (t *tx) allowRollback() {
	if e := t.eval; e != nil && !e.undoable {
		e.undoable, e.before, e.memoryBefore = true, e.pending.beginSavepoint(), e.pending.state.Memory
	}
}

// endSavepoint ends the current command's savepoint: its writes are kept, or rolled back if it was refused.
// tooLarge is its refusal if they exceed an entry.
func (t *tx) endSavepoint(tooLarge *katakv.Error) {
	e := t.eval
	if t.refusal == nil {
		e.pending.dropTemporaries()
	}
	t.mustFit(tooLarge)
	// Invariant: a refused command leaves nothing in the entry, which it shares with other clients' commands. That
	// includes the cached record and the size of the request table, which the savepoint does not hold.
	if t.refusal != nil {
		t.last = found{}
		e.pending.endSavepoint(e.before, false)
		e.pending.state.Memory = e.memoryBefore
	}
	e.pending.releaseSavepoints()
	e.undoable, e.before = false, savepoint{}
}

// lookup returns the record under a client's key. The result is valid until the next lookup or write. If the record is
// damaged, the command is refused.
func (t *tx) lookup(key []byte) *found {
	f := t.lookupEvenDamaged(key)
	if f.damage != nil {
		t.refuseDamaged(key, f.damage)
	}
	return f
}

// lookupEvenDamaged returns the record under a client's key, after checking the key's slot and locks. Unlike lookup, it
// does not refuse the command if the record is corrupt, so that a command can delete or replace such a key. The result
// is cached, and valid until the next lookup or write.
func (t *tx) lookupEvenDamaged(key []byte) *found {
	if t.last.key != nil && bytes.Equal(t.last.key, key) {
		return &t.last
	}
	t.last = found{key: key}
	s := slot.In(t.database, key)
	// A refused command runs on to its end and finds every key absent. That is harmless: mayWrite rejects its writes,
	// and the refusal replaces its reply.
	if t.refusal != nil || !t.mayUse(s, key) {
		return &t.last
	}
	t.meter.countLookup()
	t.readRecord(s, key)
	if t.op != nil && t.op.Dated {
		t.dating.since = t.dating.since.Max(t.dating.versionOf(s, &t.last))
	}
	return &t.last
}

// readRecord reads the current record of a client's key in slot s into t.last, including writes that are not applied
// yet. It checks no locks.
func (t *tx) readRecord(s katakv.Slot, key []byte) {
	t.key = layout.AppendRecordKeyAt(t.key[:0], t.database, s, key)
	// The newest write counts: that of the pending entry, then those of proposed entries, then the engine's. Skipping a
	// layer would lose updates, as of two INCRs in one entry.
	if t.eval != nil {
		if at, ok := t.eval.pending.find(t.key); ok {
			w := &t.eval.pending.list[at]
			if t.last.borrowed = true; w.Record != nil {
				t.last.record, t.last.stored, t.last.present = *w.Record, true, !t.isExpired(key, s, w.Record)
			}
			return
		}
	}
	t.readStored(s, key, t.key)
}

// readStored reads the record under an engine key into t.last, as it was before the pending entry. An expired record is
// marked as stored but not present. A corrupt one only sets t.last.damage.
func (t *tx) readStored(s katakv.Slot, key, engineKey []byte) {
	data, present := t.view.readBeforePending(engineKey, engine.Reader.GetShared)
	if !present {
		return
	}
	r, err := t.view.decodeRecord(data)
	if err != nil {
		t.last.damage = err
		return
	}
	t.last.record, t.last.stored = r, true
	// A sandbox's host must learn that the result depends on the key having expired.
	if t.last.present = !t.isExpired(key, s, &r); !t.last.present && t.sandbox != nil {
		t.sandbox.host.KeyExpired(t.database, key)
	}
}

// Now implements [command.Tx].
func (t *tx) Now() int64 {
	if s := t.sandbox; s != nil {
		s.UsedTime = true
	}
	return max(t.clock.time(), t.clock.present)
}

// Present implements [command.Tx].
func (t *tx) Present() int64 { return max(t.Now(), t.clock.loadTime) }

// isExpired reports whether a stored record counts as absent, because it or all fields of its hash have expired.
func (t *tx) isExpired(key []byte, s katakv.Slot, r *layout.Record) bool {
	return t.clock.expired(r) || t.allFieldsExpired(key, s, r)
}

// ownsSlot reports whether the shard owns slot s, and refuses the command if not.
func (t *tx) ownsSlot(s katakv.Slot) bool {
	err := t.shard.checkSlot(s)
	if err == nil {
		return true
	}
	// The operation was routed correctly, but also needs a key of another shard. ErrLacksSlots makes the node repeat it
	// across shards, instead of refreshing its cluster map.
	if t.Reach() == command.OwnShard && t.shard.checkSlot(t.op.Slot()) == nil {
		err = command.ErrLacksSlots
	}
	t.refuse(err)
	return false
}

// Reach implements [command.Tx]. It returns which slots the operation may use: all in the sandbox of a cross-shard
// executor, those of this shard if the operation has AnySlot, and otherwise only its own.
func (t *tx) Reach() command.Reach {
	switch {
	case t.sandbox != nil:
		return command.AllShards
	case t.op != nil && t.op.AnySlot:
		return command.OwnShard
	}
	return command.OneSlot
}

// TimeReached implements [command.Tx].
func (t *tx) TimeReached(at int64) bool { return t.clock.reached(at) }

// Find implements [command.Tx].
func (t *tx) Find(key []byte) command.KeyInfo {
	f := t.lookup(key)
	if !f.present {
		return command.KeyInfo{}
	}
	return valueOf(&f.record)
}

// Exists implements [command.Tx].
func (t *tx) Exists(key []byte) bool {
	f := t.lookupEvenDamaged(key)
	return f.present || f.damage != nil
}

func valueOf(r *layout.Record) command.KeyInfo {
	return command.KeyInfo{Type: r.ValueType(), Size: r.Size, Revision: r.Revision, ExpireAt: r.ExpireAt}
}

// Read implements [command.Tx]. It returns the bytes [from, to) of a string, and counts them toward the size limit of
// the reply. Of a long string it reads only the chunks in that range.
func (t *tx) Read(key []byte, from, to int) []byte {
	f := t.lookup(key)
	if !t.meter.addToReply(to-from) || !t.meter.hold(to-from) {
		return nil
	}
	value := t.readString(key, f, from, to)
	// A small part would keep its whole record or chunk alive for as long as the reply.
	if 2*len(value) < min(f.record.Size, layout.ChunkBytes) {
		return bytes.Clone(value)
	}
	return value
}

// Peek implements [command.Tx].
func (t *tx) Peek(key []byte, from, to int) []byte {
	f := t.lookup(key)
	if !t.meter.mayPass(to-from) || !t.meter.fits(to-from) {
		return nil
	}
	return t.readString(key, f, from, to)
}

// readString returns the bytes [from, to) of the string that was found under a key.
func (t *tx) readString(key []byte, f *found, from, to int) []byte {
	switch {
	case f.record.IsCollection():
		t.refuse(errWrongType)
		return nil
	case f.record.Kind == layout.KindLong:
		return t.readLong(key, slot.In(t.database, key), &f.record, from, to)
	}
	// The payload belongs to a write of the pending entry, which a reply must not share.
	if f.borrowed {
		return append([]byte{}, f.record.Payload[from:to]...)
	}
	return f.record.Payload[from:to:to]
}

// mayWrite must be called before each write of a key. It reports whether the current command may write it.
func (t *tx) mayWrite(key []byte) bool {
	if t.eval == nil {
		invariant.Check(false, "a command that reads writes %q", key)
	}
	t.changes++
	if t.refusal != nil || !t.mayUse(slot.In(t.database, key), key) || !t.mayDirty(key) {
		return false
	}
	// The command sees expiry times that are shifted by a clock step, while the stored markers have the old ones.
	// Without converting them first, it would delete the wrong marker, and the old one would outlive its record.
	if t.shard.meta.Step.Pending {
		t.eval.records.rebase(t.database, key)
	}
	t.trackCount(key)
	return true
}

// Set implements [command.Tx]. It stores a string under a key in place of any value, and returns the new revision. A
// long string is stored in chunks. If expireAt has passed already, the key is deleted instead.
func (t *tx) Set(key, value []byte, expireAt int64) katakv.Revision {
	if !t.mayWrite(key) {
		return 0
	}
	e, s := t.eval, slot.In(t.database, key)
	var creation, revision katakv.Revision
	switch {
	case len(value) <= layout.ChunkBytes:
		revision = e.revision()
	case e.records.mayCreate():
		creation, revision = e.nextRevision()
	default:
		return 0
	}
	// The old record is read only to delete its subkeys and its expiry marker. A marker that stayed would delete the
	// new value at the old expiry time. In a slot without either, the write is blind.
	if t.sandbox == nil && e.readsOverwritten(s) {
		t.clear(key, t.lookupEvenDamaged(key))
	}
	t.addNewEvent(key)
	t.last = found{}
	if expireAt != 0 && expireAt <= t.Now() {
		e.pending.deleteRecord(t.database, key)
		return revision
	}
	r := layout.StringRecord(revision, value)
	if len(value) > layout.ChunkBytes {
		r = t.storeLong(s, revision, creation, value)
	}
	r.ExpireAt = expireAt
	t.eval.records.put(t.database, key, r)
	return revision
}

// Expire implements [command.Tx]. It sets the expiry time of an existing key, or removes the TTL if expireAt is zero.
// It rewrites the record with a new revision, and moves the expiry marker by which the expiry sweep finds the key. A
// time that has passed deletes the key.
func (t *tx) Expire(key []byte, expireAt int64) {
	if !t.mayWrite(key) {
		return
	}
	if expireAt != 0 && expireAt <= t.Now() {
		t.Delete(key)
		return
	}
	r := t.lookup(key).record
	if t.eval.returnsToRecord(&r) {
		t.Set(key, t.readLong(key, slot.In(t.database, key), &r, 0, r.Size), expireAt)
		return
	}
	if !t.mayIndex(key, &r) {
		return
	}
	t.last = found{}
	t.eval.records.deleteExpiryMarker(t.database, key, r.ExpireAt)
	if t.renewsTTL(&r, expireAt) {
		creation, revision := t.eval.nextRevision()
		r = t.storeLong(slot.In(t.database, key), revision, creation, bytes.Clone(r.Payload))
	} else {
		r.Revision = t.eval.revision()
	}
	r.ExpireAt = expireAt
	t.eval.records.put(t.database, key, r)
}

// Delete implements [command.Tx]. It deletes a key with its subkeys and its expiry marker, even if the record is
// corrupt.
func (t *tx) Delete(key []byte) {
	if !t.mayWrite(key) {
		return
	}
	if t.op != nil { // else the key has expired, and the deletion belongs to no command
		t.allowRollback() // the command may write the key anew, and be refused then
	}
	t.clear(key, t.lookupEvenDamaged(key))
	// Drop the cached lookup, and remember the key: if this command writes it again, it gets no keyspace event "new".
	t.last, t.deleted, t.deletes = found{}, key, true
	t.eval.pending.deleteRecord(t.database, key)
}

// clear deletes what belongs to the old record of a key, such as subkeys and the expiry marker. The caller then deletes
// or replaces the record.
func (t *tx) clear(key []byte, old *found) {
	if t.sandbox != nil { // the shard that applies the patch does it
		t.eval.noteDeleted(slot.In(t.database, key), &old.record)
		return
	}
	if old.damage != nil {
		t.eval.auditDamage()
		t.eval.records.clearDamaged(t.database, key)
		return
	}
	if old.stored {
		if !old.present {
			t.addExpiredEvent(key, &old.record)
		}
		isApplied := old.record.MayHaveSubkeys() && t.view.isApplied(layout.AppendRecordKey(nil, t.database, key))
		t.eval.deleteSubkeys(slot.In(t.database, key), &old.record, isApplied)
		t.eval.records.deleteExpiryMarker(t.database, key, old.record.ExpireAt)
	}
}

// BeginAudit implements [command.Tx].
func (t *tx) BeginAudit() { t.eval.pending.audit = true }

// MaxValueBytes implements [command.Tx].
func (t *tx) MaxValueBytes() int { return t.eval.settings.MaxValueBytes }

// BloomDefaults implements [command.Tx].
func (t *tx) BloomDefaults() placement.BloomDefaults { return t.eval.settings.Bloom }

// Commands between nodes find these interfaces by type assertions.
var _ interface {
	txn.Shard
	patch.Shard
	cdc.Shard
	internode.Shard
	internode.StandbyShard
} = (*tx)(nil)
