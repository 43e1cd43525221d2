package inventory

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Every replica of a new cluster's shards starts as if it had installed a snapshot at this position. A replica without
// data is at position 0, so it can never be taken for one that is up to date.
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

// CheckReplicas returns an error if the engine lacks a voter that the map places on this node: its vote and data are
// lost, and a new replica under the old id would break the guarantees of quorums. A learner may be missing or empty,
// since it is promoted only after it got a snapshot. A replica of a shard that was split from another one may be
// missing, too: perhaps the parent's replica here has not applied the split yet. The core distinguishes that from a
// loss.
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
// a crash takes back has not acknowledged anything, and its votes are in its log. slots is nil for the meta shard.
func MakeEmpty(e engine.Engine, shard katakv.ShardID, replica katakv.ReplicaID, slots *slot.Range) error {
	b := e.NewBatch()
	if slots != nil {
		layout.DeleteSlots(b, *slots)
	}
	layout.WriteMeta(b, shard, &layout.Meta{Replica: replica, ConfState: &raftpb.ConfState{}, Slots: slots})
	if err := e.Commit(b); err != nil {
		return fmt.Errorf("make an empty replica %v of %v: %w", replica, shard, err)
	}
	return nil
}
