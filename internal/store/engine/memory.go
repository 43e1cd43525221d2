package engine

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/base/invariant"
)

// btreeDegree is a compromise: small nodes are cheaper to copy on write, large ones make the tree less deep. 32 was
// fastest for records of 200 bytes.
const btreeDegree = 32

// record is a key and its value. Clones of a tree share records, so a record in a tree must not change.
type record struct {
	key, value []byte
}

func lessRecord(a, b record) bool { return bytes.Compare(a.key, b.key) < 0 }

// tree is a copy-on-write B-tree of records. Clone changes the tree that it copies, so it needs the lock for writers.
type tree = btree.BTreeG[record]

// Memory is an [Engine] in memory with the same durability contract as one on disk. It is deterministic: the durable
// state changes only in Flush and in an ingestion's Commit. Cloning a tree is cheap, so snapshots and the durable state
// are clones.
//
//	           Commit            Flush
//	batch ───────────────> live ────────> durable ──Crash──> live of the next Memory
type Memory struct {
	mu struct {
		sync.RWMutex
		live    *tree
		durable *tree
		open    int // snapshots that are not closed
		flushes int64
		closed  bool
	}
}

var _ Engine = (*Memory)(nil)

// NewMemory returns an empty engine.
func NewMemory() *Memory { return newMemory(btree.NewG(btreeDegree, lessRecord)) }

func newMemory(state *tree) *Memory {
	m := &Memory{}
	m.mu.live = state
	m.mu.durable = state.Clone()
	return m
}

// Crash returns a new engine with the state that a crash now would leave: the durable state. The receiver does not
// change and can still be used.
func (m *Memory) Crash() *Memory {
	m.mu.Lock()
	defer m.mu.Unlock()
	return newMemory(m.mu.durable.Clone())
}

// Get implements [Reader].
func (m *Memory) Get(key []byte) ([]byte, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return get(m.mu.live, key)
}

// GetShared implements [Reader].
func (m *Memory) GetShared(key []byte) ([]byte, error) { return m.Get(key) }

// Scan implements [Reader]. It visits one consistent state. visit may call the engine.
func (m *Memory) Scan(span Span, visit func(key, value []byte) bool) error {
	m.mu.Lock()
	view := m.mu.live.Clone()
	m.mu.Unlock()
	scan(view, span, visit)
	return nil
}

// ScanDown implements [Reader].
func (m *Memory) ScanDown(span Span, visit func(key, value []byte) bool) error {
	m.mu.Lock()
	view := m.mu.live.Clone()
	m.mu.Unlock()
	scanDown(view, span, visit)
	return nil
}

// NewBatch implements [Engine].
func (m *Memory) NewBatch() Batch { return &memoryBatch{} }

// Commit implements [Engine]. It fails only for a batch of another engine, or after Close.
func (m *Memory) Commit(b Batch) error {
	batch, ok := b.(*memoryBatch)
	if !ok {
		return fmt.Errorf("commit a %T to an engine in memory", b)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return errClosed
	}
	for i := range batch.writes {
		w := &batch.writes[i]
		switch w.kind {
		case writeSet:
			m.mu.live.ReplaceOrInsert(w.record)
		case writeDelete:
			m.mu.live.Delete(w.record)
		case writeDeleteRange:
			deleteRange(m.mu.live, Span{Start: w.record.key, End: w.record.value})
		}
	}
	batch.reset()
	return nil
}

// NewSnapshot implements [Engine].
func (m *Memory) NewSnapshot() Snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.open++
	return &memorySnapshot{owner: m, state: m.mu.live.Clone()}
}

// Flush implements [Engine]. It simulates a flush: a copy-on-write clone of the live tree becomes the durable state,
// which is what survives [Memory.Crash].
func (m *Memory) Flush() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return errClosed
	}
	m.mu.durable = m.mu.live.Clone()
	m.mu.flushes++
	return nil
}

// Durable implements [Engine]. It returns a snapshot of the state that a simulated crash would leave. Open snapshots
// are counted, so that Close can report a leak.
func (m *Memory) Durable() (Snapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.closed {
		return nil, errClosed
	}
	m.mu.open++
	return &memorySnapshot{owner: m, state: m.mu.durable.Clone()}, nil
}

// DiskUsage implements [Engine]: the length of the span's durable keys and values. It scans a copy-on-write clone, so
// that it need not hold the lock. Cloning modifies the tree, and so takes the write lock.
func (m *Memory) DiskUsage(span Span) (int64, error) {
	m.mu.Lock()
	view := m.mu.durable.Clone()
	m.mu.Unlock()
	bytes := int64(0)
	scan(view, span, func(key, value []byte) bool {
		bytes += int64(len(key) + len(value))
		return true
	})
	return bytes, nil
}

// Metrics implements [Engine]. It sets only Flushes.
func (m *Memory) Metrics() Metrics {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return Metrics{Flushes: m.mu.flushes}
}

// Close implements [Engine]. It returns an error if a snapshot is still open.
func (m *Memory) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.closed = true
	if m.mu.open != 0 {
		return fmt.Errorf("close engine: %d snapshots are open", m.mu.open)
	}
	return nil
}

// memorySnapshot is a clone of a tree. state is nil once it is closed.
type memorySnapshot struct {
	owner *Memory
	state *tree
}

// Get implements [Reader].
func (s *memorySnapshot) Get(key []byte) ([]byte, error) {
	invariant.Check(s.state != nil, "read of a closed snapshot")
	return get(s.state, key)
}

// GetShared implements [Reader].
func (s *memorySnapshot) GetShared(key []byte) ([]byte, error) { return s.Get(key) }

// Scan implements [Reader].
func (s *memorySnapshot) Scan(span Span, visit func(key, value []byte) bool) error {
	invariant.Check(s.state != nil, "scan of a closed snapshot")
	scan(s.state, span, visit)
	return nil
}

// ScanDown implements [Reader].
func (s *memorySnapshot) ScanDown(span Span, visit func(key, value []byte) bool) error {
	invariant.Check(s.state != nil, "scan of a closed snapshot")
	scanDown(s.state, span, visit)
	return nil
}

// Close implements [Snapshot]. It is safe to call twice.
func (s *memorySnapshot) Close() error {
	if s.state == nil {
		return nil
	}
	s.state = nil
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	s.owner.mu.open--
	return nil
}

func get(t *tree, key []byte) ([]byte, error) {
	found, ok := t.Get(record{key: key})
	if !ok {
		return nil, ErrNotFound
	}
	return append(make([]byte, 0, len(found.value)), found.value...), nil
}

func scan(t *tree, span Span, visit func(key, value []byte) bool) {
	t.AscendRange(record{key: span.Start}, record{key: span.End}, func(r record) bool {
		return visit(r.key, r.value)
	})
}

// scanDown visits the records of a span in descending order. The B-tree's iteration includes its starting key, but
// span.End is exclusive, so that key is skipped.
func scanDown(t *tree, span Span, visit func(key, value []byte) bool) {
	t.DescendLessOrEqual(record{key: span.End}, func(r record) bool {
		if bytes.Equal(r.key, span.End) {
			return true
		}
		return bytes.Compare(r.key, span.Start) >= 0 && visit(r.key, r.value)
	})
}

// deleteRange removes the records of span. It collects them first, as a tree must not change during an iteration.
func deleteRange(t *tree, span Span) {
	var records []record
	t.AscendRange(record{key: span.Start}, record{key: span.End}, func(r record) bool {
		records = append(records, r)
		return true
	})
	for _, r := range records {
		t.Delete(r)
	}
}
