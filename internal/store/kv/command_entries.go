package kv

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// applyCommands applies a Raft entry that an older release has written. Such an entry holds commands, which every
// replica executes, instead of their effects.
func (w *Writer) applyCommands(m *ShardState, index katakv.Index, term katakv.Term, data []byte) error {
	// The commands read the engine, so it must hold all earlier entries.
	if err := w.Commit(); err != nil {
		return err
	}
	meta := &m.meta
	// The commands write straight to the batch, so everything that is derived from effects misses their changes.
	m.recent.forgotten, m.recent.changed, m.keyCounts = index, index, nil
	m.dirtyKeys.Interrupt()
	s := commandlog.Shard{
		Slots: meta.Slots, Clock: meta.Clock,
		Remembered: meta.Remembered, SweepAt: meta.SweepAt, SweepSlot: meta.SweepSlot,
	}
	orders, err := commandlog.Apply(w.engine, w.batch, &s, index, data)
	if err != nil {
		return err
	}
	meta.Clock, meta.Remembered, meta.SweepAt, meta.SweepSlot = s.Clock, s.Remembered, s.SweepAt, s.SweepSlot
	if orders.Audit {
		m.audited = index
	}
	if m.shard == katakv.MetaShard {
		if err := w.changeMap(orders.MapChanges); err != nil {
			return err
		}
	}
	if orders.Split != nil {
		return w.split(m, index, term, orders.Split)
	}
	return nil
}

// changeMap applies changes of the cluster map from a Raft entry of an older release. Each change builds on the map in
// the open batch, or else on the stored one. A change that is invalid for the map is skipped.
func (w *Writer) changeMap(changes [][]byte) error {
	for _, change := range changes {
		if !placement.FitsCommandEntry(change) {
			continue
		}
		encoded := w.openMap
		if encoded == nil {
			var err error
			if encoded, err = layout.ReadMap(w.engine); errors.Is(err, engine.ErrNotFound) {
				return nil
			} else if err != nil {
				return err
			}
		}
		next, _, _, err := changedMap(encoded, change)
		if err != nil {
			return err
		}
		if next != nil {
			w.openMap = next
			layout.WriteMap(w.batch, next)
		}
	}
	return nil
}
