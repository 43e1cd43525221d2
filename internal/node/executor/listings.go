package executor

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// KEYS, SCAN, DBSIZE and RANDOMKEY depend on keys that they do not return. So an attempt watches each shard as a whole
// before it lists any keys there, and validates those watches with its other reads. Any write to such a shard is a
// conflict, after which the member reserves the shards that it has listed.

// shardWatch is the watch of all keys of a shard.
type shardWatch struct {
	txn.WatchedIn
	shard katakv.ShardID
	// listed is set once the shard has answered a listing. Only then is the watch validated.
	listed bool
}

// isolatesListings is false in a cluster that accepts no writes: either nothing changes, or it is a standby, which
// runs the whole request between two cuts of its primary.
func (l *Lane) isolatesListings() bool { return !l.host.Topology().Map.Settings.Closed() }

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
		if !keyspace.ReadsRange(op) || !l.isolatesListings() {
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
		if !keyspace.ReadsRange(&call.Operation) || call.Reply.Err != nil || !l.isolatesListings() {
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
	if m.conflicts <= min(m.expiries, expiriesBeforeSchedule) {
		return nil
	}
	return m.listed
}
