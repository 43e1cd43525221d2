package replica

import (
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// replayBatchBytes bounds the entries that [Replay.Run] applies in one batch of the engine.
const replayBatchBytes = 256 << 10

// Replay applies entries from the log to the engine before the replicas start. A replica holds its unapplied entries in
// memory, and after a crash those may be most of the log. The result is as if the engine had been flushed later.
type Replay struct {
	Engine engine.Engine
	// Observer follows the changes of keys; nil: there is none.
	Observer dirtykeys.Observer
	// KeptBytes is the memory for committed entries that are left to the replicas. A leader can still send those to a
	// follower that lacks them, which would otherwise need a snapshot.
	KeptBytes int
}

// replayed is a replica whose entries are applied by a [Replay].
type replayed struct {
	state *kv.ShardState
	// continues is set once the log is known to continue the state. See [raftNode.restoreLog] for why it may not.
	continues bool
}

// Run is a [raftlog.Options.Replay]. It returns the applied indexes of all replicas in the engine, which are durable.
func (p Replay) Run(log *raftlog.Contents) (map[raftlog.ReplicaKey]katakv.Index, error) {
	applied, err := p.appliedIndexes()
	if err != nil {
		return nil, err
	}
	stored := log.Replicas()
	spans, replicas := make(map[raftlog.ReplicaKey]raftlog.Span), make(map[raftlog.ReplicaKey]*replayed)
	for _, r := range stored {
		from, hasState := applied[r.Key], applied[r.Key] > 0
		last := min(r.Commit, log.TailStart(r.Key, p.KeptBytes/len(stored))-1)
		hasGap := r.Entries.First > from+1 // [New] reports it
		if !hasState || hasGap || last <= from {
			continue
		}
		state, err := kv.Open(p.Engine, r.Key.Shard)
		if err != nil {
			return nil, fmt.Errorf("open %v: %w", r.Key.Shard, err)
		}
		position := raftlog.SnapshotMark{Index: from, Term: state.Meta().AppliedTerm}
		replicas[r.Key] = &replayed{state: state, continues: r.Snapshot == position}
		spans[r.Key] = raftlog.Span{First: from, Last: last}
	}
	if len(spans) == 0 {
		return applied, nil
	}
	err = p.apply(log, spans, replicas)
	if err != nil {
		return nil, err
	}
	return p.appliedIndexes() // splits may have added replicas
}

func (p Replay) appliedIndexes() (map[raftlog.ReplicaKey]katakv.Index, error) {
	metas, err := inventory.ListMetas(p.Engine)
	applied := make(map[raftlog.ReplicaKey]katakv.Index, len(metas))
	for i := range metas {
		applied[raftlog.ReplicaKey{Shard: metas[i].Shard, Replica: metas[i].Replica}] = metas[i].Applied
	}
	return applied, err
}

// apply applies the entries in spans, and flushes the engine: a replica that a split has made starts only once it is
// durable.
func (p Replay) apply(
	log *raftlog.Contents, spans map[raftlog.ReplicaKey]raftlog.Span, replicas map[raftlog.ReplicaKey]*replayed,
) error {
	w, batchBytes := kv.NewWriter(p.Engine), 0
	w.Observe(p.Observer)
	err := log.Scan(spans, func(key raftlog.ReplicaKey, e *raftpb.Entry) error {
		err := replicas[key].apply(e, w)
		if err != nil {
			return fmt.Errorf("%v: apply entry %d of term %d: %w", key.Shard, e.GetIndex(), e.GetTerm(), err)
		}
		batchBytes += len(e.GetData()) + entryOverheadBytes
		if batchBytes < replayBatchBytes {
			return nil
		}
		batchBytes = 0
		return w.Commit()
	})
	if err == nil {
		err = w.Commit()
	}
	if err != nil {
		return err
	}
	return p.Engine.Flush()
}

// apply applies the next committed entry. The first one may be the last that the state has already.
func (r *replayed) apply(e *raftpb.Entry, w *kv.Writer) error {
	meta, index, term := r.state.Meta(), katakv.Index(e.GetIndex()), katakv.Term(e.GetTerm())
	switch {
	case index == meta.Applied:
		r.continues = term == meta.AppliedTerm
		return nil
	case !r.continues:
		return nil
	case e.GetType() != raftpb.EntryNormal:
		return applyConfEntry(r.state, e, w, r.changedConf)
	}
	_, err := w.Apply(r.state, index, term, e.GetData())
	return err
}

// changedConf returns the configuration after a change. A temporary instance of Raft computes it.
func (r *replayed) changedConf(change *raftpb.ConfChangeV2) *raftpb.ConfState {
	meta := r.state.Meta()
	node, err := raft.NewRawNode(&raft.Config{
		ID: uint64(meta.Replica), ElectionTick: 2, HeartbeatTick: 1, MaxInflightMsgs: 1, Logger: &raftLogger{},
		Storage: &window{initialHard: &raftpb.HardState{}, initialConf: meta.ConfState},
	})
	invariant.Check(err == nil, "create a temporary Raft node: %v", err)
	return node.ApplyConfChange(change)
}
