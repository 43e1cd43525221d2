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

// NewIngestion implements engine.Engine. The ingestion writes its records to table files in the staging directory,
// and its Commit replaces the contents of the spans with them atomically. That is how a Raft snapshot is installed.
// The spans are copied, because the ingestion outlives the call.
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

// Set implements engine.Ingestion. It writes a record to a staged table file, which Commit later adds to Pebble. The
// cursor checks that keys ascend and lie in the spans that are being replaced, and returns the index of the key's span.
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

// ensureTable makes sure that a staged table file is open for key, which lies in the span with index at. It closes
// the open table if that belongs to an earlier span or is large enough.
//
// Each table also deletes the old records in its part of the span. So the first table begins at the start of the
// span, and each later one exactly where the previous one ends: old records in a gap would survive.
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

// finishSpansBefore completes all spans before the one with index at, which get no more records because keys ascend.
// It closes a span's last table with a range deletion up to the end of the span. A span without records has no table,
// and is only remembered: Commit checks whether it has old records to delete.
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

// deleteEmptySpans handles the spans for which the ingestion got no records. The ingestion replaces those too, so
// each one that has old records in the engine gets a table with only a range deletion.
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

// isEmpty reports whether the engine has no record in span, in which case the ingestion needs no table to delete old
// records there. The answer stays valid because writes to the spans are forbidden during Commit.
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

// Commit implements engine.Ingestion. It atomically and durably replaces the contents of the spans with the staged
// tables. The tables go straight into Pebble, so the memtables and the value cache in front of Pebble must not keep
// old records of the spans.
func (in *ingestion) Commit() error {
	if in.done {
		return errIngestionDone
	}
	defer in.Abort() // ends the ingestion, and removes the staged files after an error
	return in.engine.memtables.ChangeUnderlying(func() error {
		// Flush first: an old record in a memtable would hide the ingested one, and isEmpty must see no record that
		// is only in memory.
		if err := in.engine.Flush(); err != nil {
			return fmt.Errorf("ingest: %w", err)
		}
		if err := in.stage(); err != nil {
			return err
		}
		if err := in.engine.writer.barrier(); err != nil {
			return fmt.Errorf("ingest: %w", err)
		}
		defer in.dropCached() // also without tables: something may be derived from deleted records
		return in.engine.tables.Change(in.tables.ingest)
	})
}

// stage writes the remaining tables before they are added to Pebble: it closes the last open table, and writes range
// deletions for the spans that got no records.
func (in *ingestion) stage() error {
	if err := in.finishSpansBefore(len(in.spans)); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	if err := in.deleteEmptySpans(); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	return nil
}

// dropCached invalidates the value cache for the replaced spans, including data derived from their records. An
// ingestion bypasses Engine.Commit, which otherwise keeps the cache current.
func (in *ingestion) dropCached() {
	in.engine.spans.Reset() // first, or a reader could move an old value from there to the cache of values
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
