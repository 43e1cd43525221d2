package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// From the log entry that prepares a transaction participant until the one that applies or drops it, other commands
// must neither read nor write its keys: the client may have its reply already, while the engine still has the old
// values. On the leader such commands wait: see [StopLocked]. Other replicas refer reads to the leader. A shard
// without prepared participants checks no locks.

// errLocked refuses a command that uses a locked key. Nothing has happened then.
var errLocked = &katakv.Error{
	Code:    katakv.CodeNotLeader,
	Message: "the key is locked by a cross-shard transaction: retry on the shard's leader",
}

// lockGuard keeps commands away from locked and reserved keys.
type lockGuard struct {
	*verdict
	recent       *Recent
	pending      *pendingEntry // nil outside an evaluator, like reservations
	reservations *reservations

	// inParticipant is set while the commands of a transaction participant are executed, on trial or for good. Database
	// limits were checked before the trial, and must make no difference when it is applied.
	inParticipant bool
	// acquiring collects the keys that a participant uses during its trial run; nil at other times.
	acquiring *locks.Lock
	// receivers collects [locks.Trial.Receivers] during that run.
	receivers []int
	// passed is a reservation that the command is known to pass. Finding that out reads all its arguments.
	passed txn.Reservation
	// blocker is the lock because of which the last command was refused, and key the key that it wanted.
	blocker *locks.Lock
	key     UsedKey
	// allKeys is set if the last command waits for all locks of some slots.
	allKeys bool
	// scheduledAt is the time for which the last command waits instead, if blocker is nil.
	scheduledAt int64
}

// held returns the locks of cross-shard transactions that block the current command. Outside an evaluator they are
// those of the applied state. In an evaluator they include the proposed and pending entries.
func (g *lockGuard) held() locks.Table {
	switch {
	case g.pending == nil:
		return g.recent.locks
	case g.pending.trial != nil:
		return nil // a participant is being applied, and its keys are its own
	}
	return g.pending.locks
}

// mayUse must be called before a key is read or written. It refuses the command if the shard does not have the key's
// slot, or if a transaction has locked the key.
func (kr *keyReader) mayUse(s katakv.Slot, key []byte) bool {
	if !kr.ownsSlot(s) {
		return false
	}
	if slot.Internal(kr.database) { // scripts, which participants only read
		return true
	}
	// Reads wait as well as writes. A locked key may belong to a transaction that is acknowledged and not applied yet,
	// so its stored value may be stale. Absent keys are locked too: the transaction may depend on their absence.
	if held := kr.locks.held(); len(held) > 0 {
		if l := held.OfKey(kr.database, key); l != nil {
			kr.locks.block(kr.database, key, l)
			return false
		}
	}
	switch {
	case kr.locks.reserved(kr.database, key, kr.op):
		return false
	case kr.locks.acquiring != nil:
		// Every access to a single key passes here, so the trial locks all keys on which its results depend.
		kr.locks.acquiring.Add(s, kr.database, key)
	case kr.mode == modeSandbox:
		kr.sandbox.host.KeyUsed(kr.database, key)
	}
	return true
}

func (g *lockGuard) block(database uint8, key []byte, l *locks.Lock) {
	g.blocker, g.key, g.allKeys = l, UsedKey{database, string(key)}, false
	g.refuse(errLocked)
}

// awaitsTransactions reports whether a command that needs all keys of some slots has to wait for transactions there,
// and refuses it if so. Outside an evaluator, only scripts and transactions wait here. The replica, which knows when
// other reads arrived, has already held them back for the transactions that were prepared before.
func (kr *keyReader) awaitsTransactions(slots slot.Range) bool {
	if kr.mode == modeSandbox {
		kr.refuse(errOnlyCopies)
		return true
	}
	if kr.mode == modeRead && (kr.op == nil || !kr.op.MayHaveScripts()) {
		return false
	}
	if l := kr.locks.held().InSlots(slots); l != nil {
		kr.locks.block(kr.database, nil, l)
		kr.locks.allKeys = true
		return true
	}
	switch {
	case kr.locks.acquiring == nil:
	case kr.database == 0:
		kr.locks.acquiring.AddFlush(slots, 0, false)
	default:
		kr.locks.acquiring.AddDatabase(kr.database)
	}
	return false
}

// HasPrepared reports whether the shard still has participants that were prepared at or before an index.
func (m *ShardState) HasPrepared(upTo katakv.Index) bool {
	return slices.ContainsFunc(m.recent.locks, func(l *locks.Lock) bool { return l.Index <= upTo })
}

// LocksFrom reports whether transactions have locked keys in a slot or a higher one. Then the shard must not be split
// there: a participant is applied by one shard.
func (m *ShardState) LocksFrom(s katakv.Slot) bool { return m.recent.locks.From(s) }

// LocksFrom is [ShardState.LocksFrom] for the state after all proposed entries.
func (e *Evaluator) LocksFrom(s katakv.Slot) bool { return e.latest().locks.From(s) }

// Transaction is an element of [ShardState.Transactions].
type Transaction = locks.Transaction

// Transactions lists the cross-shard transactions of which the shard stores a prepared participant, an applied record
// or the decision. Callers use it to finish transactions that their coordinator has left unfinished.
func (m *ShardState) Transactions() []Transaction { return m.unfinished.Transactions() }

// recordTransaction updates the locks and the unfinished transactions with an applied effect on a transaction's record.
// Every replica does so. Thus a new leader has the locks of the old one, and a follower knows which reads to refer to
// the leader.
func (m *ShardState) recordTransaction(kind layout.Effect, key, value []byte) error {
	switch kind {
	case layout.EffectPut:
		l, err := m.unfinished.Put(key, value)
		if l != nil {
			m.recent.locks = m.recent.locks.With(l)
		}
		return err
	case layout.EffectDelete:
		m.unfinished.Delete(key)
		if locks.IsPreparedKey(key) {
			m.recent.locks = m.recent.locks.Without(locks.SplitTransactionKey(key))
			m.dirtyKeys.Transaction = true
		}
	}
	return nil
}

// AskLeader returns the reply to a read that only the leader can answer: see [NeedsLeader].
func AskLeader() command.Reply { return command.ErrorReply(errLocked) }

// Releases counts how often transactions have released their keys.
func (e *Evaluator) Releases() int { return e.participant.releases + e.reservations.releases }
