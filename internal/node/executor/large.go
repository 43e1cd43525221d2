package executor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// Reserving very many keys would cost as much as running the script, and would miss those that its next run discovers.
// So a large member reserves whole shards: for its commit, and after a conflict also for its run.

const (
	// largeKeys is the number of used keys above which a member is large.
	largeKeys = 1 << 14
	// commitTimePerKey is about the longest that a busy cluster takes to prepare a watched key or a write, and
	// commitTimePerByte the same for the data.
	commitTimePerKey, commitTimePerByte = 20 * time.Microsecond, 100 * time.Nanosecond
)

// large reports whether the group reserves shards instead of keys.
func (l *Lane) large() bool {
	return slices.ContainsFunc(l.members, func(m *member) bool {
		return len(m.keys) > largeKeys || len(m.contendedListing()) > 0
	})
}

// commitTime returns by how many milliseconds the size of a commit may delay its validation.
func commitTime(o *workspace.Outcome) int64 {
	d := time.Duration(len(o.Watched)+len(o.Writes)) * commitTimePerKey
	for i := range o.Writes {
		d += time.Duration(o.Writes[i].Bytes()) * commitTimePerByte
	}
	return d.Milliseconds()
}

// reserveShards reserves all shards whose keys the members have used. It calls then once their earlier writes are
// applied.
func (l *Lane) reserveShards(then func()) {
	r, shards := &l.reservation, l.usedShards()
	if len(r.keys) == 0 {
		r.Holder = l.newHolder()
	}
	r.keys, r.Priority, r.long = append(r.keys, shards...), 0, true
	// Priority zero waits. So large members queue for their first shard, instead of taking shards from each other.
	l.sendReservations(shards[:1], func([]router.Call) {
		r.Priority = txn.LongReservation
		l.sendReservations(shards, func(calls []router.Call) {
			if l.progress.finished == 0 {
				l.adoptShardTime(calls)
			}
			l.awaitWrites(shards, then)
		})
	})
}

// usedShards returns the [txn.ShardKey] of each shard that the members have used or listed.
func (l *Lane) usedShards() (shards []kv.UsedKey) {
	var used [katakv.SlotCount]bool
	for _, m := range l.members {
		for _, key := range slices.Concat(m.keys, m.contendedListing()) {
			used[slot.In(key.DB, []byte(key.Key))] = true
		}
	}
	for _, shard := range l.host.Topology().Map.Shards {
		if s := shard.Slots; s != nil && slices.Contains(used[s.First:int(s.Last)+1], true) {
			shards = append(shards, kv.UsedKey{Key: txn.ShardKey(*s)})
		}
	}
	return shards
}

// awaitWrites waits until the leaders of reserved shards have applied the transactions that were prepared before, as
// they do before any scan. A session read then gives the local replicas time to catch up.
func (l *Lane) awaitWrites(shards []kv.UsedKey, then func()) {
	var scans, reads []command.Operation
	for _, shard := range shards {
		key := []byte(shard.Key)
		o := keyspace.ScanOptions{Cursor: keyspace.ScanCursor(int(slot.Of(key)), 0), Count: 1, Pattern: key}
		scans, reads = append(scans, o.ScanRange(slot.Of(key), true)), append(reads, command.New("exists", key))
	}
	l.require(scans, func(calls []router.Call) {
		seen := new(session.Session)
		l.reservation.applied = make(map[katakv.ShardID]katakv.Index)
		for i := range calls {
			seen.See(calls[i].Served)
			l.reservation.applied[calls[i].Served.Shard] = calls[i].Served.Index
		}
		l.send(reads, nil, func([]router.Call) { then() })
		l.out.Read, l.out.Session = katakv.Consistency{Level: katakv.LevelSession}, seen
	})
}

// protectCommit reserves the shards of a large group that has run without that, so that no lock aborts its commit, and
// calls then. A large commit is expensive even if it fails, so it first checks what most likely has changed: the time,
// and the keys that were read first, such as those of a queue.
func (l *Lane) protectCommit(o *workspace.Outcome, then func()) {
	if len(o.Writes) == 0 || !l.large() || l.reservation.applied != nil || l.schedule.lead > 0 {
		then()
		return
	}
	l.reserveShards(func() {
		if now, _ := l.shardTimes(); o.Expiry != 0 && o.Expiry <= now {
			l.conflicted(nil)
			return
		}
		l.checkReads(o.Watched[:min(len(o.Watched), maxHotKeys)], func([]router.Call) { then() })
	})
}

// divideLarge encodes the prepares of a large commit, which the router would do under its lock.
func (l *Lane) divideLarge(writes []command.Operation, atomic *router.Atomic) *katakv.Error {
	if !l.large() {
		return nil
	}
	return divideAhead(writes, atomic, l.host.Topology())
}

// DivideLarge does the same for a client's transaction of very many commands that goes to the router, as far as
// [coordinator.Divide] allows. An error is that of the whole transaction.
func DivideLarge(b *router.Batch, topology *router.Topology) *katakv.Error {
	if b.Atomic == nil || len(b.Calls) <= largeKeys || b.Atomic.Idempotent != nil || topology.Map == nil {
		return nil
	}
	commands := make([]command.Operation, len(b.Calls))
	for i := range b.Calls {
		if commands[i] = b.Calls[i].Operation; commands[i].NumKeys() == 0 || !commands[i].OneSlot() {
			return nil
		}
	}
	return divideAhead(commands, b.Atomic, topology)
}

func divideAhead(commands []command.Operation, atomic *router.Atomic, topology *router.Topology) (err *katakv.Error) {
	atomic.Alone = true
	atomic.Division, err = coordinator.Divide(commands, atomic.Watched, func(s katakv.Slot) katakv.Slot {
		shard, _ := topology.ShardAt(s)
		return shard.Slots.First
	})
	return err
}
