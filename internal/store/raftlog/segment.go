package raftlog

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/base/invariant"
)

const (
	segmentSuffix = ".raftlog"
	spareSuffix   = ".spare"
	firstSegment  = 1

	// zeroBlockBytes is how much one write zeroes.
	zeroBlockBytes = 1 << 20

	// segmentAlign is the unit of the size of a segment for one large batch.
	segmentAlign = 4096
)

// segment has the state of one segment file.
type segment struct {
	id   uint64
	size int64 // of the file
	end  int64 // of the last batch, where the next one is written
	live int64 // bytes of live records
	// blockStarts are the offsets of some batches, in order, beginning with the first. They divide the segment into
	// blocks, so that moving live records reads only the blocks that have any.
	blockStarts []uint32
}

// blockBytes is about how long a block is.
const blockBytes = 4 << 10

// addBatch begins a new block at the offset of a batch, if the last block is long enough.
func (s *segment) addBatch(offset int64) {
	if n := len(s.blockStarts); n == 0 || offset-int64(s.blockStarts[n-1]) >= blockBytes {
		s.blockStarts = append(s.blockStarts, uint32(offset))
	}
}

// blockOf returns the index of the block that contains an offset.
func (s *segment) blockOf(offset uint32) int {
	after, _ := slices.BinarySearch(s.blockStarts, offset+1)
	return after - 1
}

// blockEnd returns the offset at which a block ends.
func (s *segment) blockEnd(i int) int64 {
	if i+1 < len(s.blockStarts) {
		return int64(s.blockStarts[i+1])
	}
	return s.end
}

// active returns the segment that is written to.
func (l *Log) active() *segment { return &l.segments[len(l.segments)-1] }

func segmentName(id uint64) string { return fmt.Sprintf("%016x%s", id, segmentSuffix) }

// parseSegmentName returns the id in the name of a segment file. It accepts only the exact spelling of segmentName, so
// that no two files can have the same id.
func parseSegmentName(name string) (uint64, bool) {
	hex, ok := strings.CutSuffix(name, segmentSuffix)
	if !ok || len(hex) != 16 {
		return 0, false
	}
	var id uint64
	if _, err := fmt.Sscanf(hex, "%016x", &id); err != nil || segmentName(id) != name {
		return 0, false
	}
	return id, true
}

// IsSegment reports whether a file in the directory of a log has the name of a segment. A log has at least one.
func IsSegment(name string) bool {
	_, ok := parseSegmentName(name)
	return ok
}

func (l *Log) path(name string) string { return l.opts.FS.PathJoin(l.dir, name) }

// createSegment creates segment id with at least need bytes after its header, makes it durable and returns its file. If
// a crash interrupts it, the file may exist without a valid header, but it never has a batch.
func (l *Log) createSegment(id uint64, need int64, oldest uint64) (vfs.File, segment, error) {
	invariant.Check(id < math.MaxUint32, "raft log: segment ids are used up at %d", id)
	size := l.opts.SegmentBytes
	if need+segmentHeaderBytes > size {
		size = (need + segmentHeaderBytes + segmentAlign - 1) / segmentAlign * segmentAlign
	}
	invariant.Check(size < math.MaxUint32, "raft log: segment of %d bytes", size)
	path := l.path(segmentName(id))
	f, err := l.prepareFile(path, size, need)
	if err != nil {
		return nil, segment{}, err
	}
	header := appendSegmentHeader(nil, segmentHeader{segment: id, oldest: oldest})
	if _, err := f.WriteAt(header, 0); err != nil {
		f.Close()
		return nil, segment{}, fmt.Errorf("write header of %s: %w", path, err)
	}
	// This full sync also writes the file's size and extents, so later syncs of its data need not.
	if err := f.Sync(); err != nil {
		f.Close()
		return nil, segment{}, fmt.Errorf("sync %s: %w", path, err)
	}
	if err := l.syncDir(l.dir); err != nil {
		f.Close()
		return nil, segment{}, err
	}
	l.counters.Syncs += 2
	l.opts.Logger.Debug("raft log segment created", "file", path, "bytes", size)
	return f, segment{id: id, size: size, end: segmentHeaderBytes}, nil
}

// prepareFile returns the file for a new segment, of size bytes: a recycled spare if there is one, else a zeroed file.
// Its disk blocks are allocated in advance, so that the sync of an append need not write file system metadata. If a
// large batch of need bytes comes next, its range is not zeroed, as the batch allocates those blocks itself.
func (l *Log) prepareFile(path string, size, need int64) (vfs.File, error) {
	fs := l.opts.FS
	if n := len(l.spares); n > 0 && size == l.opts.SegmentBytes {
		spare := l.path(l.spares[n-1])
		l.spares = l.spares[:n-1]
		if err := fs.Rename(spare, path); err != nil {
			return nil, fmt.Errorf("reuse %s: %w", spare, err)
		}
		f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", path, err)
		}
		return f, nil
	}
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	from := int64(0)
	if need >= zeroBlockBytes {
		from = min(segmentHeaderBytes+need, size-1) // the last byte is written, so that the file has its size
	}
	if err := writeZeroes(f, from, size); err != nil {
		f.Close()
		return nil, fmt.Errorf("zero %s: %w", path, err)
	}
	return f, nil
}

// zeroBlock is never changed, so all logs share it.
var zeroBlock [zeroBlockBytes]byte

// writeZeroes zeroes f from start to end.
func writeZeroes(f vfs.File, start, end int64) error {
	for at := start; at < end; at += zeroBlockBytes {
		if _, err := f.WriteAt(zeroBlock[:min(zeroBlockBytes, end-at)], at); err != nil {
			return err
		}
	}
	return nil
}

// rollOver creates a new active segment with space for need bytes. The order matters: first the new segment is made
// durable, then the seal is written to the old one, then batches may go to the new one. So a sealed segment without a
// successor is damage, and so is a segment that has batches although the one before it is not sealed.
func (l *Log) rollOver(need int64) error {
	// Recovery takes a successor as proof that all batches before the seal were synced.
	if err := l.Sync(); err != nil {
		return err
	}
	f, s, err := l.createSegment(l.active().id+1, need, l.oldestNeeded())
	if err != nil {
		return err
	}
	if err := l.seal(); err != nil {
		f.Close()
		return fmt.Errorf("seal segment %d: %w", l.active().id, err)
	}
	old := l.file
	l.file = f
	l.writer.Use(f)
	// Resetting tidies marks the log as busy, so that trimSpares keeps its spare files.
	l.segments, l.tidies = append(l.segments, s), 0
	if err := old.Close(); err != nil {
		return fmt.Errorf("close segment %d: %w", s.id-1, err)
	}
	return nil
}

// seal ends the active segment with a batch that has no records and the seal flag.
func (l *Log) seal() error {
	l.buf = beginBatch(l.buf)
	l.bufFlags, l.bufNeedsSync = flagSeal, true
	return l.write()
}

// oldestNeeded returns the id of the first segment with live records, or of the active one.
func (l *Log) oldestNeeded() uint64 {
	last := len(l.segments) - 1
	for i := range last {
		if l.segments[i].live > 0 {
			return l.segments[i].id
		}
	}
	return l.segments[last].id
}

// removeUnneeded removes the segments that a synced batch has declared unneeded (those before durableOldest), and
// forgets the tombstones in them. It removes the oldest first and syncs the directory after each, so that no crash can
// leave a gap.
func (l *Log) removeUnneeded() error {
	for l.segments[0].id < l.durableOldest.Load() {
		s := l.segments[0]
		invariant.Check(len(l.segments) > 1 && s.live == 0,
			"raft log: removing segment %d with %d live bytes", s.id, s.live)
		if err := l.removeSegment(s); err != nil {
			return err
		}
		l.segments = l.segments[1:]
		for key, id := range l.tombstones {
			if id == s.id {
				delete(l.tombstones, key)
			}
		}
	}
	return nil
}

// removeSegment deletes the file of a segment without live records, and syncs the directory. If the file has the
// standard size and the log lacks spares, it is renamed to a spare instead: reusing it saves zeroing a new file.
func (l *Log) removeSegment(s segment) error {
	path, spare := l.path(segmentName(s.id)), spareName(s.id)
	// After a crash between the rename and the directory sync, a segment may exist under both names.
	known := slices.Contains(l.spares, spare)
	if s.size == l.opts.SegmentBytes && len(l.spares) < l.maxSpares() && !known {
		if err := l.opts.FS.Rename(path, l.path(spare)); err != nil {
			return fmt.Errorf("retire %s: %w", path, err)
		}
		l.spares = append(l.spares, spare)
	} else if err := l.opts.FS.Remove(path); err != nil {
		return fmt.Errorf("remove %s: %w", path, err)
	}
	l.counters.RemovedSegments++
	l.counters.Syncs++
	l.opts.Logger.Debug("raft log segment removed", "file", path)
	return l.syncDir(l.dir)
}

// syncDir syncs a directory, so that the creation, renaming or removal of its files survives a power failure.
func (l *Log) syncDir(dir string) error {
	d, err := l.opts.FS.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("open directory %s: %w", dir, err)
	}
	if err := d.Sync(); err != nil {
		d.Close()
		return fmt.Errorf("sync directory %s: %w", dir, err)
	}
	return d.Close()
}
