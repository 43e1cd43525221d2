package kv

import (
	"maps"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// A [txn.Reservation] exists only in the leader's evaluator, and ends with it. It affects other operations so:
//
//	reads                   pass
//	writes                  wait, as for a locked key
//	participants            never wait, because they hold locks elsewhere for which the holder may be waiting: they
//	                        conflict until they have been repeated more often than the reservation's priority
//	other reservations      take the key if they have precedence, and wait otherwise
//	eviction                prefers other keys
//	expired hash fields     are deleted later, because that changes the revision
//
// So no cycle of waiting operations can form. The reservation of a whole shard overrides those of its keys.

const (
	// ReservationLife is how long a reservation lasts unless it is renewed, in milliseconds of the shard's clock. If
	// its holder is lost, the writes that wait for it are still proposed before their deadline of 1.5 s.
	ReservationLife = 750
	// longReservationLife is that of a [txn.LongReservation]. One page of a copy can take seconds on a busy
	// machine, and losing the reservation restarts the whole copy.
	longReservationLife = 10_000
	// maxReservations bounds their memory in one shard. Further keys are not reserved, which only risks a retry.
	maxReservations = 1 << 16
)

// reservations are those of one shard.
type reservations struct {
	byKey map[UsedKey]reservation
	// sweepAt is when the expired ones are deleted next.
	sweepAt  int64
	releases int
}

type reservation struct {
	txn.Reservation
	until int64
}

// wholeShard stands for any [txn.ShardKey] in reservations.byKey.
var wholeShard = UsedKey{Key: txn.WholeDatabase}

// reservedLock stands for any reservation where a lock is expected. No transaction may wait for it.
var reservedLock = &locks.Lock{Repeats: math.MaxUint64}

// precedes reports whether r may take a key from another reservation.
func (r *reservation) precedes(other *reservation) bool {
	held := locks.Lock{Holder: other.Holder, Repeats: other.Priority}
	return r.Holder == other.Holder || r.Priority > 0 && held.MayBeAwaitedBy(r.Holder, r.Priority)
}

// find returns the reservation (advisory lock) of a key, unless it has expired by now, a time of the shard's clock.
// Once in each ReservationLife it also deletes all expired reservations.
func (all *reservations) find(key UsedKey, now int64) (reservation, bool) {
	if now >= all.sweepAt {
		all.sweepAt = now + ReservationLife
		maps.DeleteFunc(all.byKey, func(_ UsedKey, r reservation) bool { return r.until <= now })
	}
	r, found := all.byKey[key]
	return r, found && now < r.until
}

// HasReservations reports whether keys may be reserved. Reservations expire without an event, so the caller must retry
// blocked operations periodically.
func (e *Evaluator) HasReservations() bool { return len(e.reservations.byKey) > 0 }

// of returns the reservation of a key, of its database or of the shard.
func (all *reservations) of(database uint8, key []byte, now int64) (reservation, bool) {
	if r, found := all.find(wholeShard, now); found {
		return r, true
	}
	r, found := all.find(UsedKey{database, string(key)}, now)
	if !found && database != 0 {
		return all.find(UsedKey{database, txn.WholeDatabase}, now)
	}
	return r, found
}

func (g *lockGuard) isReserved(database uint8, key []byte) bool {
	_, found := g.reservations.of(database, key, g.pending.state.Clock)
	return found
}

// reserved reports whether a write must wait because a cross-shard executor has reserved the key with an advisory lock,
// and refuses the operation if so. Reads never wait, and neither does a committed participant that is being applied.
func (g *lockGuard) reserved(database uint8, key []byte, op *command.Operation) bool {
	if g.pending == nil || len(g.reservations.byKey) == 0 || g.pending.trial != nil || op == nil || !op.Writes() {
		return false
	}
	r, found := g.reservations.of(database, key, g.pending.state.Clock)
	if !found || g.passed == r.Reservation {
		return false
	}
	// The holder's own commit passes, and so does a participant that has been retried more often than the reservation's
	// priority. The check reads all arguments of the operation, so its result is cached.
	if txn.BypassesReservation(op, r.Reservation) {
		g.passed = r.Reservation
		return false
	}
	g.block(database, key, reservedLock)
	return true
}

// Reserve implements [txn.Shard]. It takes or renews an advisory lock on a key for a cross-shard executor, and returns
// the key's revision. The lock exists only in the leader's memory and expires by itself. If another holder has
// precedence, the command waits. If the table is full, the key is not reserved, which only risks a retry of the
// executor.
func (it internodeTx) Reserve(key []byte, wanted txn.Reservation) (revision katakv.Revision) {
	t := it.tx
	all, now := &t.eval.reservations, t.eval.pending.state.Clock
	id, r := it.reservationKey(key), reservation{wanted, now + ReservationLife}
	if wanted.Priority >= txn.LongReservation {
		r.until = now + longReservationLife
	}
	shard, shardHeld := all.find(wholeShard, now)
	held, found := all.find(id, now)
	switch {
	case found && !r.precedes(&held), id != wholeShard && shardHeld && shard.Holder != r.Holder:
		t.locks.block(t.database, key, reservedLock)
	case id != wholeShard:
		revision = t.read.Find(key).Revision
	case t.eval.host.Busy != nil: // the writes that wait need overtime, and so do the large prepares that follow
		t.eval.host.Busy()
	}
	if t.refusal == nil && (len(all.byKey) < maxReservations || id == wholeShard) {
		if all.byKey == nil {
			all.byKey = make(map[UsedKey]reservation)
		}
		all.byKey[id] = r
	}
	return revision
}

func (it internodeTx) reservationKey(key []byte) UsedKey {
	t := it.tx
	if txn.IsShardKey(key) {
		return wholeShard
	}
	return UsedKey{t.database, string(key)}
}

// Unreserve implements [txn.Shard]. It releases the advisory lock on a key if holder still has it, and counts the
// release so that blocked writes are retried.
func (it internodeTx) Unreserve(key []byte, holder txn.ID) {
	t := it.tx
	e, id := t.eval, it.reservationKey(key)
	if id == wholeShard && t.locks.inParticipant { // the coordinator may need another attempt
		return
	}
	if !t.ownsSlot(slot.In(t.database, key)) || e.pending.trial != nil { // the participant's trial has released the key
		return
	}
	if r, found := e.reservations.byKey[id]; found && r.Holder == holder {
		delete(e.reservations.byKey, id)
		e.reservations.releases++
	}
}

// UsedKey is a key that commands have used.
type UsedKey struct {
	DB  uint8
	Key string
}
