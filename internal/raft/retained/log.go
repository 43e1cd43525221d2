package retained

import (
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// Log is the index of one replica's retained entries. The zero value is empty.
type Log struct {
	// chunks are ascending and contiguous.
	chunks []chunk
	// files are all open files, the oldest first. Those before the file of the first chunk are unused.
	files []File
	// loaded has the entries of the chunks that were read, by their first index.
	loaded  map[uint64][]*raftpb.Entry
	running *Job
}

// chunk is a run of entries of one term, which is read as a whole.
type chunk struct {
	first, last uint64
	// previousTerm is the term of the entry before the first.
	term, previousTerm uint64

	file          File
	offset, bytes int64
	checksum      uint32
	// end is the size of all chunks up to and including this one, counted since the Log was last empty.
	end int64
}

// Empty reports whether no entry is retained.
func (l *Log) Empty() bool { return len(l.chunks) == 0 }

// Base returns the index of the entry before the first one. The Log must not be empty.
func (l *Log) Base() uint64 { return l.chunks[0].first - 1 }

// Last returns the index of the last entry, or zero.
func (l *Log) Last() uint64 {
	if l.Empty() {
		return 0
	}
	return l.chunks[len(l.chunks)-1].last
}

// find returns the position of the first chunk that ends at or after index.
func (l *Log) find(index uint64) int {
	at, _ := slices.BinarySearchFunc(l.chunks, index, func(c chunk, index uint64) int {
		return cmp.Compare(c.last, index)
	})
	return at
}

// Term returns the term of the entry at an index from Base to Last.
func (l *Log) Term(index uint64) uint64 {
	c := &l.chunks[l.find(index)]
	if index < c.first {
		return c.previousTerm
	}
	return c.term
}

// Loaded returns the entries from an index, which must be retained, to the end of its chunk. It returns none if that
// chunk is not in memory.
func (l *Log) Loaded(index uint64) []*raftpb.Entry {
	first := l.chunks[l.find(index)].first
	entries := l.loaded[first]
	if entries == nil {
		return nil
	}
	return entries[index-first:]
}

// BytesAfter returns the stored size of the chunks that have entries after an index.
func (l *Log) BytesAfter(index uint64) int64 {
	chunks := l.chunks[l.find(index+1):]
	if len(chunks) == 0 {
		return 0
	}
	return chunks[len(chunks)-1].end - chunks[0].end + chunks[0].bytes
}

// Release drops the chunks that have no entry after an index. A later job frees their space.
func (l *Log) Release(index uint64) {
	l.chunks = l.chunks[l.find(index+1):]
	if l.Empty() {
		l.Clear()
	}
}

// Clear drops all entries. A later job frees their space.
func (l *Log) Clear() { l.chunks, l.loaded = nil, nil }

// Reader is a member that is being sent retained entries.
type Reader struct {
	// Next is the index of the entry that it needs next.
	Next uint64
	// AheadBytes is how much should be in memory from there on. One chunk always is.
	AheadBytes int64
}

// readAhead drops the chunks from memory that no reader needs next, and returns the needed ones that are not loaded.
func (l *Log) readAhead(readers []Reader) (missing []chunk) {
	wanted := map[uint64]bool{}
	for _, r := range readers {
		if l.Empty() || r.Next <= l.Base() {
			continue
		}
		left := r.AheadBytes
		for _, c := range l.chunks[l.find(r.Next):] {
			if !wanted[c.first] && l.loaded[c.first] == nil {
				missing = append(missing, c)
			}
			wanted[c.first] = true
			left -= c.memoryBytes()
			if left <= 0 {
				break
			}
		}
	}
	maps.DeleteFunc(l.loaded, func(first uint64, _ []*raftpb.Entry) bool { return !wanted[first] })
	return missing
}

// Running reports whether a job has not been finished yet.
func (l *Log) Running() bool { return l.running != nil }

// Append describes entries to add to a Log.
type Append struct {
	// Entries must follow the last retained entry, if there is one. They must not change.
	Entries []*raftpb.Entry
	// PreviousTerm is the term of the entry before them.
	PreviousTerm uint64
	// Create returns a new file, if one is needed.
	Create func() (File, error)
}

// Next returns the next job, or nil if there is nothing to do. No job may be running. add may have no entries.
func (l *Log) Next(add Append, readers []Reader) *Job {
	if len(l.files) == 0 && len(add.Entries) == 0 {
		return nil
	}
	missing := l.readAhead(readers)
	unused := len(l.files)
	if !l.Empty() {
		unused = slices.Index(l.files, l.chunks[0].file)
	}
	if unused == 0 && len(missing) == 0 && len(add.Entries) == 0 {
		return nil
	}
	j := &Job{log: l, unused: slices.Clone(l.files[:unused]), read: missing, add: add}
	l.files = slices.Delete(l.files, 0, unused)
	if !l.Empty() {
		j.tail = l.chunks[len(l.chunks)-1]
		// Space is freed by whole files. One that holds half of the entries gets no more, so a growing log has few
		// files, and one that is being read still frees its space step by step.
		j.extendsTail = 2*(j.tail.offset+j.tail.bytes) < l.BytesAfter(0)
	}
	l.running = j
	return j
}

// Finish includes the result of the running job. last is the index up to which the caller has no entries itself: if the
// job has appended entries that end before it, they are useless.
func (l *Log) Finish(last uint64) error {
	j := l.running
	l.running = nil
	if j.created != nil {
		l.files = append(l.files, j.created)
	}
	if j.err != nil {
		l.Clear()
		return j.err
	}
	if len(j.written) > 0 && j.written[len(j.written)-1].last >= last {
		l.chunks = append(l.chunks, j.written...)
	}
	if len(j.loaded) > 0 && !l.Empty() {
		maps.Copy(j.loaded, l.loaded)
		l.loaded = j.loaded
	}
	return nil
}
