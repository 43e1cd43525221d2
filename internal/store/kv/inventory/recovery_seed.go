package inventory

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// RecoverySeed describes the replica from which a shard that has lost its majority is recovered. At first it is the
// shard's only member.
type RecoverySeed struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	Slots   *slot.Range // nil for the meta shard
	// Index and Term are where the shard's new log begins. If the replica's state has a later term, that one is used.
	Index katakv.Index
	Term  katakv.Term
	// Configured is the epoch of the map that names the replica.
	Configured katakv.Epoch
}

// Reseed adds to b the change that turns an older replica into the seed. meta is the older replica's Meta, or the zero
// value if there is none. If that replica has more slots than the seed, r is read to count the remembered requests and
// the transactions that stay. The history of changes ends: the seed may lack its last entries. It is switched on again
// as in a new shard.
func Reseed(r engine.Reader, b engine.Batch, seed *RecoverySeed, meta layout.Meta) error {
	if seed.Slots != nil && meta.Slots != nil && *seed.Slots != *meta.Slots {
		var err error
		if meta.Remembered, err = layout.RememberedIn(r, *seed.Slots); err != nil {
			return err
		}
		if meta.Transactions, err = keepTransactionsIn(r, b, *seed.Slots); err != nil {
			return err
		}
	}
	meta.Replica, meta.Slots, meta.Configured = seed.Replica, seed.Slots, seed.Configured
	meta.Applied, meta.AppliedTerm = seed.Index, max(seed.Term, meta.AppliedTerm)
	b.DeleteRange(layout.HistorySpan(seed.Shard))
	b.Delete(layout.MetaKey(seed.Shard, layout.SubTimelines))
	meta.History = layout.History{}
	meta.ConfState = &raftpb.ConfState{Voters: []uint64{uint64(seed.Replica)}}
	layout.WriteMeta(b, seed.Shard, &meta)
	return nil
}

// keepTransactionsIn returns how many parts and decisions stay in a seed that has fewer slots than its replica. The
// replica has missed a split, and so the end of the parts that lock keys beyond it. No shard could apply those: they
// are deleted, and lost like other entries that the replica has missed.
func keepTransactionsIn(r engine.Reader, b engine.Batch, slots slot.Range) (int64, error) {
	n, err := locks.TransactionsIn(r, slots)
	if err != nil {
		return 0, err
	}
	held, err := locks.Read(r, slots)
	for _, l := range held {
		if l.Slots.Last > slots.Last {
			b.Delete(locks.TransactionKey(locks.SubPart, l.Home, l.Holder))
			n--
		}
	}
	return n, err
}
