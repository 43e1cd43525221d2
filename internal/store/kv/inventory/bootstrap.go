package inventory

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// Every replica of a new cluster's shards starts as if it had installed a snapshot at this position. A replica without
// data is at position 0, so it can never be mistaken for one that is up to date.
const (
	initialIndex katakv.Index = 10
	initialTerm  katakv.Term  = 1
)

// WriteInitialState creates the replicas with which a node of a new cluster starts: one for each voter that the map
// places on the node. They are durable on return. Do not use it for a node that joins later: that one has only
// learners, which start empty and get a snapshot. After an error the engine must not be used any more.
func WriteInitialState(e engine.Engine, self katakv.NodeID, m *placement.Map) error {
	b := e.NewBatch()
	for i := range m.Shards {
		s := &m.Shards[i]
		r, ok := s.ReplicaOn(self)
		if !ok || r.Learner {
			continue
		}
		layout.WriteMeta(b, s.ID, &layout.Meta{
			Replica: r.ID, Applied: initialIndex, AppliedTerm: initialTerm,
			ConfState: initialConf(s), Slots: s.Slots, Configured: s.Configured,
		})
		if s.ID == katakv.MetaShard {
			layout.WriteMap(b, m.Encode())
		}
	}
	if err := e.Commit(b); err != nil {
		return fmt.Errorf("write the initial state: %w", err)
	}
	if err := e.Flush(); err != nil {
		return fmt.Errorf("flush the initial state: %w", err)
	}
	return nil
}

// initialConf returns the first Raft configuration of a new cluster's shard: the voters and learners in the cluster
// map.
func initialConf(s *placement.Shard) *raftpb.ConfState {
	conf := &raftpb.ConfState{}
	for _, r := range s.Replicas {
		if r.Learner {
			conf.Learners = append(conf.Learners, uint64(r.ID))
		} else {
			conf.Voters = append(conf.Voters, uint64(r.ID))
		}
	}
	return conf
}

// CheckReplicas detects lost data when a node starts. It returns an error if the engine lacks a voter that the cluster
// map places on this node. That voter's vote and data are lost, and a new replica under the old id would break the
// guarantees of quorums. A learner may be missing or empty, since it is promoted only after it got a snapshot. A
// replica of a shard that was split from another one may be missing too, because the parent's replica here may not have
// applied the split yet. The core distinguishes that case from a loss.
func CheckReplicas(m *placement.Map, self katakv.NodeID, metas []ShardMeta) error {
	have := make(map[katakv.ReplicaID]bool, len(metas))
	for i := range metas {
		have[metas[i].Replica] = !metas[i].Empty()
	}
	for i := range m.Shards {
		if r, ok := m.Shards[i].ReplicaOn(self); ok && r.Votes() && !have[r.ID] && m.Shards[i].Parent == 0 {
			return fmt.Errorf("the state engine does not hold replica %v of %v: the data directory is damaged; %s",
				r.ID, m.Shards[i].ID, katakv.RejoinAdvice)
		}
	}
	return nil
}

// MakeEmpty creates a replica without state, which waits for its first snapshot. It need not be durable: a replica that
// is lost in a crash has not acknowledged anything, and its votes are in its log. slots is nil for the meta shard.
func MakeEmpty(e engine.Engine, shard katakv.ShardID, replica katakv.ReplicaID, slots *slot.Range) error {
	b := e.NewBatch()
	// The engine may still have orphaned data in these slots, see DeleteStrays.
	if slots != nil {
		layout.DeleteSlots(b, *slots)
	}
	layout.WriteMeta(b, shard, &layout.Meta{Replica: replica, ConfState: &raftpb.ConfState{}, Slots: slots})
	if err := e.Commit(b); err != nil {
		return fmt.Errorf("make an empty replica %v of %v: %w", replica, shard, err)
	}
	return nil
}

// RecoverySeed describes the replica from which a shard that has lost its majority is recovered. It starts as the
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

// Reseed is a step of the recovery from quorum loss. It adds to b the writes that turn a surviving replica into the
// seed: the only voter of the shard's new Raft group. meta is the surviving replica's Meta, or the zero value if there
// is none. If that replica has missed a split, and so has more slots than the seed, r is read to recount the remembered
// requests and the transactions that stay. The history of changes is deleted, because the seed may lack its last
// entries. It is later enabled again, as in a new shard.
func Reseed(r engine.Reader, b engine.Batch, seed *RecoverySeed, meta layout.Meta) error {
	if seed.Slots != nil && meta.Slots != nil && *seed.Slots != *meta.Slots {
		var err error
		if meta.Remembered, err = layout.RememberedIn(r, *seed.Slots); err != nil {
			return err
		}
		// Request-id sequences are stored in a shard's first slot. Without a copy, retries would be executed again.
		if first := seed.Slots.First; first != meta.Slots.First { // the seed is the new shard of a missed split
			sequences, err := layout.CopySequences(r, b, meta.Slots.First, first)
			if err != nil {
				return err
			}
			meta.Remembered += sequences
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

// keepTransactionsIn returns how many prepared participants and commit decisions stay in a recovered replica that keeps
// only some of its slots, because it has missed a split. It has then also missed the completion of the participants
// that lock keys beyond those slots. No shard could apply such a participant, so its deletion is added to b. Its writes
// are lost, like the other entries that the replica has missed.
func keepTransactionsIn(r engine.Reader, b engine.Batch, slots slot.Range) (int64, error) {
	n, err := locks.TransactionsIn(r, slots)
	if err != nil {
		return 0, err
	}
	held, _, err := locks.Read(r, slots)
	for _, l := range held {
		if l.Slots.Last > slots.Last {
			b.Delete(locks.TransactionKey(locks.SubPrepared, l.Home, l.Holder))
			n--
		}
	}
	return n, err
}
