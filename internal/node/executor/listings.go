package executor

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

// KEYS, SCAN, DBSIZE and RANDOMKEY depend on keys that they do not return. So an attempt watches each shard as a whole
// before it lists any keys there, and validates those watches with its other reads. Any write to such a shard is a
// conflict, after which the member reserves the shards that it has listed.
//
// A member that only lists keys need not delay their writers. After a conflict, it reads a snapshot instead.

// Snapshot is the state of all shards at one moment.
type Snapshot interface {
	// Reading makes a listing read the snapshot. Its reply may then be [internode.ErrPinLost].
	Reading(command.Operation) command.Operation
	Release()
}

// shardWatch is the watch of all keys of a shard.
type shardWatch struct {
	txn.WatchedIn
	shard katakv.ShardID
	// listed is set once the shard has answered a listing. Only then is the watch validated.
	listed bool
}

// watchesListings is false in a cluster that accepts no writes: either nothing changes, or it is a standby, which
// runs the whole request between two cuts of its primary. A snapshot needs no watches either.
func (l *Lane) watchesListings() bool {
	return l.snapshot == nil && !l.host.Topology().Map.Settings.Closed()
}

func (l *Lane) watchOf(shard katakv.ShardID) *shardWatch {
	at := slices.IndexFunc(l.watches, func(w shardWatch) bool { return w.shard == shard })
	if at < 0 {
		return nil
	}
	return &l.watches[at]
}

// watchShards begins to watch the shards that the listings among requests will ask, and then calls then.
func (l *Lane) watchShards(requests []command.Operation, then func()) {
	keys := l.unwatchedShards(requests)
	if len(keys) == 0 {
		then()
		return
	}
	begins := make([]command.Operation, len(keys))
	for i, key := range keys {
		begins[i] = txn.BeginWatch([][]byte{key})
	}
	l.require(begins, func(calls []router.Call) {
		for i, key := range keys {
			watched := txn.WatchedIn{Watched: txn.Began(key, &calls[i].Reply.Array[0])}
			l.watches = append(l.watches, shardWatch{WatchedIn: watched, shard: calls[i].Served.Shard})
		}
		then()
	})
}

// unwatchedShards returns the [txn.ShardKey] of each shard that has no watch yet, and that a listing asks. A count or
// list goes on to all its shards, so those are included. A scan may end at any.
func (l *Lane) unwatchedShards(requests []command.Operation) (keys [][]byte) {
	topology, seen := l.host.Topology(), make(map[katakv.ShardID]bool)
	for i := range requests {
		op := &requests[i]
		if !keyspace.ReadsRange(op) || !l.watchesListings() {
			continue
		}
		slots := keyspace.SurelyRead(op)
		for next := int(slots.First); next <= int(slots.Last); {
			shard, _ := topology.ShardAt(katakv.Slot(next))
			next = int(shard.Slots.Last) + 1
			if !seen[shard.ID] && l.watchOf(shard.ID) == nil {
				keys = append(keys, []byte(txn.ShardKey(*shard.Slots)))
			}
			seen[shard.ID] = true
		}
	}
	return keys
}

// recordListings records which shards have answered the listings among calls. It returns false if one of them has no
// watch, because it has just been split off.
func (l *Lane) recordListings(calls []router.Call) (watched bool) {
	for i := range calls {
		call := &calls[i]
		if !keyspace.ReadsRange(&call.Operation) || call.Reply.Err != nil || !l.watchesListings() {
			continue
		}
		w := l.watchOf(call.Served.Shard)
		if w == nil {
			return false
		}
		w.listed = true
		m, key := l.members[min(l.progress.finished, len(l.members)-1)], keyOf(&w.WatchedIn)
		if !slices.Contains(m.listed, key) {
			m.listed = append(m.listed, key)
		}
	}
	return true
}

// listedWatches returns the watches that the attempt must validate.
func (l *Lane) listedWatches() (watched []txn.WatchedIn) {
	for _, w := range l.watches {
		if w.listed {
			watched = append(watched, w.WatchedIn)
		}
	}
	return watched
}

// contendedListing returns the shard keys that a member reserves because of its listings. Reservations do not
// help against expiry, so it reserves none while that explains its first conflicts.
func (m *member) contendedListing() []kv.UsedKey {
	if m.onlyLists || m.conflicts <= min(m.expiries, expiriesBeforeSchedule) {
		return nil
	}
	return m.listed
}

// takeSnapshot gives the attempt a snapshot if its member has only listed keys in the last one. Without a snapshot, the
// member reserves the shards.
func (l *Lane) takeSnapshot() {
	m, take := l.members[0], l.executor.cfg.Snapshot
	if m.onlyLists && take != nil {
		l.snapshot = take(m.Commands[0].DB)
	}
	m.onlyLists = l.snapshot != nil
}

// readingSnapshot makes the listings among requests read the attempt's snapshot, if it has one.
func (l *Lane) readingSnapshot(requests []command.Operation) []command.Operation {
	for i := range requests {
		if l.snapshot != nil && keyspace.ReadsRange(&requests[i]) {
			requests[i] = l.snapshot.Reading(requests[i])
		}
	}
	return requests
}

func lostSnapshot(call router.Call) bool { return internode.IsPinLost(call.Reply.Err) }

// sealListings adds the watches of listed shards to the outcome of a group, and records who has only listed keys.
// It returns false if the group has used both a snapshot and keys, which are of different moments.
func (l *Lane) sealListings(o *workspace.Outcome) (valid bool) {
	usesKeys, watched := len(o.Watched)+len(o.Writes) > 0, l.listedWatches()
	if l.snapshot != nil && usesKeys {
		l.members[0].onlyLists = false
		return false
	}
	for _, m := range l.members {
		// Only a first attempt decides, so that a script cannot alternate between a snapshot and reservations.
		if m.conflicts == 0 && len(m.listed) > 0 && len(m.result.Keys) == 0 {
			m.onlyLists, m.alone = true, true
		}
	}
	o.Watched = append(o.Watched, watched...)
	return true
}
