package kv

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Answers executes reads one after the other, of any shards. The values of all replies together take at most
// katakv.MaxReplyBytes, unless a single operation needs more. Operations that exceed this capacity are refused with
// CodeNoRoom, and must be sent again.
type Answers struct {
	tx tx
	// recent, if set, is newer than that of the ShardState.
	recent *Recent
}

// NewAnswers returns Answers that read from r. It must hold everything that the shards have applied: use the engine
// between Commit and the next Apply, or a snapshot from such a moment.
func NewAnswers(r engine.Reader) Answers {
	return Answers{tx: tx{read: keyReader{view: view{reader: r}}}}
}

// From resets a to the state that [NewAnswers] returns, but reuses its buffers.
func (a *Answers) From(r engine.Reader) {
	key, generator, encoder := a.tx.read.key, a.tx.random, a.tx.encoder
	a.tx, a.recent = tx{}, nil
	a.tx.read.view.reader, a.tx.read.key, a.tx.random, a.tx.encoder = r, key, generator, encoder
}

// SetRecent is for reads with a ShardState that may be older than what the reader holds: recent belongs to the state in
// the reader, and must not change.
func (a *Answers) SetRecent(recent *Recent) { a.recent = recent }

// Seed seeds the random numbers of the replies. Answers that are not seeded take the seed from the shard of their first
// read. So those that read the same copy of a shard's state each need a seed of their own.
func (a *Answers) Seed(seed uint64) { a.tx.random = seeded(seed) }

// Done releases the reader and everything that was read.
func (a *Answers) Done() { a.From(nil) }

// While sets a function that long reads call from time to time. Once it returns false, they stop with an error.
func (a *Answers) While(goOn func() bool) { a.tx.meter.goOn = goOn }

// Supervise lets scripts run long, under a supervisor.
func (a *Answers) Supervise(s command.ScriptSupervisor) { a.tx.supervisor = s }

// SetLatestTime sets the highest time that the shards' leaders may have reached by now. If a read meets a key that
// expires before that, [NeedsLeader] is true of its reply, and the leader has to answer it by a later clock.
// Without SetLatestTime, reads are answered by the time in the state.
func (a *Answers) SetLatestTime(latest int64) { a.tx.clock.latest, a.tx.clock.present = latest, latest }

// StateCheck reports whether the state that a read needs is still there.
type StateCheck interface {
	// StateIsCurrent reports whether everything read until now belongs to that state.
	StateIsCurrent() bool
}

// Guard makes reads of collections ask s before a command gets what was read: all subkeys of a collection must come
// from one state.
func (a *Answers) Guard(s StateCheck) { a.tx.meter.stateCheck = s }

// Borrow makes reads take their memory from l. If that has too little, [TakesTooLong] is true of the reply.
func (a *Answers) Borrow(l Lender) { a.tx.meter.lender = l }

// ReadAheadWith makes commands that read many subkeys at once announce them to r.
func (a *Answers) ReadAheadWith(r AheadReader) { a.tx.read.view.ahead = r }

// EncodeAs lets reads return [command.Spooled] replies in a client's encoding, as if their operations named it.
func (a *Answers) EncodeAs(e command.Encoding) { a.tx.encoding = e }

// StopLongReads limits how much of collections is read, so that other requests do not wait for long. If a command needs
// more, [TakesTooLong] is true of its reply.
func (a *Answers) StopLongReads() { a.tx.meter.subkeysLeft = maxBriefSubkeys }

// TakesTooLong reports whether a read was stopped because it would delay others: see [Answers.StopLongReads].
func TakesTooLong(r *command.Reply) bool { return r.Err == errTakesTooLong }

// SetPresentTime sets the approximate present time, from which replies tell how long keys have to live. It does not
// decide whether keys have expired.
func (a *Answers) SetPresentTime(now int64) { a.tx.clock.present = now }

// NeedsLeader reports whether a read was not answered because the shard's clock may be behind, see
// [Answers.SetLatestTime], or because a transaction over several slots has locked a key. The leader then evaluates the
// read as it does writes.
func NeedsLeader(r *command.Reply) bool { return r.Err == errLaterClock || r.Err == errLocked }

// Read executes op, which must not write, without going through the Raft log. Keys outside the shard's slots are
// refused with CodeNotLeader. If the result depends on a later time than that of the state, as when a key expires
// before the time given to [Answers.SetLatestTime], the reply is an error for which [NeedsLeader] is true. The reply's
// slices belong to the caller.
func (a *Answers) Read(m *ShardState, op *command.Operation) command.Reply {
	if op.Writes() {
		return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "%s is not read-only", op.Spec.FullName()))
	}
	a.tx.failure = nil
	a.tx.bind(m, cmp.Or(a.recent, &m.recent), nil)
	if a.tx.random == 0 {
		a.tx.random = m.random
	}
	reply := a.tx.execute(op)
	if TakesTooLong(&reply) { // thousands of callers may wait for memory next, each with its own Answers
		a.tx.encoder = nil
	}
	if a.tx.clock.needsLater {
		return command.ErrorReply(errLaterClock)
	}
	return reply
}

// Read executes a single read from r; see [NewAnswers] and [Answers.Read].
func (m *ShardState) Read(r engine.Reader, op *command.Operation) command.Reply {
	a := NewAnswers(r)
	a.tx.random = m.newRandom()
	return a.Read(m, op)
}

// ReadAll executes several reads whose replies are sent together. latest is the highest time that the shard's leader
// may have reached by now. All reads compute TTLs from it. A strong read that meets a key which expires by then is
// referred to the leader: see [Answers.SetLatestTime]. Long reads of collections are stopped, so that they do not block
// the core: see [Answers.StopLongReads]. A reply of which [NeedsWarmUp] is true is the last one. seed is that
// of the last warm-up, or zero.
func (m *ShardState) ReadAll(
	r engine.Reader, ops []command.Operation, latest int64, strong bool, seed Seed,
) []command.Reply {
	replies := make([]command.Reply, len(ops))
	a := NewAnswers(r)
	a.tx.random, a.tx.clock.present = m.newRandom(), latest
	a.StopLongReads()
	if strong {
		a.SetLatestTime(latest)
	}
	for i := range ops {
		seed.apply(&a.tx, i)
		replies[i] = a.Read(m, &ops[i])
		if NeedsWarmUp(&replies[i]) {
			return replies[:i+1]
		}
	}
	return replies
}

// NoCapacity is the reply to an operation that was not executed because the replies before it are large.
func NoCapacity() command.Reply { return command.ErrorReply(errNoCapacity) }

// AppendRecordsRead appends the engine keys of the records that an operation is expected to read, so that the caller
// can prefetch them. It includes no elements of collections or chunks of long strings.
// To avoid allocations, it reuses the key buffers between the length of keys and its capacity.
func AppendRecordsRead(keys [][]byte, op *command.Operation) [][]byte {
	if t := txn.Of(op); t != nil {
		for _, inner := range t.Commands {
			inner.DB = op.DB
			keys = AppendRecordsRead(keys, &inner)
		}
		return keys
	}
	if op.OnlyOverwrites() {
		return keys
	}
	for i := range op.NumKeys() {
		n, key := len(keys), op.Key(i)
		keys = slices.Grow(keys, 1)[:n+1]
		buf := slices.Grow(keys[n][:0], layout.DatabaseKeyBytes+len(key))
		keys[n] = layout.AppendRecordKeyAt(buf, op.DB, op.KeySlot(i), key)
	}
	return keys
}
