package kv

import (
	"bytes"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// After a clock step that shifts expiry times (see [layout.ClockStep]), commands see converted records, while the
// engine still holds the old ones with their old expiry markers. The leader stores the converted record before a
// command writes its key, and goes through all expiry markers for the other records. That takes the place of the expiry
// sweep, which trusts the times in the markers.

// rebaseSteps is how many expiry markers one entry visits. Each costs a read and three writes: some 2 ms in all.
const rebaseSteps = 200

// rebaseProgress says how far a leader has gone through the expiry markers. A new leader starts from the beginning.
type rebaseProgress struct {
	// next is the engine key of the first marker that is left.
	next []byte
	done bool
}

// decodeRecord decodes a stored record as commands must see it.
func (v *view) decodeRecord(data []byte) (layout.Record, error) {
	r, err := layout.DecodeRecord(data)
	v.meta.Step.Rebase(&r)
	return r, err
}

// Rebased reports whether the proposed entries convert all records for the shard's pending clock step.
func (e *Evaluator) Rebased() bool { return e.rebased.done }

func (e *Evaluator) rebaseDue() bool { return e.shard.meta.Step.Pending && !e.Rebased() }

// rebase continues the background conversion of expiry times after a clock step. It scans a bounded batch of expiry
// markers from the saved position, and adds each key's record with its shifted expiry time to the pending entry. It
// returns the position to resume from. It stops at a key that a transaction has locked, and resumes there later.
func (e *Evaluator) rebase() rebaseProgress {
	t, slots, left := &e.tx, *e.shard.meta.Slots, rebaseSteps
	progress := rebaseProgress{done: true}
	// The markers of the other databases sort before those of database 0, so one resume key serves both spans.
	for _, prefix := range []byte{layout.PrefixExpiry - layout.Capital, layout.PrefixExpiry} {
		span := layout.SlotSpan(prefix, slots)
		if from := e.rebased.next; bytes.Compare(from, span.Start) > 0 {
			span.Start = from
		}
		if !progress.done || bytes.Compare(span.Start, span.End) >= 0 {
			continue
		}
		t.fail(t.view.reader.Scan(span, func(marker, value []byte) bool {
			database, at, key, err := layout.SplitExpiryKey(marker)
			t.fail(err, "convert expiry times")
			locked := len(e.pending.locks) > 0 && e.pending.locks.OfKey(database, key) != nil
			if err != nil || locked || left == 0 || e.pending.bytes > maxSweptBytes {
				progress = rebaseProgress{next: bytes.Clone(marker)}
				return false
			}
			left--
			key = bytes.Clone(key)
			if e.rebaseKey(database, key); layout.IsFieldsMarker(value) {
				e.dropObsoleteMarker(database, key, at)
			}
			return true
		}), "convert expiry times")
	}
	return progress
}

// rebaseKey rewrites a key's record with its expiry times shifted by the pending clock step, and moves its expiry
// markers to the new times. Commands see no change, because reads shift the times already. It does nothing if the
// pending entry has written the key, or the record needs no shift.
func (e *Evaluator) rebaseKey(database uint8, key []byte) {
	if e.pending.hasRecord(database, key) {
		return
	}
	data, present := e.tx.view.readBeforePending(layout.AppendRecordKey(nil, database, key), engine.Reader.Get)
	if !present {
		return
	}
	stored, err := layout.DecodeRecord(data)
	converted := stored
	if err != nil || !e.shard.meta.Step.Rebase(&converted) { // commands report damaged records
		return
	}
	e.records.deleteExpiryMarker(database, key, stored.ExpireAt)
	e.records.deleteFieldsMarker(database, key, &stored)
	e.records.put(database, key, converted)
	e.pending.level = max(e.pending.level, byte(feature.ClockSteps))
}

// dropObsoleteMarker deletes a marker for the fields of a hash if nothing expires at its time. Commands leave such
// markers to the expiry sweep, which after a step back might not reach them for years.
func (e *Evaluator) dropObsoleteMarker(database uint8, key []byte, at int64) {
	t := &e.tx
	t.database, t.last = database, found{key: key}
	t.readRecord(slot.In(database, key), key)
	if r := &t.last.record; r.ExpireAt != at && layout.NextFieldExpiry(r) != at {
		e.records.deleteExpiryMarker(database, key, at)
	}
	t.begin()
}

// IsFollowing reports whether the shard applies the changes of a primary cluster, whose clock its expiry times are in.
func (e *Evaluator) IsFollowing() bool { return e.tx.view.standby(e.shard.shard).following }

// applyClockStep applies an entry with [layout.EntryClockStep], which follows a correction of the wall clock. It stores
// the step and sets the shard's time to that of the entry, if it has one. This is the only way in which that time can
// go back. The cached key counts depend on expiry times, and are dropped.
func (m *ShardState) applyClockStep(e *layout.Entry) (err error) {
	if m.meta.Step, err = layout.DecodeClockStep(e.Data); err != nil || e.Stamp.Time == 0 {
		return err
	}
	if e.Stamp.Time < m.meta.Time && m.meta.Step.Shift == 0 {
		m.dirtyKeys.Interrupt() // a standby shows keys again that its search indexes have dropped as expired
	}
	m.meta.Time, m.keyCounts = e.Stamp.Time, nil
	return nil
}
