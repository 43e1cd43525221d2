package node

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/readahead"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// readerFor returns what a batch reads under leases. While reads wait for the disk, it first loads the batch's records,
// many at a time. If several commands then need more, a miss sends them to the core, whose warm-up loads that in
// parallel too. So does any miss of a peer's batch, which would hold up the peer's connection.
func (m *backend) readerFor(batch *router.Batch, t *router.Topology, ahead *readahead.Loan) engine.Reader {
	if !m.engine.WaitsForDisk() || m.readLeases.closed.Load() {
		return m.engine
	}
	if batch.FromPeer() {
		return m.engine.Cached()
	}
	ahead.ReadAhead(m.engine, recordsRead(batch, t))
	if len(batch.Calls) > 1 {
		return m.engine.Cached()
	}
	return m.engine
}

// subkeyLoader implements [kv.AheadReader] for a warm-up, or for a read under leases.
type subkeyLoader struct {
	of *backend
	// loan is nil until it is needed, unless it is that of a warm-up.
	loan *readahead.Loan
}

// WaitsForDisk reports whether the engine is in disk mode.
func (l *subkeyLoader) WaitsForDisk() bool { return l.of.engine.WaitsForDisk() }

// ReadAhead loads subkeys in parallel.
func (l *subkeyLoader) ReadAhead(keys [][]byte) {
	if l.loan == nil {
		l.loan = l.of.loader.NewLoan()
	}
	l.loan.ReadAhead(l.of.engine, keys)
}

// repay ends the loan of a read under leases.
func (l *subkeyLoader) repay() {
	if l.loan != nil {
		l.loan.Repay()
	}
	*l = subkeyLoader{}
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
		w.keys = kv.AppendRecordsRead(w.keys, &calls[i].Operation)
	}
	m.engine.Prefetch(w.keys)
}

// recordsRead returns the engine keys of the records that a batch names, if it may be answered under leases and there
// are several. The batch must only have strong reads, of shards that this node leads.
func recordsRead(batch *router.Batch, t *router.Topology) (keys [][]byte) {
	isOneKey := len(batch.Calls) == 1 && batch.Calls[0].Operation.NumKeys() == 1
	if t.Map == nil || batch.Meta || batch.Read != (katakv.Consistency{}) || isOneKey {
		return nil
	}
	for i := range batch.Calls {
		op := &batch.Calls[i].Operation
		if op.Writes() || !leadsKeysOf(op, t) {
			return nil
		}
		keys = kv.AppendRecordsRead(keys, op)
	}
	return keys
}

func leadsKeysOf(op *command.Operation, t *router.Topology) bool {
	for i := range op.NumKeys() {
		_, leader := t.ShardAt(op.KeySlot(i))
		if leader != t.Self {
			return false
		}
	}
	return true
}
