package kv

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// applySplit applies a split, and prepares the records of the new shard if that gets a replica here.
func (w *Writer) applySplit(m *ShardState, index katakv.Index, term katakv.Term, data []byte) error {
	slots := m.meta.Slots
	m.censuses = nil
	if err := w.split(m, index, term, data); err != nil || m.meta.Slots == slots || len(w.openSplits) == 0 {
		return err
	}
	child := w.openSplits[len(w.openSplits)-1]
	return errors.Join(w.history.SplitTimelines(m.shard, child, index), w.splitStandby(m.shard, child))
}

// split applies the split in the entry at index. A split that was applied before changes nothing: a new leader that
// does not know of it proposes it again.
func (w *Writer) split(m *ShardState, index katakv.Index, term katakv.Term, data []byte) error {
	s, err := layout.DecodeSplit(data)
	if err != nil {
		return err
	}
	meta := &m.meta
	if !s.Divides(meta.Slots) {
		return nil
	}
	if err := w.Commit(); err != nil { // rememberedIn reads the engine, which must hold all earlier entries
		return err
	}
	slots := slot.Range{First: s.At, Last: meta.Slots.Last}
	remembered := int64(0)
	if meta.Remembered > 0 {
		if remembered, err = layout.RememberedIn(w.engine, slots); err != nil {
			return err
		}
	}
	transactions := int64(0)
	if meta.Transactions > 0 {
		if transactions, err = locks.TransactionsIn(w.engine, slots); err != nil {
			return err
		}
	}
	if _, err := layout.ReadMeta(w.engine, s.Child); err == nil {
		return fmt.Errorf("%v is here before it was split from %v", s.Child, m.shard)
	} else if !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if m.LocksFrom(s.At) {
		return fmt.Errorf("%v is split at slot %d while a transaction locks keys from there on", m.shard, s.At)
	}
	meta.Remembered -= remembered
	invariant.Check(meta.Remembered >= 0, "%v remembers %d bytes of requests after a split", m.shard, meta.Remembered)
	meta.Transactions -= transactions
	invariant.Check(meta.Transactions >= 0, "%v has %d transactions after a split", m.shard, meta.Transactions)
	meta.Slots = &slot.Range{First: meta.Slots.First, Last: s.At - 1}
	child := s.ChildMeta(meta.Replica)
	if child == nil { // the child has no replica on this node
		layout.DeleteSlots(w.batch, slots)
		return nil
	}
	child.Applied, child.AppliedTerm, child.Slots, child.Level = index, term, &slots, meta.Level
	child.Clock, child.Time, child.Remembered, child.SweepAt = meta.Clock, meta.Time, remembered, meta.SweepAt
	child.Transactions = transactions
	if meta.History.On() {
		child.History = layout.History{From: index + 1, Since: meta.History.Since}
	}
	layout.WriteMeta(w.batch, s.Child, child)
	w.openSplits = append(w.openSplits, s.Child)
	return nil
}

// splitStandby gives a new shard the record of its parent. The split has committed all earlier entries.
func (w *Writer) splitStandby(parent, child katakv.ShardID) error {
	data, err := w.engine.Get(layout.MetaKey(parent, layout.SubStandby))
	if errors.Is(err, engine.ErrNotFound) {
		return nil
	}
	if err == nil {
		w.batch.Set(layout.MetaKey(child, layout.SubStandby), data)
	}
	return err
}
