package kv

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// ShardState is the state of one replica besides its keys, which are in the engine: the index of the last applied log
// entry, and the rest of its [layout.Meta]. It is plain data.
type ShardState struct {
	shard katakv.ShardID
	meta  layout.Meta

	// conf caches the encoded form of confOf. It is out of date once meta.ConfState is another pointer than confOf.
	conf   []byte
	confOf *raftpb.ConfState

	// recent holds the locks and the latest deletions.
	recent Recent
	// unfinished is empty in a copy of the state.
	unfinished locks.Unfinished

	// history is the end of the history of changes, which the Writer continues.
	history   history.Log
	dirtyKeys dirtykeys.Log // for search indexes

	// touched is set while the Writer holds uncommitted changes of this replica.
	touched bool

	// random seeds the generators of those who execute commands on this state.
	random random

	// accessStats records the uses of keys, for eviction; nil: they are not recorded.
	accessStats *AccessStats
	// lastUses is a leader's table of the most recently used keys, for OBJECT IDLETIME in databases without a limit.
	// It keeps its minimum size of 32 KiB, because every command writes to it.
	lastUses *lrustats.Table

	// keyCounts caches key counts; nil: no keys were counted. Only a frozen copy has keyCountViews, by database.
	keyCounts     *keyCountIndexes
	keyCountViews map[uint8]*keycounts.View

	// PublishesMisses is set if clients subscribe to events about keys that strong reads do not find.
	PublishesMisses bool
	// Standby is set if the cluster follows a primary cluster.
	Standby bool
	// ShallowResults is set if the cluster is below [feature.DeepScriptResults], for scripts that only read.
	ShallowResults bool
	// Memory limits the commands on this replica.
	Memory CommandMemory
	// Accesses, unless nil, gets the accesses to keys while the replica does not lead.
	Accesses AccessReporter
	// Subscribers has the subscriptions of all nodes, for scripts; nil: there are none.
	Subscribers command.Subscriptions

	// audited is the index of the last applied entry that marks an audit; zero if none was applied since Open.
	audited katakv.Index
}

// Open reads the state of the shard's replica from r. The error wraps engine.ErrNotFound if there is no replica.
func Open(r engine.Reader, shard katakv.ShardID) (*ShardState, error) {
	meta, err := layout.ReadMeta(r, shard)
	if err != nil {
		return nil, err
	}
	seed := seeded(uint64(meta.Replica), uint64(meta.Applied), uint64(meta.Time))
	m := &ShardState{shard: shard, meta: meta, random: seed}
	m.history = history.Log{Shard: shard, Meta: &m.meta}
	m.dirtyKeys.Shard, m.dirtyKeys.Meta = shard, &m.meta
	// Writes and deletions from before this point are unknown. Locks are rebuilt from the stored prepared transactions.
	m.recent = Recent{
		applied: meta.Applied, changed: meta.Applied, forgotten: meta.Applied,
		writes: recentWrites{forgotten: meta.Applied},
	}
	if meta.Transactions > 0 {
		m.recent.locks, m.unfinished, err = locks.Read(r, *meta.Slots)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", shard, err)
		}
	}
	return m, nil
}

// newRandom returns a generator whose numbers differ from those of all others that this replica has made.
func (m *ShardState) newRandom() random { return random(m.random.next()) }

// Shard returns the shard's id.
func (m *ShardState) Shard() katakv.ShardID { return m.shard }

// Meta returns the replica's Meta, including entries that were applied but not committed yet. It belongs to m: callers
// must not change it.
func (m *ShardState) Meta() *layout.Meta { return &m.meta }

// Audited returns the index of the last applied entry that marks an audit, or zero if none was applied since Open.
func (m *ShardState) Audited() katakv.Index { return m.audited }

// Frozen returns a copy of m that does not change when m applies entries, for reads on any goroutine. They must read
// the keys of the same moment: from a snapshot of the engine, or from the engine itself until m applies another entry
// or the replica's state is replaced.
func (m *ShardState) Frozen() *ShardState {
	return &ShardState{
		shard: m.shard, meta: m.meta, recent: m.recent, random: m.newRandom(), accessStats: m.accessStats,
		lastUses: m.lastUses, PublishesMisses: m.PublishesMisses, Memory: m.Memory, Accesses: m.Accesses,
		Subscribers: m.Subscribers, Standby: m.Standby, ShallowResults: m.ShallowResults,
		keyCountViews: m.keyCountViews,
	}
}

// FrozenAt is like Frozen, but in the copy the shard's time is at least the given one: keys that expire until then are
// absent, even if no entry has moved the time that far yet.
func (m *ShardState) FrozenAt(time int64) *ShardState {
	f := m.Frozen()
	f.meta.Time = max(f.meta.Time, time)
	return f
}

// CheckSlots returns an error with CodeNotLeader if any of the operations uses a slot that the shard does not have.
func (m *ShardState) CheckSlots(ops []command.Operation) *katakv.Error {
	for i := range ops {
		if refusal := m.checkSlots(&ops[i]); refusal != nil {
			return refusal
		}
	}
	return nil
}

// checkSlots returns an error with CodeNotLeader if an operation needs a slot that the shard does not own, as after a
// split. An operation that targets a slot, a database or the function library needs only its own slot. Any other needs
// the slots of all its keys.
func (m *ShardState) checkSlots(op *command.Operation) *katakv.Error {
	switch op.Spec.Target {
	case command.TargetSlot, command.TargetDatabase, command.TargetFunctions:
		return m.checkSlot(op.Slot())
	}
	if op.AnySlot { // its other keys are checked when they are used
		return m.checkSlot(op.Slot())
	}
	for i := range op.NumKeys() {
		if refusal := m.checkSlot(op.KeySlot(i)); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (m *ShardState) checkSlot(s katakv.Slot) *katakv.Error {
	if m.meta.Slots != nil && m.meta.Slots.Contains(s) {
		return nil
	}
	return katakv.Errorf(katakv.CodeNotLeader, "slot %d is not in %v: refresh the cluster map and retry", s, m.shard)
}

// Destroy deletes the replica whose state is m, with all its data. The deletion is durable after the engine's next
// flush.
func Destroy(e engine.Engine, m *ShardState) error {
	b := e.NewBatch()
	layout.DeleteShard(b, m.shard, m.meta.Slots)
	if err := e.Commit(b); err != nil {
		return fmt.Errorf("destroy replica %v of %v: %w", m.meta.Replica, m.shard, err)
	}
	return nil
}
