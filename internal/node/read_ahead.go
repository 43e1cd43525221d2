package node

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/kv"
)

// readAhead brings the records that a batch will read on this node from the disk into memory, many at a time. Commands
// are executed one after the other, so each would otherwise wait for the disk, and a write would hold up its core.
func (n *Node) readAhead(m *backend, batch *router.Batch) {
	if m.engine.WaitsForDisk() && !m.readLeases.closed.Load() {
		m.engine.ReadAhead(recordsRead(batch, n.Topology()))
	}
}

// With fewer keys than leastPrefetched there is little to overlap. With more than mostPrefetched, the first records
// could leave the CPU cache before they are read.
const leastPrefetched, mostPrefetched = 3, 256

// prefetch loads the in-memory records that a batch of reads needs into the CPU cache, all at once, so that their cache
// misses overlap. It skips batches with too few keys to gain, or so many that the records would be evicted again.
func (w *waiter) prefetch(m *backend, calls []router.Call) {
	keys := 0
	for i := range calls {
		keys += calls[i].Operation.NumKeys()
	}
	if keys < leastPrefetched || keys > mostPrefetched {
		return
	}
	w.keys = w.keys[:0]
	for i := range calls {
		w.keys = kv.AppendRecordsRead(w.keys, &calls[i].Operation, func(katakv.Slot) bool { return true })
	}
	m.engine.Prefetch(w.keys)
}

// recordsRead returns the engine keys that [Node.readAhead] should load from the disk for a batch. It includes only
// keys that this node will read itself: those of shards that it leads, and of its other replicas if the consistency
// level lets any replica answer.
func recordsRead(batch *router.Batch, t *router.Topology) (keys [][]byte) {
	if t.Map == nil || batch.Meta || isOneRead(batch) {
		return nil
	}
	for i := range batch.Calls {
		op := &batch.Calls[i].Operation
		anyReplica := !op.Writes() && batch.Read.Anywhere()
		keys = kv.AppendRecordsRead(keys, op, func(slot katakv.Slot) bool {
			shard, leader := t.ShardAt(slot)
			_, hasReplica := shard.ReplicaOn(t.Self)
			return leader == t.Self || anyReplica && hasReplica
		})
	}
	return keys
}

// isOneRead reports whether a batch is a strong read of one key, which its own goroutine answers anyway.
func isOneRead(batch *router.Batch) bool {
	if len(batch.Calls) != 1 || batch.Read != (katakv.Consistency{}) {
		return false
	}
	op := &batch.Calls[0].Operation
	return !op.Writes() && op.NumKeys() == 1
}
