package engine

import (
	"bytes"
	"errors"
	"fmt"
)

// SpanCursor checks what callers of [Ingestion] must observe: spans are disjoint and ascending, and keys ascend
// strictly and lie inside the spans. Memory and engine/pebble both use it, so they refuse the same input.
type SpanCursor struct {
	spans   []Span
	at      int
	last    []byte
	started bool
}

// NewSpanCursor returns a cursor that validates the keys of an ingestion, which replaces the contents of spans. It
// fails unless the spans are non-empty, ascending and disjoint. The cursor keeps the slice.
func NewSpanCursor(spans []Span) (SpanCursor, error) {
	for i, s := range spans {
		if bytes.Compare(s.Start, s.End) >= 0 {
			return SpanCursor{}, fmt.Errorf("span %d: [%x, %x) is empty", i, s.Start, s.End)
		}
		if i > 0 && bytes.Compare(spans[i-1].End, s.Start) > 0 {
			return SpanCursor{}, fmt.Errorf("span %d: starts at %x before the end %x of the one before",
				i, s.Start, spans[i-1].End)
		}
	}
	return SpanCursor{spans: spans}, nil
}

// Advance validates the next key of an ingestion and returns the index of the span that contains it. Keys must ascend
// strictly, since they are written to sorted files, and must lie in the spans that are being replaced. After an error
// the cursor is unchanged.
func (c *SpanCursor) Advance(key []byte) (int, error) {
	if c.started && bytes.Compare(key, c.last) <= 0 {
		return 0, fmt.Errorf("key %x does not ascend from %x", key, c.last)
	}
	at := c.at
	for at < len(c.spans) && bytes.Compare(key, c.spans[at].End) >= 0 {
		at++
	}
	if at == len(c.spans) || bytes.Compare(key, c.spans[at].Start) < 0 {
		return 0, fmt.Errorf("key %x is in no span", key)
	}
	c.at = at
	c.last = append(c.last[:0], key...)
	c.started = true
	return at, nil
}

// memoryIngestion holds the staged records until Commit.
type memoryIngestion struct {
	owner  *Memory
	cursor SpanCursor
	staged []record
	done   bool
}

// NewIngestion implements [Engine]. The ingestion collects records in memory, and its Commit atomically replaces the
// contents of the spans with them, as when a Raft snapshot is installed. The spans are copied, because the ingestion
// outlives the call.
func (m *Memory) NewIngestion(spans []Span) (Ingestion, error) {
	own := make([]Span, len(spans))
	for i, s := range spans {
		own[i] = Span{Start: bytes.Clone(s.Start), End: bytes.Clone(s.End)}
	}
	cursor, err := NewSpanCursor(own)
	if err != nil {
		return nil, fmt.Errorf("ingest: %w", err)
	}
	return &memoryIngestion{owner: m, cursor: cursor}, nil
}

// Set implements [Ingestion].
func (in *memoryIngestion) Set(key, value []byte) error {
	if in.done {
		return errIngestionDone
	}
	if _, err := in.cursor.Advance(key); err != nil {
		return fmt.Errorf("ingest: %w", err)
	}
	in.staged = append(in.staged, record{key: bytes.Clone(key), value: bytes.Clone(value)})
	return nil
}

// Commit implements [Ingestion]. It replaces the contents of the spans with the staged records. An ingestion must
// survive a crash without a flush, so it changes the durable tree as well as the live one. Earlier commits outside
// the spans still need a flush.
func (in *memoryIngestion) Commit() error {
	if in.done {
		return errIngestionDone
	}
	in.done = true
	m := in.owner
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return errClosed
	}
	for _, state := range []*tree{m.mu.live, m.mu.durable} {
		for _, span := range in.cursor.spans {
			deleteRange(state, span)
		}
		for _, r := range in.staged {
			state.ReplaceOrInsert(r)
		}
	}
	in.staged = nil
	return nil
}

// Abort implements [Ingestion].
func (in *memoryIngestion) Abort() { in.done, in.staged = true, nil }

var errIngestionDone = errors.New("ingestion was committed or aborted")
