package pebble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
)

// tableNumbers numbers the files of staged tables, as several ingestions may run at once.
type tableNumbers struct{ last atomic.Uint64 }

var errIngestionDone = errors.New("ingestion was committed or aborted")

// ingestion writes sorted tables. Each covers a part of one span, from the end of the table before it:
//
//	span       [──────────────────────────────)[───────)
//	table      [range deletion)[range deletion)[..)
//	records      r  r  r  r      r   r   r      r
//
// A table never covers more than one span: its bounds would then include keys between the spans, and Pebble would see
// an overlap with its memtable there.
type ingestion struct {
	engine *Engine
	cursor engine.SpanCursor
	spans  []engine.Span
	// finishedSpans is the number of spans that have all their records.
	finishedSpans int
	// emptySpans are finished spans without a record. Commit decides whether they need a table that deletes old
	// records, as others may write there until then.
	emptySpans []engine.Span
	// tableStart is where the range deletion of the open table begins. Valid while w, the open table's writer, is set.
	tableStart []byte
	w          *sstable.Writer
	bytes      int
	tables     []string
	done       bool
}

// NewIngestion implements engine.Engine.
func (e *Engine) NewIngestion(spans []engine.Span) (engine.Ingestion, error) {
	own := make([]engine.Span, len(spans))
	for i, s := range spans {
		own[i] = engine.Span{Start: bytes.Clone(s.Start), End: bytes.Clone(s.End)}
	}
	cursor, err := engine.NewSpanCursor(own)
	if err != nil {
		return nil, fmt.Errorf("ingest: %w", err)
	}
	return &ingestion{engine: e, cursor: cursor, spans: own}, nil
}

// Set implements engine.Ingestion.
func (in *ingestion) Set(key, value []byte) error {
	if in.done {
		return errIngestionDone
	}
	at, err := in.cursor.Advance(key)
	if err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	if err := in.ensureTable(at, key); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	if err := in.w.Set(key, value); err != nil {
		return fmt.Errorf("ingest: write %s: %w", in.tables[len(in.tables)-1], err)
	}
	in.bytes += len(key) + len(value)
	return nil
}

// ensureTable makes sure that a table is open for key, which lies in the span with index at. It closes the open table
// if that belongs to an earlier span or is large enough.
func (in *ingestion) ensureTable(at int, key []byte) error {
	if err := in.finishSpansBefore(at); err != nil {
		return err
	}
	if in.w == nil {
		return in.openTable(in.spans[at].Start)
	}
	if in.bytes < stagedTableBytes {
		return nil
	}
	if err := in.closeTable(key); err != nil {
		return err
	}
	return in.openTable(key)
}

// finishSpansBefore finishes all spans before the one with index at.
func (in *ingestion) finishSpansBefore(at int) error {
	for ; in.finishedSpans < at; in.finishedSpans++ {
		span := in.spans[in.finishedSpans]
		if in.w == nil {
			in.emptySpans = append(in.emptySpans, span)
			continue
		}
		if err := in.closeTable(span.End); err != nil {
			return err
		}
	}
	return nil
}

// deleteEmptySpans writes a table with only a range deletion for each empty span in which the engine has records.
func (in *ingestion) deleteEmptySpans() error {
	for _, span := range in.emptySpans {
		empty, err := in.isEmpty(span)
		if err != nil {
			return err
		}
		if empty {
			continue
		}
		if err := in.openTable(span.Start); err != nil {
			return err
		}
		if err := in.closeTable(span.End); err != nil {
			return err
		}
	}
	return nil
}

// isEmpty reports whether the engine has no record in span, so that no table is needed to delete them. Nobody writes
// there during Commit.
func (in *ingestion) isEmpty(span engine.Span) (bool, error) {
	empty := true
	err := in.engine.Scan(span, func(_, _ []byte) bool {
		empty = false
		return false
	})
	return empty, err
}

// openTable starts a table file whose range deletion will begin at start.
func (in *ingestion) openTable(start []byte) error {
	name := in.engine.fs.PathJoin(in.engine.staging, fmt.Sprintf("%06d.sst", in.engine.stagedTables.last.Add(1)))
	file, err := in.engine.fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create %s: %w", name, err)
	}
	in.tables = append(in.tables, name)
	const level = 0 // it selects block sizes and compression, which are the same for all tables here
	options := in.engine.options.MakeWriterOptions(level, in.engine.db.TableFormat())
	options.FilterPolicy = unthrottled(options.FilterPolicy)
	in.w = sstable.NewWriter(objstorageprovider.NewFileWritable(file), options)
	in.tableStart = append(in.tableStart[:0], start...)
	in.bytes = 0
	return nil
}

// closeTable adds the range deletion up to end to the open table, and syncs and closes it.
func (in *ingestion) closeTable(end []byte) error {
	name := in.tables[len(in.tables)-1]
	w := in.w
	in.w = nil
	if err := w.DeleteRange(in.tableStart, end); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), w.Close())
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("close %s: %w", name, err)
	}
	return nil
}

// Commit implements engine.Ingestion.
func (in *ingestion) Commit() error {
	if in.done {
		return errIngestionDone
	}
	defer in.Abort()
	return in.engine.memtables.ChangeUnderlying(func() error {
		// Flush first, so that isEmpty sees no record that is only in memory.
		if err := in.engine.Flush(); err != nil {
			return fmt.Errorf("ingest: %w", err)
		}
		if err := in.stage(); err != nil {
			return err
		}
		return in.ingest()
	})
}

// stage writes the tables that are still missing.
func (in *ingestion) stage() error {
	if err := in.finishSpansBefore(len(in.spans)); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	if err := in.deleteEmptySpans(); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	return nil
}

// ingest adds all tables to Pebble in one step, which is durable on return.
func (in *ingestion) ingest() error {
	if len(in.tables) == 0 {
		in.dropCached() // what was derived from deleted records
		return nil      // nothing to delete and nothing to add
	}
	err := in.engine.tables.Change(func() (pebble.SeqNum, error) {
		return 0, in.engine.db.Ingest(context.Background(), in.tables)
	})
	if err != nil {
		return fmt.Errorf("ingest %d tables: %w", len(in.tables), err)
	}
	in.tables = nil // Pebble has removed the staged files
	in.dropCached()
	return in.engine.removeObsolete()
}

// dropCached removes the spans from the cache of values.
func (in *ingestion) dropCached() {
	for _, span := range in.spans {
		in.engine.values.DeleteRange(span)
		in.engine.values.DeleteRange(derivedSpan(span))
	}
	in.engine.sweepValues()
}

// Abort implements engine.Ingestion. The next Open removes files that cannot be removed now.
func (in *ingestion) Abort() {
	in.done = true
	if in.w != nil {
		_ = in.w.Close() // the file is removed below
		in.w = nil
	}
	for _, name := range in.tables {
		_ = in.engine.fs.Remove(name)
	}
	in.tables = nil
}
