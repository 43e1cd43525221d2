package raftlog

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

const (
	// liveDivisor decides when the oldest segment is worth emptying: when at most a fourth of it is live, so that much
	// more space is freed than is written.
	liveDivisor = 4

	// oversizedFactor and oversizedSlack define when the log is much larger than its live records. Then the oldest
	// segment is emptied however full it is. Each moved byte is paid for by several appended ones.
	oversizedFactor = 4
	oversizedSlack  = 8 // segments

	// movedBatchBytes is the size at which a batch of moved records is written.
	movedBatchBytes = 1 << 20
)

// Tidy reclaims space. The log writer calls it when there is nothing to append, and now and then under load. It empties
// the oldest segment if that is worthwhile, only one in each call, so that the next Append waits little. It removes
// segments without live records and spares that an idle log does not need, and writes an empty batch if the last batch
// is not known to be synced. When nothing is left to do, a call costs nothing. Any error is final.
func (l *Log) Tidy() error {
	if l.err != nil {
		return l.err
	}
	// Compaction adds the bytes that it moves to this size, by which the check for a stalled disk allows more time.
	defer l.appending.Store(0)
	if err := l.trimSpares(); err != nil {
		return l.fail("remove a spare segment", err)
	}
	return l.tidy()
}

// tidy does one step of log compaction. If that is worthwhile, it copies the live records of the oldest needed segment
// to the end of the log. It then removes the segments that are no longer needed.
func (l *Log) tidy() error {
	if l.worthMoving() {
		if err := l.moveOldest(); err != nil {
			return l.fail("move records", err)
		}
	}
	// Only a later batch proves that a batch was synced. Without the empty one, damage to the last records of an idle
	// log would pass for a torn tail, and be cut silently. The batch also records which segment is the oldest needed,
	// which allows the removal of those before it. After unsynced batches it would prove nothing, and is postponed.
	if l.UnsyncedBytes() == 0 && (!l.endsWithEmptyBatch || l.oldestNeeded() > l.durableOldest.Load()) {
		if err := l.writeEmpty(); err != nil {
			return err
		}
	}
	if err := l.removeUnneeded(); err != nil {
		return l.fail("remove segments", err)
	}
	return nil
}

// firstLive returns the first segment with live records. Those before it can be removed without moving anything.
func (l *Log) firstLive() *segment { return l.segmentOf(location{segment: uint32(l.oldestNeeded())}) }

// worthMoving reports whether compaction should copy the live records out of the oldest needed segment: if few are left
// in it, or if the whole log has grown too large. Segments are removed only oldest first, so a few live records there
// keep all later segments on the disk.
func (l *Log) worthMoving() bool {
	s := l.firstLive()
	if s.id == l.active().id {
		return false
	}
	return s.live <= s.end/liveDivisor || l.oversized()
}

// oversized reports whether the segment files are much larger than the records that are still needed. Compaction then
// empties the oldest segment however full it is, which bounds the disk usage.
func (l *Log) oversized() bool {
	var live, size int64
	for i := range l.segments {
		live += l.segments[i].live
		size += l.segments[i].size
	}
	return size > oversizedFactor*live+oversizedSlack*l.opts.SegmentBytes
}

// moveOldest compacts the log: it appends the live (still needed) records of the oldest needed segment again, in order.
// Then nothing in that segment is live, and removeUnneeded can remove it after the next sync.
func (l *Log) moveOldest() error {
	// A copy: moving lowers the segment's live bytes, and a rollover may reallocate l.segments.
	source := *l.firstLive()
	l.appending.Add(source.live) // until Append or Tidy returns, the check for a stalled disk allows time for these
	name := segmentName(source.id)
	f, err := l.opts.FS.Open(l.path(name))
	if err != nil {
		return fmt.Errorf("open %s: %w", name, err)
	}
	defer f.Close()
	m := mover{log: l, source: source.id}
	var data []byte
	for i, live := range l.liveBlocks(&source) {
		if !live {
			continue
		}
		start, end := int64(source.blockStarts[i]), source.blockEnd(i)
		data = slices.Grow(data[:0], int(end-start))[:end-start]
		if _, err := f.ReadAt(data, start); err != nil {
			return fmt.Errorf("read %d bytes at %d of %s: %w", len(data), start, name, err)
		}
		if err := m.moveBatches(data, int(start)); err != nil {
			return err
		}
	}
	if err := m.flush(); err != nil {
		return err
	}
	left := l.segmentOf(location{segment: uint32(source.id)}).live
	invariant.Check(left == 0, "raft log: %d live bytes left in segment %d after moving", left, source.id)
	l.counters.MovedBytes += source.live
	return nil
}

// liveBlocks reports for each block of a segment (a range of whole batches) whether it has a record that a replica
// still needs. Compaction reads only those blocks from the disk.
func (l *Log) liveBlocks(s *segment) []bool {
	live := make([]bool, len(s.blockStarts))
	mark := func(p location) {
		if uint64(p.segment) == s.id {
			live[s.blockOf(p.offset)] = true
		}
	}
	for _, r := range l.replicas {
		mark(r.hardState)
		mark(r.snapshot)
		for _, e := range r.entries {
			mark(e)
		}
	}
	return live
}

// mover copies live records of one segment to the end of the log.
type mover struct {
	log     *Log
	source  uint64
	records []byte // of the source's batch that is being read
	rec     record
	// started says that a batch was begun at the end of the log; capacity is how many bytes still fit into it.
	started  bool
	capacity int
}

// moveBatches copies the live (still needed) records of the batches in data to the end of the log. data was read from
// offset of the segment that is being compacted. These batches were synced, so an invalid one is damage and never a
// torn write.
func (m *mover) moveBatches(data []byte, offset int) error {
	for len(data) > 0 {
		b, err := parseFirstBatch(data, offset, m.source)
		if err == nil {
			err = m.moveBatch(b)
		}
		if err != nil {
			return m.log.damaged(segmentName(m.source), offset, err)
		}
		data, offset = data[b.end-offset:], b.end
	}
	return nil
}

// moveBatch decodes one batch of the segment that is being compacted, and copies its live (still needed) records to the
// end of the log.
func (m *mover) moveBatch(b batch) error {
	// moveRun copies encoded entries directly from these bytes.
	m.records = b.records
	d := decoder{in: b.records}
	base := b.offset + batchHeaderBytes
	for {
		ok, err := d.next(&m.rec)
		if !ok || err != nil {
			return err
		}
		if err := m.moveRecord(base); err != nil {
			return err
		}
	}
}

// moveRecord copies the live parts of the current record, m.rec, from the segment that is being compacted to the end of
// the log, and points the in-memory index at the copy. A record is live only if the index has exactly its location:
// otherwise a later record has replaced it. base is the offset of the batch's records in the source.
func (m *mover) moveRecord(base int) error {
	l, rec := m.log, &m.rec
	r := l.replicas[rec.key]
	if r == nil {
		return nil
	}
	here := location{segment: uint32(m.source), offset: uint32(base + rec.start), bytes: uint32(rec.end - rec.start)}
	switch {
	case rec.kind == kindHardState && r.hardState == here:
		if err := m.reserve(0); err != nil {
			return err
		}
		start := len(l.buf)
		l.buf = appendHardState(l.buf, kindMoved, rec.key, rec.hardState)
		l.setHardState(r, l.locationOf(start, len(l.buf)))
	case rec.kind == kindSnapshot && r.snapshot == here:
		if err := m.reserve(0); err != nil {
			return err
		}
		start := len(l.buf)
		l.buf = appendSnapshot(l.buf, kindMoved, rec.key, rec.mark)
		// Only the location changes. setSnapshot would also drop the replica's entries.
		l.dropLive(r.snapshot)
		r.snapshot = l.locationOf(start, len(l.buf))
		l.addLive(r.snapshot)
	case rec.kind == kindEntries:
		return m.moveEntries(r, base)
	}
	return nil
}

// moveEntries copies the live Raft entries of the current record, m.rec, to the end of the log, for compaction. A
// record holds consecutive indexes, so each contiguous run of live entries becomes a record of its own.
func (m *mover) moveEntries(r *replicaState, base int) error {
	rec := &m.rec
	live := func(i int) bool {
		index := rec.first + katakv.Index(i)
		if index < r.first || index >= r.first+katakv.Index(len(r.entries)) {
			return false
		}
		// The index alone is not enough: Raft may have overwritten this entry with another one at the same index.
		p := r.entries[index-r.first]
		return uint64(p.segment) == m.source && p.offset == uint32(base+rec.entries[i].start)
	}
	for i := 0; i < len(rec.entries); i++ {
		if !live(i) {
			continue
		}
		end := i + 1
		for end < len(rec.entries) && live(end) {
			end++
		}
		if err := m.moveRun(r, base, i, end); err != nil {
			return err
		}
		i = end
	}
	return nil
}

// moveRun appends the entries [i, end) of the current record, m.rec, to the log as one moved record, and points the
// in-memory index at the copies. Their encoded bytes are contiguous, so they are copied without being encoded again.
func (m *mover) moveRun(r *replicaState, base, i, end int) error {
	l, rec := m.log, &m.rec
	raw := m.records[rec.entries[i].start:rec.entries[end-1].end]
	if err := m.reserve(len(raw)); err != nil {
		return err
	}
	first := rec.first + katakv.Index(i)
	l.buf = appendEntriesHead(l.buf, kindMoved, rec.key, first, end-i)
	// shift converts an offset in the source's batch to one in the new batch.
	shift := len(l.buf) - rec.entries[i].start
	l.buf = append(l.buf, raw...)
	for j, e := range rec.entries[i:end] {
		at := &r.entries[first-r.first+katakv.Index(j)]
		l.dropLive(*at)
		*at = l.locationOf(e.start+shift, e.end+shift)
		l.addLive(*at)
	}
	return nil
}

// reserve makes sure that the batch of moved records has space for one more record, with size bytes besides its header.
// It writes a full batch and starts a new one if necessary. It must precede the encoding, because starting a batch may
// roll over to a new segment, which changes the record's location.
func (m *mover) reserve(size int) error {
	size += maxRecordHeadBytes
	if m.started && size > m.capacity {
		if err := m.flush(); err != nil {
			return err
		}
	}
	if !m.started {
		// A small segment has few live records, so do not reserve a whole large batch for them.
		m.capacity = max(size, int(min(movedBatchBytes, m.log.opts.SegmentBytes/liveDivisor)))
		if err := m.log.begin(int64(m.capacity)); err != nil {
			return err
		}
		m.started = true
	}
	m.capacity -= size
	m.log.counters.MovedRecords++
	return nil
}

// flush writes the batch of records that compaction has copied so far, if one is started.
func (m *mover) flush() error {
	if !m.started {
		return nil
	}
	m.started = false
	if err := m.log.writeUnlessEmpty(); err != nil {
		return fmt.Errorf("batch of moved records: %w", err)
	}
	return nil
}
