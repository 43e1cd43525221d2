package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
)

// Recovered is what a log contains when it is opened.
type Recovered struct {
	// Replicas are sorted by (Shard, Replica).
	Replicas []RecoveredReplica
	// Tombstones are the destroyed replicas that the log still knows, sorted. It forgets a replica when none of its
	// records are on the disk any more.
	Tombstones []ReplicaKey
	// TornBytes is the size of a torn tail that was cut: a batch that was never synced.
	TornBytes int64
}

// RecoveredReplica is what the log knows of one replica. The caller owns all of it.
type RecoveredReplica struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	// HardState is nil if none was ever appended. Its Commit is lowered to the last index that the log knows: that of
	// Entries, else of Snapshot, else 0. The caller raises it to the applied index.
	HardState *raftpb.HardState
	Snapshot  SnapshotMark
	// Entries are contiguous and end at the last index. They begin after Snapshot.Index, or later if released entries
	// were removed, but no later than the last released index. They may contain entries that were released before the
	// restart. Of those that [Options.Replay] reports as applied, only the last one is here, without its data.
	Entries []*raftpb.Entry
}

// segmentFile is the contents of a segment file.
type segmentFile struct {
	id   uint64
	name string
	data []byte
}

// Open opens the log in dir, which it creates if absent, and returns its contents, which are synced. It changes files
// only if everything is valid except for a torn tail; else it returns a *DamagedError.
func Open(dir string, opts Options) (*Log, Recovered, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, Recovered{}, err
	}
	l := &Log{dir: dir, opts: opts, replicas: map[ReplicaKey]*replicaState{}, tombstones: map[ReplicaKey]uint64{}}
	l.writer.Direct = opts.direct
	rec, err := l.open()
	if err != nil {
		if l.file != nil {
			l.writer.Close()
			l.file.Close() // the first error is the one to report
		}
		return nil, Recovered{}, fmt.Errorf("open raft log %s: %w", dir, err)
	}
	return l, rec, nil
}

// open recovers the log at startup. It replays and verifies all segment files, deletes obsolete ones, cuts a torn tail,
// and opens the last segment for appending, or creates the first one. It returns the Raft state of all replicas.
func (l *Log) open() (Recovered, error) {
	if err := l.makeDir(); err != nil {
		return Recovered{}, err
	}
	ids, spares, err := l.list()
	if err != nil {
		return Recovered{}, err
	}
	p := newReplay()
	found, err := l.read(ids, p)
	if err != nil {
		return Recovered{}, err
	}
	// From here on the log is known to be valid, and files may be changed.
	for _, id := range found.obsolete {
		if err := l.opts.FS.Remove(l.path(segmentName(id))); err != nil {
			return Recovered{}, fmt.Errorf("remove %s: %w", segmentName(id), err)
		}
	}
	// Invariant: everything that Open returns is durable. After a crash of the process alone, files and batches may be
	// only in the page cache. Raft would act on them, and a later power failure would take back a vote or an
	// acknowledged entry. So the directory, the last seal and the active segment are synced again.
	if err := l.syncDir(l.dir); err != nil {
		return Recovered{}, err
	}
	if err := l.adoptSpares(spares); err != nil {
		return Recovered{}, err
	}
	l.segments = found.segments
	if err := l.syncSealed(); err != nil {
		return Recovered{}, err
	}
	if len(l.segments) == 0 {
		f, s, err := l.createSegment(firstSegment, 0, firstSegment)
		if err != nil {
			return Recovered{}, err
		}
		l.file, l.segments = f, []segment{s}
	} else if err := l.openActive(found); err != nil {
		return Recovered{}, err
	}
	l.writer.Use(l.file)
	// A segment is removed only after this process has written a batch that allows it.
	l.durableOldest.Store(l.segments[0].id)
	l.endsWithEmptyBatch = p.lastBatchEmpty || len(found.segments) == 0
	return p.finish(l, found)
}

// load reads a whole segment file into memory, for recovery. It overwrites buffer if that is large enough, so that one
// buffer can serve all segments in turn.
func (l *Log) load(id uint64, buffer []byte) (segmentFile, error) {
	img := segmentFile{id: id, name: segmentName(id)}
	f, err := l.opts.FS.Open(l.path(img.name))
	if err != nil {
		return img, fmt.Errorf("open %s: %w", img.name, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return img, fmt.Errorf("stat %s: %w", img.name, err)
	}
	img.data = slices.Grow(buffer[:0], int(info.Size()))[:info.Size()]
	if _, err := io.ReadFull(f, img.data); err != nil {
		return img, fmt.Errorf("read %s: %w", img.name, err)
	}
	return img, nil
}

// scan is the result of reading all segment files.
type scan struct {
	segments  []segment
	tail      segmentFile // the last file of segments
	obsolete  []uint64    // ids of segments that were never finished, or are not needed any more
	tornBytes int64
}

// read replays the segment files with the given sorted ids into p, for recovery. It returns a DamagedError if a needed
// segment is missing or damaged. It changes nothing on disk: files that the caller may delete are returned as obsolete.
func (l *Log) read(ids []uint64, p *replay) (scan, error) {
	var out scan
	if len(ids) == 0 {
		return out, nil
	}
	start := len(ids) - 1 // of the segments without a gap that end with the newest
	for start > 0 && ids[start-1]+1 == ids[start] {
		start--
	}
	needed := ids[start:]
	var err error
	out.tail, err = l.load(needed[len(needed)-1], nil)
	if err != nil {
		return out, err
	}
	newest, err := l.checkNewest(out.tail)
	if err != nil {
		return out, err
	}
	// A segment is removed only after a batch in a later one has allowed it. So a lone segment without batches is
	// either the first of a new log, or proof that its predecessor was lost.
	if len(needed) == 1 && newest != inUse {
		if needed[0] != firstSegment {
			return out, l.damaged(segmentName(needed[0]-1), 0, errMissing)
		}
		out.obsolete = []uint64{firstSegment}
		return out, nil
	}
	for i, id := range needed {
		sealed, err := l.readSegment(id, len(needed)-1-i, newest, p, &out)
		if err != nil {
			return out, err
		}
		if !sealed {
			// The log ends here. A successor is left over from an interrupted rollover: readSegment has checked that it
			// has no batches.
			out.obsolete = append(out.obsolete, needed[i+1:]...)
			break
		}
	}
	// The last batch names the oldest segment with live records. That tells a lost file from one that was removed on
	// purpose. Files before a gap are harmless only if they are older than that.
	if needed[0] > p.oldest {
		return out, l.damaged(segmentName(needed[0]-1), 0, errMissing)
	}
	for _, id := range ids[:start] {
		if id >= p.oldest {
			return out, l.damaged(segmentName(needed[0]-1), 0, errMissing)
		}
		out.obsolete = append(out.obsolete, id)
	}
	return out, nil
}

// newestState says how far the newest segment file was written when the process ended.
type newestState int

const (
	unfinished newestState = iota // no valid header and no batch: a crash while it was created
	unused                        // a valid header and no batch
	inUse                         // at least one batch
)

// checkNewest reports how far the newest segment file was written before the process ended. Recovery needs that to tell
// an interrupted rollover, which is harmless, from lost data.
func (l *Log) checkNewest(img segmentFile) (newestState, error) {
	_, headerErr := parseSegmentHeader(img.data, img.id)
	if errors.Is(headerErr, ErrVersion) {
		return unfinished, l.damaged(img.name, 0, headerErr)
	}
	_, batches := findBatch(img.data, segmentHeaderBytes-1, img.id)
	// The header is synced before any batch is written. So an invalid header is damage if batches follow it, and
	// otherwise the trace of a crash while the file was created.
	switch {
	case headerErr != nil && batches:
		return unfinished, l.damaged(img.name, 0, fmt.Errorf("%w: %w", errHeader, headerErr))
	case headerErr != nil:
		return unfinished, nil
	case batches:
		return inUse, nil
	}
	return unused, nil
}

// readSegment replays one segment, which has the given number of successors. It returns whether the segment is sealed,
// so that the log continues in the next one. If it is not sealed, it is the tail of the log, and a successor must never
// have been used.
func (l *Log) readSegment(id uint64, successors int, newest newestState, p *replay, out *scan) (bool, error) {
	img, err := l.load(id, out.tail.data) // the replay keeps no bytes of the previous segment
	if err != nil {
		return false, err
	}
	header, err := parseSegmentHeader(img.data, id)
	if err != nil {
		return false, l.damaged(img.name, 0, err)
	}
	if p.oldest == 0 {
		p.oldest = header.oldest
	}
	s := segment{id: id, size: int64(len(img.data))}
	sealed, cause, err := l.readBatches(img, &s, p)
	if err != nil {
		return false, err
	}
	out.segments = append(out.segments, s)
	end := int(s.end)
	out.tail = img
	switch {
	case sealed && successors == 0:
		return false, l.damaged(segmentName(id+1), 0, errMissing)
	case sealed:
		return true, nil // the successor was durable before the seal, so its header must be valid
	case successors > 1 || successors == 1 && newest == inUse:
		return false, l.damaged(img.name, end, fmt.Errorf("%w: %w", errUnsealed, cause))
	}
	// This segment is the tail of the log. The rest of it is torn, unless something shows that it had been synced.
	if at, ok := findBatch(img.data, end, id); ok {
		// Cutting here would drop synced entries or a vote, and the node could vote twice in a term.
		return false, l.damaged(img.name, end,
			fmt.Errorf("%w, and the batch at offset %d records that it was synced", cause, at))
	}
	if looksTorn(img.data, end, id) {
		if successors == 1 && newest == unfinished {
			// A successor is created only after a sync. Once it has a valid header, only the seal can be torn.
			return false, l.damaged(img.name, end,
				fmt.Errorf("%w, and segment %d was begun after it was synced", cause, id+1))
		}
		out.tornBytes = tornBytes(img.data, end)
	}
	return false, nil
}

// readBatches replays the valid batches of a segment file into p. It records in s their end, and the blocks in which
// compaction will read them. It stops at the seal, or at the first invalid batch and then returns the cause.
func (l *Log) readBatches(img segmentFile, s *segment, p *replay) (sealed bool, cause, err error) {
	for end := segmentHeaderBytes; ; {
		s.end = int64(end)
		b, cause := parseBatch(img.data, end, img.id)
		if errors.Is(cause, ErrVersion) {
			return false, nil, l.damaged(img.name, end, cause)
		}
		if cause != nil {
			// Not an error yet: the unused rest of a segment, a torn write and damage all look like this. readSegment
			// tells them apart.
			return false, cause, nil
		}
		if err := p.batch(img.id, b); err != nil {
			// The checksum was right, so this is no torn write.
			return false, nil, l.damaged(img.name, end, err)
		}
		s.addBatch(s.end)
		end = b.end
		if b.sealed {
			s.end = int64(end)
			return true, nil, nil
		}
	}
}

// tornBytes returns the length of the batch that was being written at offset, limited to the file's size.
func tornBytes(data []byte, offset int) int64 {
	length := int64(batchHeaderBytes) + int64(binary.LittleEndian.Uint32(data[offset+8:]))
	return min(length, int64(len(data)-offset))
}

// syncSealed syncs the last sealed segment. If only the process had died, the seal may still be in the page cache
// alone. After a power failure the segment would then be unsealed although its successor has batches.
func (l *Log) syncSealed() error {
	if len(l.segments) < 2 {
		return nil
	}
	path := l.path(segmentName(l.segments[len(l.segments)-2].id))
	f, err := l.opts.FS.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	if err := f.Sync(); err != nil {
		f.Close()
		return fmt.Errorf("sync %s: %w", path, err)
	}
	l.counters.Syncs++
	return f.Close()
}

// openActive opens the last segment for writing, zeroes everything after its last batch, and syncs it: if only the
// process had died, the recovered batches may still be in the page cache alone.
func (l *Log) openActive(found scan) error {
	a, data := l.active(), found.tail.data
	path := l.path(found.tail.name)
	f, err := l.opts.FS.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	l.file = f
	// A truncated file has no space for its seal.
	minSize := max(l.opts.SegmentBytes, a.end+sealBytes)
	tooSmall := a.size < minSize
	a.size = max(a.size, minSize)
	// The whole rest is zeroed, not only the torn batch, so that no old bytes there can ever be taken for a batch.
	rest := data[a.end:]
	if tooSmall || bytes.Count(rest, []byte{0}) < len(rest) {
		if found.tornBytes > 0 {
			l.opts.Logger.Warn("truncated a torn batch at the end of the raft log: it was never synced",
				"file", path, "offset", a.end, "bytes", found.tornBytes)
		}
		if err := writeZeroes(f, a.end, a.size); err != nil {
			return fmt.Errorf("clear the tail of %s: %w", path, err)
		}
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", path, err)
	}
	l.counters.Syncs++
	return nil
}

// damaged returns a DamagedError, or a plain error for an unknown version, which is not damage.
func (l *Log) damaged(name string, offset int, cause error) error {
	if errors.Is(cause, ErrVersion) {
		return fmt.Errorf("%s: %w", l.path(name), cause)
	}
	return &DamagedError{File: l.path(name), Offset: int64(offset), Cause: cause}
}
