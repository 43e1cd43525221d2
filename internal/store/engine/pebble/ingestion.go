package pebble

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/store/engine"
)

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
	// tableStart is where the range deletion of the open table begins.
	tableStart []byte
	tables     stagedTables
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
	return &ingestion{engine: e, cursor: cursor, spans: own, tables: stagedTables{engine: e}}, nil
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
	if err := in.tables.set(key, value); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	return nil
}

// ensureTable makes sure that a table is open for key, which lies in the span with index at. It closes the open table
// if that belongs to an earlier span or is large enough.
func (in *ingestion) ensureTable(at int, key []byte) error {
	if err := in.finishSpansBefore(at); err != nil {
		return err
	}
	if in.tables.open == nil {
		return in.openTable(in.spans[at].Start)
	}
	if in.tables.bytes < stagedTableBytes {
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
		if in.tables.open == nil {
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
	in.tableStart = append(in.tableStart[:0], start...)
	return in.tables.create()
}

// closeTable adds the range deletion up to end to the open table, and syncs and closes it.
func (in *ingestion) closeTable(end []byte) error {
	return errors.Join(in.tables.deleteRange(in.tableStart, end), in.tables.finish())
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
		defer in.dropCached() // also without tables: something may be derived from deleted records
		return in.tables.ingest()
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

// dropCached removes the spans from the cache of values.
func (in *ingestion) dropCached() {
	for _, span := range in.spans {
		in.engine.values.DeleteRange(span)
		in.engine.values.DeleteRange(derivedSpan(span))
	}
	in.engine.sweepValues()
}

// Abort implements engine.Ingestion.
func (in *ingestion) Abort() {
	in.done = true
	in.tables.remove()
}
