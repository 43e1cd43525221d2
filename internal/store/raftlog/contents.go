package raftlog

import (
	"cmp"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
)

// loadedEntryBytes is the memory that a loaded entry takes in addition to its size on the disk.
const loadedEntryBytes = 160

// Contents reads the entries of a log from its files, with the memory of one segment. It is valid during
// [Options.Replay].
type Contents struct {
	log      *Log
	replicas []RecoveredReplica // without their entries
	buffer   []byte
}

// StoredReplica describes what the log has of one replica.
type StoredReplica struct {
	Key      ReplicaKey
	Snapshot SnapshotMark
	// Commit is an index up to which the entries are known to be committed.
	Commit  katakv.Index
	Entries Span
}

// Entry is an entry of Raft, for readers of the log that use Raft no further.
type Entry = raftpb.Entry

// Span is the entries from First to Last. It is empty if Last is less than First.
type Span struct{ First, Last katakv.Index }

// Replicas returns the replicas that have entries, sorted by (Shard, Replica).
func (c *Contents) Replicas() []StoredReplica {
	var stored []StoredReplica
	for i := range c.replicas {
		from := &c.replicas[i]
		r := c.log.replicas[from.key()]
		if len(r.entries) > 0 {
			stored = append(stored, StoredReplica{
				Key: r.key, Snapshot: r.mark, Commit: katakv.Index(from.HardState.GetCommit()),
				Entries: Span{First: r.first, Last: r.next - 1},
			})
		}
	}
	return stored
}

func (r *RecoveredReplica) key() ReplicaKey { return ReplicaKey{Shard: r.Shard, Replica: r.Replica} }

// TailStart returns the lowest index from which a replica's entries fit into so many bytes of memory.
func (c *Contents) TailStart(key ReplicaKey, bytes int) katakv.Index {
	r := c.log.replicas[key]
	for i, at := range slices.Backward(r.entries) {
		bytes -= int(at.bytes) + loadedEntryBytes
		if bytes < 0 {
			return r.first + katakv.Index(i) + 1
		}
	}
	return r.first
}

// cursor has the locations of a replica's entries that a scan has yet to visit, from the index next on.
type cursor struct {
	key  ReplicaKey
	next katakv.Index
	left []location
}

// Scan calls visit for the entries in spans that the log has, until visit returns an error. The entries of each replica
// come in order, and belong to the caller.
func (c *Contents) Scan(spans map[ReplicaKey]Span, visit func(ReplicaKey, *raftpb.Entry) error) error {
	var cursors []*cursor
	for _, key := range sortedKeys(spans) {
		r := c.log.replicas[key]
		first, last := max(spans[key].First, r.first), min(spans[key].Last, r.next-1)
		if len(r.entries) > 0 && first <= last {
			cursors = append(cursors, &cursor{key: key, next: first, left: r.entries[first-r.first : last+1-r.first]})
		}
	}
	// All replicas advance together, so that a segment is usually read once. Only moved entries lead back.
	for len(cursors) > 0 {
		bySegment := func(a, b *cursor) int { return cmp.Compare(a.left[0].segment, b.left[0].segment) }
		img, err := c.loadVerified(slices.MinFunc(cursors, bySegment).left[0])
		if err != nil {
			return err
		}
		for _, cur := range cursors {
			err = cur.advance(img, visit)
			if err != nil {
				return err
			}
		}
		cursors = slices.DeleteFunc(cursors, func(cur *cursor) bool { return len(cur.left) == 0 })
	}
	return nil
}

// loadVerified reads the segment that has a location, and checks its batches again.
func (c *Contents) loadVerified(at location) (segmentFile, error) {
	s := c.log.segmentOf(at)
	img, err := c.log.load(s.id, c.buffer)
	if err != nil {
		return img, err
	}
	c.buffer = img.data
	for offset := segmentHeaderBytes; int64(offset) < s.end; {
		b, err := parseBatch(img.data, offset, s.id)
		if err != nil {
			return img, c.log.damaged(img.name, offset, err)
		}
		offset = b.end
	}
	return img, nil
}

// advance visits the cursor's next entries for as long as they are in a segment.
func (cur *cursor) advance(img segmentFile, visit func(ReplicaKey, *raftpb.Entry) error) error {
	for len(cur.left) > 0 && uint64(cur.left[0].segment) == img.id {
		d := decoder{in: img.data, at: int(cur.left[0].offset)}
		e, err := d.entry()
		if err == nil {
			err = visit(cur.key, e.build(cur.next))
		}
		if err != nil {
			return err
		}
		cur.next, cur.left = cur.next+1, cur.left[1:]
	}
	return nil
}

// load calls [Options.Replay], and then fills in [RecoveredReplica.Entries].
func (c *Contents) load() (err error) {
	var applied map[ReplicaKey]katakv.Index
	if c.log.opts.Replay != nil {
		applied, err = c.log.opts.Replay(c)
		if err != nil {
			return err
		}
	}
	spans := make(map[ReplicaKey]Span)
	for _, r := range c.Replicas() {
		// The term of the applied entry shows whether the log continues the caller's state.
		spans[r.Key] = Span{First: min(applied[r.Key], r.Entries.Last), Last: math.MaxUint64}
	}
	byKey := make(map[ReplicaKey]*RecoveredReplica, len(c.replicas))
	for i := range c.replicas {
		byKey[c.replicas[i].key()] = &c.replicas[i]
	}
	return c.Scan(spans, func(key ReplicaKey, e *raftpb.Entry) error {
		if katakv.Index(e.GetIndex()) <= applied[key] {
			e.Data = nil
		}
		byKey[key].Entries = append(byKey[key].Entries, e)
		return nil
	})
}
