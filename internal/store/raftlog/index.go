package raftlog

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// On the path of every append, invariant.Check is called inside an if. Otherwise each call would allocate its
// arguments.

// location is where a live record, or one live entry of a record, is. The zero location means none, as segment ids
// begin at 1.
type location struct{ segment, offset, bytes uint32 }

// replicaState is the index of a replica's live records.
//
//	mark            entries[0]              entries[len-1]
//	  |                 |                        |
//	--+---- released ---+------------------------+---> next
//	                  first
//
// Invariant: entries is empty or first+len(entries) == next; mark.Index < first.
//
// Invariant: the last entry stays live until it is truncated, a snapshot mark replaces it, or the replica is destroyed.
// So the recovered entries end at the last index, not at an older one that happened to be in a newer segment.
type replicaState struct {
	key       ReplicaKey
	hardState location
	snapshot  location
	mark      SnapshotMark
	first     katakv.Index
	next      katakv.Index // index of the next entry; 0 until the last index is known
	entries   []location
	// term and vote are those of the last HardState that was appended since Open.
	term, vote uint64
}

// replica returns the state of a replica, and creates it if needed.
func (l *Log) replica(key ReplicaKey) *replicaState {
	r := l.replicas[key]
	if r == nil {
		r = &replicaState{key: key}
		l.replicas[key] = r
	}
	return r
}

// segmentOf returns the segment file that contains p, or nil for the zero location. Segment ids have no gaps, so the
// distance from the oldest id is the position in l.segments.
func (l *Log) segmentOf(p location) *segment {
	if p.segment == 0 {
		return nil
	}
	at := uint64(p.segment) - l.segments[0].id
	if at >= uint64(len(l.segments)) {
		invariant.Check(false, "raft log: live record in segment %d, which is gone", p.segment)
	}
	return &l.segments[at]
}

// addLive counts the record at p as live (still needed for recovery), which keeps its segment from being removed.
func (l *Log) addLive(p location) {
	if s := l.segmentOf(p); s != nil {
		s.live += int64(p.bytes)
		l.counters.LiveRecords++
	}
}

// dropLive subtracts an obsolete record from the live bytes of its segment. A segment can be removed once it and all
// older ones have no live bytes.
func (l *Log) dropLive(p location) {
	if s := l.segmentOf(p); s != nil {
		s.live -= int64(p.bytes)
		l.counters.LiveRecords--
		if s.live < 0 {
			invariant.Check(false, "raft log: segment %d has %d live bytes", s.id, s.live)
		}
	}
}

func (l *Log) setHardState(r *replicaState, p location) {
	l.dropLive(r.hardState)
	r.hardState = p
	l.addLive(p)
}

// setSnapshot updates the in-memory index for a snapshot mark that is stored at p. The state engine durably holds the
// replica's state up to the mark, so all its entries and its previous mark become obsolete, and its log continues after
// the mark.
func (l *Log) setSnapshot(r *replicaState, mark SnapshotMark, p location) {
	invariant.Check(mark.Index >= r.mark.Index, "raft log: %v %v: snapshot mark %d follows %d",
		r.key.Shard, r.key.Replica, mark.Index, r.mark.Index)
	for _, e := range r.entries {
		l.dropLive(e)
	}
	l.dropLive(r.snapshot)
	r.snapshot, r.mark = p, mark
	r.entries, r.first, r.next = nil, mark.Index+1, mark.Index+1
	l.addLive(p)
}

// truncateFrom drops a replica's entries from index first on from the in-memory index, before the caller appends
// entries that begin at first. Such entries exist only when Raft overwrites a conflicting suffix. Their bytes stay on
// the disk, but no longer count as live.
func (l *Log) truncateFrom(r *replicaState, first katakv.Index) {
	// New entries must neither reach into the snapshot nor leave a gap. r.next is 0 while the last index is unknown.
	if first <= r.mark.Index || r.next != 0 && first > r.next {
		invariant.Check(false, "raft log: %v %v: entry %d does not continue a log at %d, snapshot mark %d",
			r.key.Shard, r.key.Replica, first, r.next-1, r.mark.Index)
	}
	keep := 0
	if first > r.first {
		keep = min(len(r.entries), int(first-r.first))
	}
	for _, e := range r.entries[keep:] {
		l.dropLive(e)
	}
	r.entries = r.entries[:keep]
	if keep == 0 {
		r.first = first
	}
	r.next = first
}

// pushEntry adds the location of entry r.next.
func (l *Log) pushEntry(r *replicaState, p location) {
	r.entries = append(r.entries, p)
	r.next++
	l.addLive(p)
}

// releaseTo drops a replica's entries before upTo from the in-memory index, so that their segments can be removed. The
// state engine has flushed them. The entry at upTo stays: after a restart, the core uses its term to check that the log
// continues the engine's state.
func (l *Log) releaseTo(r *replicaState, upTo katakv.Index) {
	if len(r.entries) == 0 || upTo <= r.first {
		return
	}
	// The last entry always stays, because recovery learns the replica's last index from it.
	n := len(r.entries) - 1
	if count := upTo - r.first; count < katakv.Index(n) {
		n = int(count)
	}
	for _, e := range r.entries[:n] {
		l.dropLive(e)
	}
	r.entries = r.entries[n:]
	r.first += katakv.Index(n)
}

// removeReplica drops all records of a destroyed replica from the in-memory index, so that their space can be
// reclaimed. It records that the replica's tombstone is in the active segment, and the log forgets the replica when
// that segment is removed.
func (l *Log) removeReplica(key ReplicaKey) {
	if r := l.replicas[key]; r != nil {
		for _, e := range r.entries {
			l.dropLive(e)
		}
		l.dropLive(r.hardState)
		l.dropLive(r.snapshot)
		delete(l.replicas, key)
	}
	l.tombstones[key] = l.active().id
}
