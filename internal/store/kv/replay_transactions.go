package kv

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// FinishTransactions decides the transactions over several slots that were under way. It applies those of which all
// parts are there, since their clients may have had a reply, and drops the others. Call it when all shards are at the
// wanted moment: no later change can be applied after it.
func (r *Replay) FinishTransactions() error {
	if err := r.Commit(); err != nil {
		return err
	}
	underWay := make(map[txn.ID]Transaction)
	for _, shard := range slices.Sorted(maps.Keys(r.shards)) {
		found, err := r.shards[shard].Transactions(r.engine)
		if err != nil {
			return fmt.Errorf("look for transactions of %v: %w", shard, err)
		}
		for _, t := range found {
			t.Slots = append(t.Slots, underWay[t.ID].Slots...)
			underWay[t.ID] = t
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(underWay), compareTransactions) {
		if err := r.finish(underWay[id]); err != nil {
			return fmt.Errorf("finish transaction %v: %w", id, err)
		}
	}
	return nil
}

func compareTransactions(a, b txn.ID) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Number, b.Number))
}

// finish applies or drops all parts of a transaction. t.Slots are the slots that have one.
func (r *Replay) finish(t Transaction) error {
	state, err := r.step(t.ID, t.Anchor, txn.StepAsk)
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
		_, err = r.step(t.ID, t.Anchor, txn.StepCommit)
	case state.Outcome == txn.Logged:
		_, err = r.step(t.ID, t.Anchor, txn.StepAbort)
	}
	for _, s := range t.Slots {
		if err == nil && s != t.Anchor {
			_, err = r.step(t.ID, s, step)
		}
	}
	return err
}

// step has a slot do a step of a transaction, as its leader would.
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
	replies, err := e.Execute([]command.Operation{txn.StepOf(id, s, step)})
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
