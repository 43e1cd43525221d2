package executor

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

const (
	// minPriority and maxPriority are how often a cross-shard transaction yields to a reservation before it passes:
	// for about 0.1 s at first, and 1 s after many conflicts.
	minPriority, maxPriority = 6, 16
	// reservationLife is the time after which leaders drop a reservation that is not long.
	reservationLife = kv.ReservationLife * time.Millisecond
	renewAfter      = reservationLife / 3
	// Reserving more than manyKeys takes so long that an attempt would do little but renew them. They get long
	// reservations.
	manyKeys = 4096
)

// reservation is the [txn.Reservation] of one attempt.
type reservation struct {
	txn.Reservation
	keys []kv.UsedKey
	// answers are the leaders' replies for the keys, until the workspace has taken them.
	answers []router.Call
	renewed time.Duration
	// renewedLate is set if a renewal came after the reservations had run out.
	renewedLate bool
	// long is set if the attempt copies much data or reserves shards; see [txn.LongReservation].
	long bool
	// renewal is nil unless the priority is [txn.LongReservation].
	renewal *renewal
	// applied is nil unless whole shards are reserved. It has the log index of each after its last write.
	applied map[katakv.ShardID]katakv.Index
	// time is the earliest time that the shards have reported at timeAt; zero if the attempt uses the node's clock.
	// latest is the latest one.
	time, latest int64
	timeAt       time.Duration
}

// lapsed reports whether the attempt may have been without its reservations at some time until now.
func (r *reservation) lapsed(now time.Duration) bool {
	return r.renewedLate || len(r.keys) > 0 && now-r.renewed >= reservationLife
}

func (r *reservation) requests(keys []kv.UsedKey) []command.Operation {
	operations := make([]command.Operation, len(keys))
	for i, key := range keys {
		operations[i] = txn.Reserve(key.DB, []byte(key.Key), r.Reservation)
	}
	return operations
}

func (r *reservation) releases() (operations []command.Operation) {
	for _, key := range r.keys {
		operations = append(operations, txn.Unreserve(key.DB, []byte(key.Key), r.Holder))
	}
	return operations
}

// reserve takes reservations (advisory locks at the leaders) before a group of requests runs, and then calls then. They
// delay other writers, so that optimistic retries do not starve. It reserves the lane's hot keys, and all keys of
// members that have had a conflict. While the nodes' clocks disagree it reserves the keys of all members, because the
// replies also carry the shards' time.
func (l *Lane) reserve(then func()) {
	if l.large() {
		l.reserveShards(then)
		return
	}
	r, c := &l.reservation, &l.contention
	_, agreed := l.host.ClusterTime()
	keys := slices.Collect(maps.Keys(c.hot))
	for _, m := range l.members {
		if m.conflicts > 0 || !agreed {
			keys = append(keys, m.keys...)
		}
	}
	if len(keys) == 0 {
		c.rivals, l.step = false, then
		return
	}
	r.keys, r.Holder = c.order(keys), l.newHolder()
	// rivals is set after a conflict despite reservations, which suggests that other nodes reserve these keys too.
	// Nodes then first queue for one key at priority zero, which waits. Otherwise they would take keys from each other.
	gate := r.keys[:0]
	if c.rivals {
		gate = r.keys[:1]
	}
	l.sendReservations(gate, func([]router.Call) {
		r.Priority = uint64(min(minPriority+l.conflicts, maxPriority))
		if len(r.keys) > manyKeys || slices.ContainsFunc(l.members, func(m *member) bool { return m.slow }) {
			r.Priority = txn.LongReservation
		}
		l.sendReservations(r.keys, func(calls []router.Call) {
			if r.answers = calls; l.conflicts > 0 || !agreed {
				l.adoptShardTime(calls)
			}
			then()
		})
	})
}

// reserveForLong takes long-lived reservations (advisory locks) on all keys of the group, and then calls then. It
// precedes the copy of a large collection or a database, which may take many seconds, and which any concurrent write
// would invalidate.
func (l *Lane) reserveForLong(then func()) {
	r := &l.reservation
	r.long = true
	if len(r.keys) == 0 {
		r.Holder = l.newHolder()
	}
	for _, m := range l.members {
		r.keys = append(r.keys, m.keys...)
		if m.swap == nil { // the run has stopped at the copy, before the keys of later commands
			r.keys = append(r.keys, m.declaredKeys()...)
		}
	}
	r.keys, r.Priority = l.contention.order(r.keys), txn.LongReservation
	l.sendReservations(r.keys, func(calls []router.Call) {
		if l.progress.finished == 0 { // the next run refreshes the keys that have changed since they were fetched
			r.answers = calls
		}
		l.adoptShardTime(calls)
		then()
	})
}

// renew extends the attempt's short reservations at their leaders if that is due, and then calls then. It records
// whether they had already expired, so that the retry after a conflict takes longer ones.
func (l *Lane) renew(then func()) {
	if r := &l.reservation; len(r.keys) > 0 && r.renewal == nil && l.host.Monotonic()-r.renewed > renewAfter {
		r.renewedLate = r.lapsed(l.host.Monotonic())
		l.sendReservations(r.keys, func([]router.Call) { then() })
		return
	}
	l.step = then
}

// newHolder returns a unique id under which one attempt holds its key reservations (advisory locks) at the leaders.
func (l *Lane) newHolder() txn.ID {
	id := txn.ID{Node: l.host.Topology().Self}
	l.executor.locked(func() {
		l.executor.number++
		id.Number = l.executor.number
	})
	return id
}

// sendReservations asks the leaders to reserve keys for the current attempt, and calls then with their replies. It
// fails the attempt if a shard is unavailable. It ignores other refusals, such as that of a full disk: reservations are
// advisory, and the commit validates all reads anyway.
func (l *Lane) sendReservations(keys []kv.UsedKey, then func([]router.Call)) {
	l.reservation.renewed = l.host.Monotonic()
	l.ask(l.reservation.requests(keys), func(calls []router.Call) {
		if err := firstError(calls); err != nil && pipeline.Interrupts(err) &&
			err.Code.Outcome() == katakv.OutcomeNotApplied {
			l.failed(err)
			return
		}
		if l.reservation.Priority == txn.LongReservation {
			l.keepReserved()
		}
		then(calls)
	})
}

// adoptShardTime makes the attempt use the shards' time, as reported in the replies to its reservations, instead of
// Host.ClusterTime. Commands run at the earliest reported time, so that they treat no key as expired that its shard
// still has.
func (l *Lane) adoptShardTime(reservations []router.Call) {
	r := &l.reservation
	r.time, r.latest, r.timeAt = 0, 0, l.host.Monotonic()
	for i := range reservations {
		if _, now, ok := txn.DecodeReserved(&reservations[i].Reply); ok {
			r.time, r.latest = min(cmp.Or(r.time, now), now), max(r.latest, now)
		}
	}
}

// shardTimes estimates the range of the shards' present times, in milliseconds since 1970.
func (l *Lane) shardTimes() (earliest, latest int64) {
	if r := &l.reservation; r.time != 0 {
		elapsed := (l.host.Monotonic() - r.timeAt).Milliseconds()
		return r.time + elapsed, r.latest + elapsed
	}
	now, _ := l.host.ClusterTime()
	return now, now
}

// expectReserved passes the current revisions of the reserved keys, which the leaders have reported, to the workspace
// and to the hot-key statistics. The commands then do not run on stale copies. It returns false if neither the
// workspace nor a local replica has one of those revisions, so that the key must be fetched first.
func (l *Lane) expectReserved(local workspace.Source) (ready bool) {
	r := &l.reservation
	ready = true
	for i := range r.answers {
		if revision, _, ok := txn.DecodeReserved(&r.answers[i].Reply); ok {
			kept, known := l.workspace.Revision(r.keys[i])
			l.contention.observe(r.keys[i], revision, known && kept == revision)
			ready = l.workspace.Expect(r.keys[i], revision, local) && ready
		}
	}
	r.answers, l.contention.suspects = nil, nil
	return ready
}

// releasesIn returns operations to add to a commit, which release the attempt's key reservations on the shards that
// take part in it anyway. They also keep the transaction from being blocked by its own reservations. others are the
// reserved keys on other shards, which are released separately so that the commit needs no more participants.
func (l *Lane) releasesIn(
	watched []txn.WatchedIn, writes []command.Operation,
) (releases []command.Operation, others []kv.UsedKey) {
	if len(l.reservation.keys) == 0 {
		return nil, nil
	}
	topology, participates := l.host.Topology(), make(map[katakv.ShardID]bool)
	shardAt := func(s katakv.Slot) katakv.ShardID {
		shard, _ := topology.ShardAt(s)
		return shard.ID
	}
	for i := range watched {
		participates[shardAt(slot.In(watched[i].DB, watched[i].Key))] = true
	}
	for i := range writes {
		participates[shardAt(writes[i].Slot())] = true
	}
	for _, key := range l.reservation.keys {
		if op := txn.Unreserve(key.DB, []byte(key.Key), l.reservation.Holder); participates[shardAt(op.Slot())] {
			releases = append(releases, op)
		} else {
			others = append(others, key)
		}
	}
	if l.reservation.renewal != nil { // a commit releases no shard, and may overtake a renewal
		others = l.reservation.keys
	}
	return releases, others
}

// release cleans up after an attempt that has no members left: it releases the key reservations, and deletes the
// staging keys of large copies. It ignores errors, because both expire by themselves.
func (l *Lane) release() {
	l.stopRenewing(true)
	if l.snapshot != nil {
		l.snapshot.Release()
	}
	l.attempt = attempt{reservation: l.reservation}
	l.ask(append(l.reservation.releases(), l.workspace.DiscardStaged()...), func([]router.Call) {})
	l.reservation = reservation{}
}
