package raftlog

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// The checks on the path of every append stand behind an if: their arguments would be allocated each time.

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

// segmentOf returns the segment that contains p, or nil if p is none.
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

// addLive counts the record at p as live, and dropLive reverses that.
func (l *Log) addLive(p location) {
	if s := l.segmentOf(p); s != nil {
		s.live += int64(p.bytes)
	}
}

func (l *Log) dropLive(p location) {
	if s := l.segmentOf(p); s != nil {
		s.live -= int64(p.bytes)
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

// setSnapshot lets r's log continue after mark, and drops all entries.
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

// truncateFrom drops the entries from index first on, which new ones replace.
func (l *Log) truncateFrom(r *replicaState, first katakv.Index) {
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

// releaseTo drops the entries before upTo, but never the last one. The entry at upTo stays: with its term the core
// checks that the log continues the engine's state.
func (l *Log) releaseTo(r *replicaState, upTo katakv.Index) {
	if len(r.entries) == 0 || upTo <= r.first {
		return
	}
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

// removeReplica drops a destroyed replica and records that its tombstone is in the active segment.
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
