package pebble

import (
	"bytes"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

const (
	// batchSlack is added to the estimated size of a batch, which is a little too small.
	batchSlack = 4 << 10

	// stripePartitions divides the slots into eight stripes. Tables that are written from a memtable end where a stripe
	// ends, so those of different memtables line up, and one compaction takes only a part of level 0.
	stripePartitions = 8

	// leastTableBytes makes a table continue into the next stripe while it is small, since each table is synced.
	leastTableBytes = 1 << 20
)

// write moves the records of one of our sealed (full and immutable) memtables into Pebble. A small memtable becomes a
// batch, which Pebble flushes later with others. One so large that Pebble would flush it at once is written directly
// to table files: that saves a copy and a merge, a third of the work. A memtable with range deletions always becomes
// a batch, because the ranges would have to be cut to fit each file.
func (e *Engine) write(m memtable.Sealed) error {
	// Pebble may flush what it has at any time.
	if err := e.writer.barrier(); err != nil {
		return fmt.Errorf("write to state engine: %w", err)
	}
	if !e.writer.manual && !m.DeletesRanges() && uint64(m.Bytes()) >= e.options.MemTableSize {
		e.writeAsTables(m)
	} else if err := e.writeAsBatch(m); err != nil {
		return fmt.Errorf("write to state engine: %w", err)
	}
	e.spans.Reset() // before the memtable is dropped, which hides what has changed until then
	return nil
}

// copyRecords passes the records of a memtable to w.
func (e *Engine) copyRecords(w memtable.Writer, m memtable.Sealed) {
	lookup := keyLookup{db: e.db}
	defer lookup.close()
	m.CopyTo(largeRecordsWriter{w, &e.writer.large}, lookup.exists)
}

// writeAsBatch copies a sealed memtable into one batch of Pebble, throttled, and applies the batch. The change is
// announced to the table map, which reads Pebble's files directly and must not answer for keys that are not in them
// yet.
func (e *Engine) writeAsBatch(m memtable.Sealed) error {
	b := e.db.NewBatchWithSize(m.Bytes() + batchSlack) // growing the batch would copy all of it without a pause
	e.copyRecords(&batch{b: b, meter: newKeyMeter(&e.writer.throttle, toLevel0)}, m)
	data, records := b.Repr(), pebble.SeqNum(b.Count()) // Apply takes the data of a large batch away
	err := e.db.Apply(b, pebble.NoSync)
	if err != nil {
		return err
	}
	if records > 0 {
		e.tables.Applied(data, batchrepr.ReadSeqNum(data)+records-1)
	}
	return b.Close()
}

// writeAsTables writes a sealed memtable directly to table files and ingests them, bypassing Pebble's memtable. That
// replaces a flush, so it ends like one: it calls OnFlush, or Fatal after an error.
func (e *Engine) writeAsTables(m memtable.Sealed) {
	w := &stripes{tables: stagedTables{engine: e, throttled: true}}
	e.copyRecords(w, m)
	tables := len(w.tables.names)
	// Earlier batches must reach the disk first, or a crash would not leave a prefix of the commits. Flush also waits
	// while level 0 is too deep, which Ingest does not.
	for _, step := range []func() error{w.tables.finish, e.db.Flush, w.tables.ingest} {
		if w.err == nil {
			w.err = step()
		}
	}
	if w.err != nil {
		w.tables.remove()
		e.writer.fatal(fmt.Errorf("state engine: %w", w.err))
	}
	e.writer.onFlush()
	e.tables.Ingested(tables)
}

// stripes is a memtable.Writer that writes a memtable to staged table files. It ends files at the boundaries of
// stripes, fixed ranges of slots; see stripePartitions.
type stripes struct {
	tables stagedTables
	stripe int    // of the last key
	fence  []byte // at which the open table must end; nil: there is none
	err    error  // the first one; nothing is written after it
}

// Set implements memtable.Writer.
func (w *stripes) Set(key, value []byte) {
	if w.ensureTable(key) {
		w.err = w.tables.set(key, value)
	}
}

// Delete implements memtable.Writer.
func (w *stripes) Delete(key []byte) {
	if w.ensureTable(key) {
		w.err = w.tables.delete(key)
	}
}

// DeleteRange implements memtable.Writer.
func (*stripes) DeleteRange(engine.Span) {
	invariant.Check(false, "a memtable with range deletions is written as tables")
}

// ensureTable makes sure that the right table file is open for the next key of a memtable flush. It returns false
// after an error.
//
// A new file begins at each stripe (a fixed range of slots), so that the files of different flushes line up and can
// be compacted separately. A small file continues instead, since each file costs a sync. A new file always begins at
// a fence: a split key that keeps compactions small on a nearly full disk.
func (w *stripes) ensureTable(key []byte) bool {
	stripe := engine.Partition(key) / stripePartitions
	fenced := w.fence != nil && bytes.Compare(key, w.fence) >= 0
	if w.err == nil && (fenced || stripe != w.stripe && w.tables.bytes >= leastTableBytes) {
		w.err = w.tables.finish()
	}
	if w.err == nil && w.tables.open == nil {
		w.err, w.fence = w.tables.create(), w.tables.engine.writer.fences.after(key)
	}
	w.stripe = stripe
	return w.err == nil
}

// batch is a memtable.Writer that fills one of Pebble's batches. It ignores the errors of Pebble's methods, which only
// indexed batches return.
type batch struct {
	b     *pebble.Batch
	meter keyMeter
}

// Set implements memtable.Writer.
func (b *batch) Set(key, value []byte) {
	b.meter.countKey()
	op := b.b.SetDeferred(len(key), len(value))
	copy(op.Key, key)
	copy(op.Value, value)
}

// Delete implements memtable.Writer.
func (b *batch) Delete(key []byte) {
	b.meter.countKey()
	op := b.b.DeleteDeferred(len(key))
	copy(op.Key, key)
}

// DeleteRange implements memtable.Writer.
func (b *batch) DeleteRange(span engine.Span) {
	op := b.b.DeleteRangeDeferred(len(span.Start), len(span.End))
	copy(op.Key, span.Start)
	copy(op.Value, span.End)
}

// keyLookup checks whether Pebble has a key. Keys must be asked for in ascending order.
type keyLookup struct {
	db *pebble.DB
	it *pebble.Iterator // nil before the first call; then at the first key that is not below the last one asked for
}

// exists reports whether Pebble has a key, so that a flush can omit the tombstone of a key that never reached Pebble.
// Keys must be passed in ascending order: one iterator serves all calls, and seeks only if it is still before the
// key. After an error it returns true, because a needless tombstone does no harm.
func (p *keyLookup) exists(key []byte) bool {
	if p.it == nil {
		it, err := p.db.NewIter(nil)
		if err != nil {
			return true
		}
		p.it = it
		it.SeekGE(key)
	} else if p.it.Valid() && bytes.Compare(p.it.Key(), key) < 0 {
		p.it.SeekGE(key)
	}
	return p.it.Error() != nil || p.it.Valid() && bytes.Equal(p.it.Key(), key)
}

func (p *keyLookup) close() {
	if p.it != nil {
		_ = p.it.Close() // exists has handled its errors
	}
}
