package engine

import (
	"errors"
	"slices"
)

// ErrNotFound is returned by Get for a key that is absent.
var ErrNotFound = errors.New("key not found")

// Reader reads one consistent state.
type Reader interface {
	// Get returns a copy of the value of key, or ErrNotFound. It does not keep key.
	Get(key []byte) ([]byte, error)

	// GetShared is Get for keys that are read again and again. Callers share the returned memory, so nobody may change
	// it.
	GetShared(key []byte) ([]byte, error)

	// Scan calls visit for each key in [span.Start, span.End) in ascending order until visit returns false.
	// The slices are valid only during the call.
	Scan(span Span, visit func(key, value []byte) bool) error

	// ScanDown is Scan in descending order.
	ScanDown(span Span, visit func(key, value []byte) bool) error
}

// Appender is a Reader that can copy a value straight into the caller's memory.
type Appender interface {
	// AppendValue is Get, but appends the value to dst.
	AppendValue(dst, key []byte) ([]byte, error)
}

// Prefetcher is a Reader that can load values from its memory into the CPU cache, so that their cache misses overlap.
type Prefetcher interface {
	// Prefetch makes the next GetShared of each key faster.
	Prefetch(keys [][]byte)
}

// Keeper is a Reader that keeps data which callers derive from its records, as long as it has capacity. The key of such
// data is that of the first record, with DerivedBit set in its first byte. An ingestion drops the data of its spans;
// after other changes the caller must notice that the data is out of date.
type Keeper interface {
	// Derived returns the data, which nobody may change, or nil.
	Derived(key []byte) []byte
	// KeepDerived keeps a copy of the data, in place of what was there.
	KeepDerived(key, data []byte)
}

// DerivedBit is never set in the first byte of a record's key.
const DerivedBit = 0x80

// Span is the half-open range [Start, End) of keys.
type Span struct {
	Start, End []byte
}

// Contains reports whether key lies in the span.
func (s Span) Contains(key []byte) bool {
	return string(key) >= string(s.Start) && string(key) < string(s.End)
}

// Overlaps reports whether each of the spans starts before the other one ends.
func (s Span) Overlaps(other Span) bool {
	return string(s.Start) < string(other.End) && string(other.Start) < string(s.End)
}

// Successor returns a new slice with the lowest key that is above key.
func Successor(key []byte) []byte { return slices.Concat(key, []byte{0}) }

// Partitions is the number of partitions.
const Partitions = 1 << 16

// Partition returns the first two bytes of a key as a number: the kind of the record and the high byte of its hash
// slot. Memtables keep one small B-tree for each partition. Shorter keys are padded with zeros, so that partitions
// are in key order.
func Partition(key []byte) int {
	switch len(key) {
	case 0:
		return 0
	case 1:
		return int(key[0]) << 8
	}
	return int(key[0])<<8 | int(key[1])
}

// Batch collects writes that take effect together. Later writes to a key win. Set, Delete and DeleteRange
// copy what they are given.
type Batch interface {
	Set(key, value []byte)
	// SetDeferred is Set without a copy: it returns buffers for a key and a value inside the batch, which the caller
	// fills before its next use of the batch and does not keep.
	SetDeferred(keyBytes, valueBytes int) (key, value []byte)
	// SetShared is Set without a copy: record is a key and its value in a row, and remains with the engine. The caller
	// may append to it, to set a longer value later, but must not change it. Bytes does not count the value.
	SetShared(record []byte, keyBytes int)
	// ExpectReads says that the key that was set last will soon be read with GetShared.
	ExpectReads()
	Delete(key []byte)
	DeleteRange(span Span)
	// Empty reports whether the batch has no writes.
	Empty() bool
	// Bytes is the approximate size of the writes held.
	Bytes() int
}

// Snapshot is an immutable view. Close releases it; an open snapshot pins old data, so it must be closed.
type Snapshot interface {
	Reader
	Close() error
}

// Ingestion stages new contents for some spans, and then replaces the spans with them in one step.
type Ingestion interface {
	// Set adds a record. Keys must ascend strictly over all calls and lie inside the spans.
	Set(key, value []byte) error
	// Commit deletes everything in the spans, adds the staged records, and returns when that is durable. A crash leaves
	// either all of it or nothing. Nobody may write to the spans at the same time. Earlier commits to keys outside the
	// spans do not become durable by it.
	Commit() error
	// Abort discards what was staged. After Commit it does nothing.
	Abort()
}

// Engine is the ordered key space of one node.
type Engine interface {
	Reader

	// NewBatch returns an empty batch. A batch is used by one goroutine.
	NewBatch() Batch
	// Commit applies b atomically and empties it for reuse. The changes are visible when Commit returns and durable
	// after a flush. A concurrent Get may see a part of them; scans and snapshots see all or none. An error is final:
	// the engine must not be used any more.
	Commit(b Batch) error

	// NewSnapshot returns a view of everything committed so far. Several goroutines may read it: see [Shared].
	NewSnapshot() Snapshot

	// Flush makes everything durable that was committed before the call. It blocks for disk writes, so call it outside
	// the core's goroutine.
	Flush() error
	// Durable returns a view of the state that a crash now would leave. One goroutine at a time uses it.
	Durable() (Snapshot, error)

	// NewIngestion begins to stage a replacement of spans, which must be disjoint and ascending.
	NewIngestion(spans []Span) (Ingestion, error)

	// DiskUsage returns about how many bytes a span takes on disk. Changes that are not flushed yet do not count.
	DiskUsage(span Span) (int64, error)

	// Metrics returns sizes for operators.
	Metrics() Metrics

	// Close releases files and memory, without a flush. All snapshots must be closed before.
	Close() error
}

// Metrics are sizes in bytes and counts since the engine was opened.
type Metrics struct {
	DiskBytes     int64
	MemTableBytes int64
	CacheBytes    int64 // of blocks
	// ValueCacheBytes is the memory of the cache of values. CacheHits and CacheMisses count the reads that found their
	// value there, and the others.
	ValueCacheBytes        int64
	CacheHits, CacheMisses uint64
	TableMapBytes          int64 // of the filters and indexes that are kept beside the cache of blocks
	DirectReads            int64 // of blocks, bypassing the kernel's page cache
	CompactionReadBytes    int64
	DiskWaits              int64 // reads of blocks that were not in the kernel's page cache, or have bypassed it
	UrgentWaits            int64 // at most so many reads of the cores have waited for the disk
	SkippedRecords         int64 // deleted or overwritten records that scans have stepped over
	Layers                 int64 // the depth of level 0
	Flushes                int64
	Compactions            int64
	WriteStalls            int64
}
