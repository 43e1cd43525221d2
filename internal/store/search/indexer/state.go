package indexer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/aggregate"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/search/vector"
)

// definition is an index with what the indexer derives from it.
type definition struct {
	*schema.Index
	// hashFields are the fields that the schema and the filter read.
	hashFields [][]byte
	prefixes   []string // ascending; none begins with another
	filter     *aggregate.Filter
	invalid    error // of the filter
	analyzers  sync.Pool
	// graphRowBytes is the heap that building graphs takes for each document; zero without HNSW fields.
	graphRowBytes int
}

// newDefinition precomputes what the indexer needs for an index: the compiled FILTER, the hash fields to read, the key
// prefixes to scan, and the memory per document for building vector graphs. An invalid FILTER is recorded in the
// result, and fails each update.
func newDefinition(ix *schema.Index) *definition {
	d := &definition{Index: ix}
	d.analyzers.New = func() any { return schema.NewAnalyzer(ix) }
	d.filter, d.invalid = aggregate.NewFilter(ix)
	paths := append([]string{ix.LanguageField, ix.ScoreField}, d.filter.Paths()...)
	for i := range ix.Fields {
		paths = append(paths, ix.Fields[i].Path)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		d.hashFields = append(d.hashFields, []byte(path))
	}
	// A prefix that extends another one selects no further keys. In sorted order it follows the shorter one.
	for _, prefix := range slices.Sorted(slices.Values(ix.Prefixes)) {
		if n := len(d.prefixes); n == 0 || !strings.HasPrefix(prefix, d.prefixes[n-1]) {
			d.prefixes = append(d.prefixes, prefix)
		}
	}
	for i := range ix.Fields {
		if f := &ix.Fields[i]; f.Type == schema.Vector && f.Vector.Algorithm == vector.HNSW {
			d.graphRowBytes = max(d.graphRowBytes, f.Vector.BuildBytes(vector.MinGraphRows)/vector.MinGraphRows)
		}
	}
	return d
}

func (d *definition) recordKey(name []byte) []byte {
	return layout.AppendRecordKey(nil, uint8(d.Database), name)
}

// covers reports whether a record of the index's database may be a document.
func (d *definition) covers(recordKey []byte) bool {
	name := layout.ClientKey(recordKey)
	return d.Covers(name) && !command.IsStaging(name)
}

// span returns where the records of the index's database are in some slots. It is the zero Span if there are none.
func (d *definition) span(slots slot.Range) engine.Span {
	if d.Database != 0 && !slots.Contains(slot.In(uint8(d.Database), nil)) {
		return engine.Span{}
	}
	return layout.DatabaseIn(slots, layout.PrefixRecord, uint8(d.Database))
}

// state is one version of a partition; see the package comment. The zero value has not begun its backfill.
type state struct {
	slots    slot.Range
	position dirtykeys.Position
	horizon  katakv.Index
	// cursor is the engine key at which the backfill continues. It is empty once that has ended.
	cursor   []byte
	segments []segmentRef
	// rebuild is set during a backfill that other replicas do not need. stepped is set after the first step of any
	// backfill, which reads no keys in a rebuild: see [state.awaitsTransfer].
	rebuild, stepped bool
	// transferFailed means that the backfill has to continue, because no other replica could provide the index.
	transferFailed bool
	// catchingUp is set for a state from the manifest or from another replica, until all its dirty keys are indexed.
	catchingUp bool
}

// behindPeers reports whether other replicas should answer the searches.
func (s *state) behindPeers() bool { return s.rebuild && s.building() || s.catchingUp }

func (s *state) started() bool  { return s.horizon != 0 }
func (s *state) building() bool { return !s.started() || len(s.cursor) > 0 }

// progress estimates the completed fraction of the backfill, from the engine key at which its scan continues. The keys
// of database 0 are ordered by slot. Other databases have one slot, in which keys are ordered by a 32-bit checksum.
// Both are uniformly distributed.
func (s *state) progress(ix *definition) float64 {
	switch {
	case !s.building():
		return 1
	case ix.Database == 0 && s.started():
		return float64(layout.SlotOf(s.cursor)-s.slots.First) / float64(s.slots.Len())
	case len(s.cursor) >= layout.DatabaseKeyBytes:
		return float64(binary.BigEndian.Uint32(s.cursor[layout.SlotKeyBytes+1:])) / (1 << 32)
	}
	return 0
}

func (s *state) buildingError(ix *definition) error {
	return &BuildingError{Progress: s.progress(ix)}
}

// segmentRef is a state's reference to an immutable segment: where it is stored, and which entries are deleted in that
// state.
type segmentRef struct {
	segment.Live // without a Segment until the first use after a restart
	// id stays the same when the segment moves to another file.
	id      uint64
	file    *file // nil: only in memory
	offset  int
	bytes   int
	entries int // documents and failures, including deleted ones
	// stamp is the [Files.Stamp] of the file before the segment was last verified as a whole; nil until then.
	stamp *atomic.Int64
	// graph means that the segment was written with vector graphs, where they are useful.
	graph bool
	// recheck means that a key may outlive its entry's expiry time: that of a hash field, or one that was extended.
	recheck bool
	// nextExpiry is a time before which no live entry expires; zero means never.
	nextExpiry int64
}

func (c *segmentRef) set(s *segment.Segment) {
	c.Segment, c.bytes, c.entries, c.nextExpiry = s, s.Size(), s.Len(), s.NextExpiry(0)
}

// open verifies the checksum of a segment in its mapped file, and makes the segment readable. Every failure is reported
// as [segment.ErrDamaged], which makes the indexer copy or rebuild the index.
func (c *segmentRef) open(ix *definition, files Files) error {
	if c.offset+c.bytes > len(c.file.data) {
		return fmt.Errorf("file %d is missing or truncated: %w", c.file.number, segment.ErrDamaged)
	}
	// The file's modification stamp is read before the verification, so that a write during it is noticed later.
	c.stamp = new(atomic.Int64)
	c.stamp.Store(files.Stamp(c.file.number))
	s, err := segment.OpenMapped(ix.Index, c.file.data[c.offset:c.offset+c.bytes], files.Epoch(), files.Poll)
	if err != nil && !errors.Is(err, segment.ErrDamaged) { // another format version needs a rebuild too
		err = fmt.Errorf("%w: %w", segment.ErrDamaged, err)
	}
	if err != nil {
		return fmt.Errorf("file %d: %w", c.file.number, err)
	}
	c.set(s)
	return nil
}

func (c *segmentRef) live() int { return c.entries - c.Deletions() }

// delete marks entries of the segment as deleted. entries may be nil. The existing bitmap is never modified, because
// earlier states, which queries may still be reading, share it.
func (c *segmentRef) delete(entries *roaring.Bitmap) {
	switch {
	case entries == nil || entries.IsEmpty():
	case c.Deleted == nil:
		c.Deleted = entries
	default:
		c.Deleted = roaring.Or(c.Deleted, entries)
	}
}

// size has the totals of some segments.
type size struct {
	entries                           int // live ones
	bytes, heapBytes, unverifiedBytes int
}

// segmentOverhead is the approximate heap use of an open segment.
const segmentOverhead = 2 << 10

// sizeOf sums the live entries and the bytes of some segments. heapBytes counts the segments that have no file yet, and
// unverifiedBytes those that have not been opened since the restart.
func sizeOf(segments []segmentRef) (sum size) {
	for i := range segments {
		c := &segments[i]
		sum.entries += c.live()
		if sum.bytes += c.bytes; c.file == nil {
			sum.heapBytes += c.bytes + segmentOverhead
		} else if c.Segment == nil {
			sum.unverifiedBytes += c.bytes
		}
	}
	return sum
}
