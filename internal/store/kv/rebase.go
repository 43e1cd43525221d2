package kv

import (
	"bytes"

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

// rebaser goes through the expiry markers. A new leader starts from the beginning.
type rebaser struct {
	// proposed is the progress after the proposed entries, and pending that after the pending one.
	proposed, pending rebaseProgress
}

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
func (e *Evaluator) Rebased() bool { return e.rebaser.proposed.done }

func (r *rebaser) due(step *layout.ClockStep) bool { return step.Pending && !r.proposed.done }

func (r *rebaser) discard() { r.pending = r.proposed }

func (r *rebaser) settle() { r.proposed = r.pending }

// addToEntry converts the keys of the next expiry markers in the pending entry. It stops at a key that a transaction
// has locked, and resumes there later.
func (r *rebaser) addToEntry(t *tx) {
	d, left := t.read.view.pending, rebaseSteps
	convert := func(marker, value []byte) bool {
		database, at, key, err := layout.SplitExpiryKey(marker)
		t.fail(err, "convert expiry times")
		locked := len(d.locks) > 0 && d.locks.OfKey(database, key) != nil
		isFull := left == 0 || d.bytes > maxSweptBytes
		if err != nil || locked || isFull {
			r.pending = rebaseProgress{next: bytes.Clone(marker)}
			return false
		}
		left--
		key = bytes.Clone(key)
		t.eval.records.rebase(database, key)
		if layout.IsFieldsMarker(value) {
			expiringTx{t}.dropObsoleteMarker(database, key, at)
		}
		return true
	}
	t.begin()
	r.pending = rebaseProgress{done: true}
	// The markers of the other databases sort before those of database 0, so one resume key serves both spans.
	for _, prefix := range []byte{layout.PrefixExpiry - layout.Capital, layout.PrefixExpiry} {
		span := layout.SlotSpan(prefix, *t.shard.meta.Slots)
		if bytes.Compare(r.proposed.next, span.Start) > 0 {
			span.Start = r.proposed.next
		}
		if r.pending.done && bytes.Compare(span.Start, span.End) < 0 {
			err := t.read.view.reader.Scan(span, convert)
			t.fail(err, "convert expiry times")
		}
	}
}

// rebase rewrites a key's record with its expiry times shifted by the pending clock step, and moves its expiry markers
// to the new times. Commands see no change, because reads shift the times already. It does nothing if the pending entry
// has written the key, or the record needs no shift.
func (w *recordWriter) rebase(database uint8, key []byte) {
	if w.pending.hasRecord(database, key) {
		return
	}
	data, present := w.readBeforePending(layout.AppendRecordKey(nil, database, key), engine.Reader.Get)
	if !present {
		return
	}
	stored, err := layout.DecodeRecord(data)
	if err != nil {
		return // commands report damaged records
	}
	converted := stored
	shifted := w.meta.Step.Rebase(&converted)
	if !shifted {
		return
	}
	w.deleteExpiryMarker(database, key, stored.ExpireAt)
	w.deleteFieldsMarker(database, key, &stored)
	w.put(database, key, converted)
	w.pending.raiseLevel(layout.LevelClockSteps)
}

// dropObsoleteMarker deletes a marker for the fields of a hash if nothing expires at its time. Commands leave such
// markers to the expiry sweep, which after a step back might not reach them for years.
func (et expiringTx) dropObsoleteMarker(database uint8, key []byte, at int64) {
	t := et.tx
	t.database, t.read.last = database, found{key: key}
	t.read.readRecord(slot.In(database, key), key)
	r := &t.read.last.record
	if r.ExpireAt != at && layout.NextFieldExpiry(r) != at {
		t.eval.records.deleteExpiryMarker(database, key, at)
	}
	t.begin()
}

// IsFollowing reports whether the shard applies the changes of a primary cluster, whose clock its expiry times are in.
func (e *Evaluator) IsFollowing() bool { return e.tx.read.view.standby(e.shard.shard).following }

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
