package raftlog

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
)

// replay rebuilds the replicas from the records of the log, in order. Of an entry it keeps only the location.
//
// A normal record replaces older ones: a HardState the previous one, a snapshot mark all entries before it in the log,
// and entries those from their first index on. A moved record only fills a gap. The package comment explains why that
// is right whichever segments were removed. As entries in between may have been removed or moved, a replica's entries
// are runs with gaps while the log is read. Only the run that ends at the last index is kept.
type replay struct {
	replicas       map[ReplicaKey]*replayedReplica
	tombstones     map[ReplicaKey]uint64
	oldest         uint64 // the oldest segment needed, according to the last batch
	lastBatchEmpty bool   // and it records that everything before it was synced
}

// replayedReplica is the state of one replica while its records are read.
type replayedReplica struct {
	hardState   hardState
	hardStateAt location
	mark        SnapshotMark
	markAt      location
	runs        []run // by first index, without overlap; two may be adjacent
}

// run is a sequence of entries with consecutive indexes. It is never empty.
type run struct {
	first   katakv.Index
	entries []location
}

// end is the index after the last entry.
func (r *run) end() katakv.Index { return r.first + katakv.Index(len(r.entries)) }

func newReplay() *replay {
	return &replay{replicas: map[ReplicaKey]*replayedReplica{}, tombstones: map[ReplicaKey]uint64{}}
}

// batch applies the records of one verified batch of a segment to the replicas that recovery is rebuilding. It fails
// for a malformed record, and for a record of a destroyed replica, whose id is never reused.
func (p *replay) batch(segment uint64, b batch) error {
	p.oldest, p.lastBatchEmpty = b.oldest, b.synced == b.offset
	d, base := decoder{in: b.records}, b.offset+batchHeaderBytes
	var rec record
	for {
		ok, err := d.next(&rec)
		if !ok || err != nil {
			return err
		}
		p.lastBatchEmpty = false
		if _, destroyed := p.tombstones[rec.key]; destroyed && rec.kind != kindTombstone {
			return errDestroyed
		}
		p.record(segment, base, &rec)
	}
}

// record applies one log record to the state that recovery is rebuilding for its replica. base is the offset of its
// batch's records in the segment. A moved record is a copy that compaction made of an older record. It only supplies
// what is absent, because its original or a newer record may have been replayed already.
func (p *replay) record(segment uint64, base int, rec *record) {
	if rec.kind == kindTombstone {
		delete(p.replicas, rec.key)
		p.tombstones[rec.key] = segment
		return
	}
	r := p.replicas[rec.key]
	if r == nil {
		r = &replayedReplica{}
		p.replicas[rec.key] = r
	}
	at := func(start, end int) location {
		return location{segment: uint32(segment), offset: uint32(base + start), bytes: uint32(end - start)}
	}
	switch rec.kind {
	case kindHardState:
		if !rec.moved || r.hardStateAt.segment == 0 {
			r.hardState, r.hardStateAt = rec.hardState, at(rec.start, rec.end)
		}
	case kindSnapshot:
		if !rec.moved {
			r.runs = nil
		}
		if !rec.moved || r.markAt.segment == 0 {
			r.mark, r.markAt = rec.mark, at(rec.start, rec.end)
		}
	case kindEntries:
		// A normal record repeats what Raft did: it overwrites the log from its first index on. A moved record is a
		// copy of old entries that comes after newer ones in the file. If it truncated too, it would drop those.
		if !rec.moved {
			r.truncateFrom(rec.first)
		}
		for i, e := range rec.entries {
			r.addIfAbsent(rec.first+katakv.Index(i), at(e.start, e.end))
		}
	}
}

// truncateFrom drops the replayed entries from index first on, as Raft did when it overwrote them. It works backward
// through the runs (sequences of consecutive entries), and removes a run rather than leave it empty.
func (r *replayedReplica) truncateFrom(first katakv.Index) {
	for n := len(r.runs); n > 0 && r.runs[n-1].end() > first; n = len(r.runs) {
		last := &r.runs[n-1]
		if last.first >= first {
			r.runs = r.runs[:n-1]
			continue
		}
		last.entries = last.entries[:first-last.first]
	}
}

// addIfAbsent adds a replayed entry unless the replica already has one at its index. Compaction copies old entries to
// the end of the log, so entries can arrive out of order or twice. They are therefore kept in sorted runs of
// consecutive indexes: the entry extends a run or begins a new one.
func (r *replayedReplica) addIfAbsent(index katakv.Index, at location) {
	// after is the first run that ends at or above index: the only one that can hold it or be extended by it.
	after := sort.Search(len(r.runs), func(i int) bool { return r.runs[i].end() >= index })
	if after < len(r.runs) && r.runs[after].first <= index && index < r.runs[after].end() {
		return
	}
	next := after // where a new run that begins at index belongs
	if after < len(r.runs) && r.runs[after].end() == index {
		next = after + 1
		// Adjacent runs are not merged yet, so the next run may begin with this index and hold the entry already.
		if next == len(r.runs) || r.runs[next].first > index {
			r.runs[after].entries = append(r.runs[after].entries, at)
		}
		return
	}
	r.runs = append(r.runs, run{})
	copy(r.runs[next+1:], r.runs[next:])
	r.runs[next] = run{first: index, entries: []location{at}}
}

// lastRun returns the entries that recovery hands to Raft: the longest sequence without a gap that ends at the last
// index, less the entries that the snapshot mark covers.
func (r *replayedReplica) lastRun() run {
	n := len(r.runs)
	if n == 0 {
		return run{}
	}
	// Raft needs a log without gaps. Runs before the last gap can be dropped: only released entries are ever removed,
	// and the state engine has flushed those and all before them.
	start := n - 1
	for start > 0 && r.runs[start-1].end() == r.runs[start].first {
		start--
	}
	merged := r.runs[start]
	for _, next := range r.runs[start+1:] {
		merged.entries = append(merged.entries, next.entries...)
	}
	if merged.first <= r.mark.Index {
		drop := min(r.mark.Index+1-merged.first, katakv.Index(len(merged.entries)))
		merged.first, merged.entries = merged.first+drop, merged.entries[drop:]
	}
	return merged
}

// recovered returns a replayed replica as [Open] reports it: its HardState and its snapshot mark. entries are those
// of lastRun.
func (r *replayedReplica) recovered(key ReplicaKey, entries run) RecoveredReplica {
	out := RecoveredReplica{Shard: key.Shard, Replica: key.Replica, Snapshot: r.mark}
	last := r.mark.Index
	if len(entries.entries) > 0 {
		last = entries.end() - 1
	}
	if r.hardStateAt.segment != 0 {
		// Raft would panic if Commit were above the last index. That happens when committed entries were released and
		// removed; the caller then takes Commit from the applied index.
		term, vote, commit := r.hardState.term, r.hardState.vote, min(r.hardState.commit, uint64(last))
		out.HardState = &raftpb.HardState{Term: &term, Vote: &vote, Commit: &commit}
	}
	return out
}

// finish ends recovery. It builds l's in-memory index of live records from the replayed replicas, and returns their
// Raft state for the caller of Open. l.segments must be set, because the live bytes are counted for each segment.
func (p *replay) finish(l *Log, found scan) (Recovered, error) {
	out := Recovered{TornBytes: found.tornBytes}
	for _, key := range sortedKeys(p.replicas) {
		from := p.replicas[key]
		entries := from.lastRun()
		out.Replicas = append(out.Replicas, from.recovered(key, entries))
		r := l.replica(key)
		r.hardState, r.snapshot, r.mark = from.hardStateAt, from.markAt, from.mark
		l.addLive(r.hardState)
		l.addLive(r.snapshot)
		// The log continues after the snapshot mark, or at the first recovered entry if that is later.
		if from.mark.Index != 0 {
			r.first, r.next = from.mark.Index+1, from.mark.Index+1
		}
		if len(entries.entries) > 0 {
			r.first, r.next, r.entries = entries.first, entries.end(), entries.entries
		}
		for _, at := range r.entries {
			l.addLive(at)
		}
	}
	l.tombstones = p.tombstones
	out.Tombstones = sortedKeys(p.tombstones)
	contents := &Contents{log: l, replicas: out.Replicas, buffer: found.tail.data}
	return out, contents.load()
}

// sortedKeys returns the keys of m by shard, then replica.
func sortedKeys[V any](m map[ReplicaKey]V) []ReplicaKey {
	return slices.SortedFunc(maps.Keys(m), func(a, b ReplicaKey) int {
		return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Replica, b.Replica))
	})
}
