package kv

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// Replay rebuilds the state that shards had at an index of their logs, in an engine that nothing else uses: it installs
// copies, which are snapshot streams, and applies the changes after them as replicas do.
//
//	err := r.Install(shard, slots, stream)            // a copy
//	child, err := r.Apply(shard, index, payload)      // for every change after it
//	err = r.Advance(shard, index)                     // there are no others up to this index
//	err = r.FinishTransactions()                      // at the very end: then the engine holds everything
//
// After an error the engine must not be used any more.
type Replay struct {
	engine engine.Engine
	writer *Writer
	shards map[katakv.ShardID]*ShardState
}

// NewReplay returns a replay into e, which must be empty.
func NewReplay(e engine.Engine) *Replay {
	return &Replay{engine: e, writer: NewWriter(e), shards: make(map[katakv.ShardID]*ShardState)}
}

// Install loads a snapshot of a shard with these slots into the replay's engine, as the base for the changes that
// follow. stream calls add with the chunks of the snapshot in order; they are not kept. No other shard of the replay
// may hold any of the slots.
func (r *Replay) Install(shard katakv.ShardID, slots slot.Range, stream func(add func([]byte) error) error) error {
	if err := r.Commit(); err != nil {
		return err
	}
	if err := inventory.CheckFree(r.engine, shard, &slots); err != nil {
		return err
	}
	// The replica id, 1, is arbitrary: this replica never joins a Raft group.
	in, err := snapshot.NewInstaller(r.engine, shard, 1, &slots)
	if err != nil {
		return err
	}
	defer in.Abort()
	if err := stream(in.Add); err != nil {
		return err
	}
	if _, err := in.Commit(); err != nil {
		return err
	}
	return r.open(shard)
}

// open loads the state of a shard that a snapshot or a split has created in the replay's engine, so that archived
// entries can be applied to it.
func (r *Replay) open(shard katakv.ShardID) error {
	m, err := Open(r.engine, shard)
	if err != nil {
		return err
	}
	r.shards[shard] = m
	return nil
}

// Meta returns the Meta of a shard, or nil if the replay does not hold it. Callers must not change it.
func (r *Replay) Meta(shard katakv.ShardID) *layout.Meta {
	if m := r.shards[shard]; m != nil {
		return &m.meta
	}
	return nil
}

// Apply applies the archived Raft entry at index to a shard that is being restored. Entries must come in order; one
// that the shard has already is skipped. If the entry is a split, child is the new shard, and otherwise zero. The
// engine batch is committed only when it is large, or after a split, whose new shard is opened from the engine.
func (r *Replay) Apply(shard katakv.ShardID, index katakv.Index, payload []byte) (child katakv.ShardID, err error) {
	m := r.shards[shard]
	if m == nil {
		return 0, fmt.Errorf("apply a change of %v: no snapshot of it is installed", shard)
	}
	if index <= m.meta.Applied {
		return 0, nil
	}
	if layout.IsSplit(payload) {
		s, err := layout.SplitOf(payload)
		if err != nil {
			return 0, fmt.Errorf("apply entry %d of %v: %w", index, shard, err)
		}
		// Act as a replica that has a child: on a node without one, the split would delete the child's keys.
		m.meta.Replica = s.Replicas[0].Parent
	}
	m.meta.Applied = index - 1 // a history leaves out entries without effects
	effective, err := r.writer.Apply(m, index, m.meta.AppliedTerm, payload)
	switch {
	case err != nil:
		return 0, err
	case !effective:
		return 0, fmt.Errorf("entry %d of %v was made for other slots than %v: changes before it are missing", index,
			shard, m.meta.Slots)
	case !layout.IsSplit(payload):
		return 0, nil
	}
	if err := r.writer.Commit(); err != nil {
		return 0, err
	}
	r.writer.MapChanged() // discards the new cluster map, which a replay does not need
	for _, child = range r.writer.Splits() {
		if err := r.open(child); err != nil {
			return 0, err
		}
	}
	return child, nil
}

// Advance moves a shard's applied index forward to index, when its log has no more changes up to there. It applies an
// empty entry, so that the writer stores the new index.
func (r *Replay) Advance(shard katakv.ShardID, index katakv.Index) error {
	m := r.shards[shard]
	if m == nil {
		return fmt.Errorf("no snapshot of %v is installed", shard)
	}
	if index <= m.meta.Applied {
		return nil
	}
	m.meta.Applied = index - 1
	_, err := r.writer.Apply(m, index, m.meta.AppliedTerm, nil)
	return err
}

// Drop deletes a shard with all its keys.
func (r *Replay) Drop(shard katakv.ShardID) error {
	m := r.shards[shard]
	if m == nil {
		return nil
	}
	if err := r.Commit(); err != nil {
		return err
	}
	delete(r.shards, shard)
	return Destroy(r.engine, m)
}

// Commit makes everything that was applied visible in the engine, for a look at it before the end.
func (r *Replay) Commit() error { return r.writer.Commit() }

// FinishTransactions resolves the cross-shard transactions that were in progress at the restore point. It applies those
// whose participants are all prepared, since their clients may have had a reply, and drops the others. Call it when all
// shards are at the restore point: no later change can be applied after it.
func (r *Replay) FinishTransactions() error {
	if err := r.Commit(); err != nil {
		return err
	}
	underWay := make(map[txn.ID]Transaction)
	for _, shard := range slices.Sorted(maps.Keys(r.shards)) {
		for _, t := range r.shards[shard].Transactions() {
			t.Slots = append(t.Slots, underWay[t.ID].Slots...)
			underWay[t.ID] = t
		}
	}
	byID := func(a, b txn.ID) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Number, b.Number))
	}
	for _, id := range slices.SortedFunc(maps.Keys(underWay), byID) {
		if err := r.finish(underWay[id]); err != nil {
			return fmt.Errorf("finish transaction %v: %w", id, err)
		}
	}
	return nil
}

// finish resolves one cross-shard transaction in a restore, in place of its coordinator. The transaction commits if its
// primary participant has committed, or if all participants are prepared. Otherwise it aborts. The other participants
// then apply or drop their commands. t.Slots are the slots that have a participant, or its applied record.
func (r *Replay) finish(t Transaction) error {
	state, err := r.step(t.ID, t.Primary, txn.StepAsk)
	if err != nil {
		return err
	}
	step := txn.StepDrop
	missing := func(s katakv.Slot) bool { return !slices.Contains(t.Slots, s) }
	switch {
	case state.Outcome == txn.Committed:
		step = txn.StepApply
	case state.Outcome == txn.Logged && !slices.ContainsFunc(state.Slots, missing):
		step = txn.StepApply
		_, err = r.step(t.ID, t.Primary, txn.StepCommit)
	case state.Outcome == txn.Logged:
		_, err = r.step(t.ID, t.Primary, txn.StepAbort)
	}
	for _, s := range t.Slots {
		if err == nil && s != t.Primary {
			_, err = r.step(t.ID, s, step)
		}
	}
	return err
}

// step executes one step of the two-phase commit on the restored shard that owns slot s, and returns the transaction's
// state. It does what a leader would, without Raft: it evaluates the step, and applies the resulting entry at once.
func (r *Replay) step(id txn.ID, s katakv.Slot, step txn.Step) (txn.State, error) {
	var m *ShardState
	for _, shard := range r.shards {
		if shard.meta.Slots.Contains(s) {
			m = shard
		}
	}
	if m == nil {
		return txn.State{}, fmt.Errorf("no shard has slot %d", s)
	}
	e := NewEvaluator(r.engine, m)
	e.Begin(m.meta.Applied+1, layout.Stamp{})
	result, err := e.Execute([]command.Operation{txn.StepOf(id, s, step)}, Options{})
	replies := result.Replies
	if err != nil {
		return txn.State{}, err
	}
	entry, err := e.Entry()
	if err != nil {
		return txn.State{}, err
	}
	if _, err := r.writer.Apply(m, m.meta.Applied+1, m.meta.AppliedTerm, entry); err != nil {
		return txn.State{}, err
	}
	if err := r.Commit(); err != nil {
		return txn.State{}, err
	}
	return txn.DecodeState(&replies[0])
}
