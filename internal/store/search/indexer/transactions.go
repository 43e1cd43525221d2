package indexer

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// transactions bounds the Raft indexes at which a shard has applied cross-shard transactions. A search checks by these
// that it sees no part of one (package gather). A bound that is too high only makes a search ask again.
//
// Invariant: the bounds are indexes of committed entries, and rise before the engine shows a transaction.
type transactions struct {
	// last covers all transactions. byIndex covers those that have written documents, and lacks the search indexes for
	// which only last is known.
	last    katakv.Index
	byIndex map[uint64]katakv.Index
}

// assumeAt records that the entries up to a Raft index may have transactions on any document.
func (t *transactions) assumeAt(at katakv.Index) {
	t.last = max(t.last, at)
	clear(t.byIndex)
}

func (t *transactions) lastOn(id uint64) katakv.Index {
	at, known := t.byIndex[id]
	if !known {
		at = t.last
		t.byIndex[id] = at
	}
	return at
}

// transactionsLocked returns the bounds of a shard. They do not belong to its replica, because a core may report a
// transaction before the indexer has listed that.
func (x *Indexer) transactionsLocked(shard katakv.ShardID) *transactions {
	t := x.transactions[shard]
	if t == nil {
		t = &transactions{byIndex: make(map[uint64]katakv.Index)}
		x.transactions[shard] = t
	}
	return t
}

// Transacting implements [dirtykeys.Observer].
func (x *Indexer) Transacting(report *dirtykeys.Report) {
	x.mu.Lock()
	defer x.mu.Unlock()
	t, at := x.transactionsLocked(report.Shard), report.Meta.Applied
	if report.Everything || report.Filter != x.Filter() { // report.Keys is incomplete
		t.assumeAt(at)
		return
	}
	t.last = max(t.last, at)
	for id := range report.Keys {
		t.byIndex[id] = t.last
	}
}

// LastTransaction returns the Raft index of a committed entry, after which this node's replica of a shard has applied
// no cross-shard transaction to the documents of ix. first is the shard's first slot. Errors are as for [Indexer.Read].
func (x *Indexer) LastTransaction(
	shard katakv.ShardID, ix *schema.Index,
) (last katakv.Index, first katakv.Slot, err error) {
	err = x.listReplicas()
	if err != nil {
		return 0, 0, err
	}
	p := x.partitionOf(shard, ix.ID)
	if p == nil {
		return 0, 0, errUnavailable
	}
	return x.lastTransactionOn(p), p.replica.first, nil
}

func (x *Indexer) lastTransactionOn(p *partition) katakv.Index {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.transactionsLocked(p.replica.shard).lastOn(p.index.ID)
}
