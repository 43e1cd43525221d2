package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// When all nodes are rolled back to a disk snapshot, log indexes and Raft terms are used a second time, for other
// changes. Timelines tell the two uses apart. Each leader of a shard with a history starts a timeline with a random id,
// so an index and the id of its timeline identify the whole log up to that index.
//
//	index      11  12  13 | 14  15  16 | 17
//	term        2   2   2 |  3   3   3 |  4       14 and 17 are Raft's empty entries; 15 starts timeline b
//	timeline    a   a   a |  b   b   b |  none yet
//
// A timeline ends with its term. The entries after it belong to the next timeline, and cannot be read from the history
// until an entry has started that one. Timeline 0 covers the log before the first timeline was started.

// maxTimelines is how many timelines a shard remembers. Each election adds one, and the record is read with each page
// of changes. A position that is older than all of them counts as trimmed.
const maxTimelines = 1024

// Timeline is the part of a shard's log from Start up to the next timeline.
type Timeline struct {
	ID    katakv.TimelineID
	Start katakv.Index
}

// Timelines are the timelines that lead to the state of a shard. They are one record, with big endian numbers:
//
//	end(u64), then for each timeline, oldest first: id(u64) start(u64)
type Timelines struct {
	// List is in ascending order of Start, and never empty.
	List []Timeline
	// End is the last index of the newest timeline, or zero while that timeline continues.
	End katakv.Index
}

const timelineBytes = 16

// OnlyTimelineZero returns the timelines of a shard that has never started one.
func OnlyTimelineZero() Timelines { return Timelines{List: []Timeline{{}}} }

// At returns the timeline of an index and the last index of that timeline. ok is false if the index is older than all
// remembered timelines, or if its timeline has not been started yet.
func (t Timelines) At(index katakv.Index) (id katakv.TimelineID, last katakv.Index, ok bool) {
	i := sort.Search(len(t.List), func(i int) bool { return t.List[i].Start > index }) - 1
	if i < 0 || index > t.last(i) {
		return 0, 0, false
	}
	return t.List[i].ID, t.last(i), true
}

// Extent returns the first and the last index of a timeline. ok is false if it is not one of these timelines.
func (t Timelines) Extent(id katakv.TimelineID) (first, last katakv.Index, ok bool) {
	for i, timeline := range slices.Backward(t.List) {
		if timeline.ID == id {
			return timeline.Start, t.last(i), true
		}
	}
	return 0, 0, false
}

// mayContain reports whether a reader's position is consistent with this replica's log. The position is the next index
// to read, and the id of the timeline on which the reader reached it. The result is false if a rollback has abandoned
// that position, or if this replica lags. A position that cannot be checked is accepted: one without a timeline, or one
// that is older than all remembered timelines.
func (t Timelines) mayContain(next katakv.Index, id katakv.TimelineID) bool {
	if id == 0 {
		return true
	}
	first, last, ok := t.Extent(id)
	// A reader that has read its whole timeline is at last+1.
	return ok && first <= next && next <= last+1 || !ok && next <= t.List[0].Start
}

// last returns the last index of the i-th timeline, or the highest possible index if that timeline has not ended.
func (t Timelines) last(i int) katakv.Index {
	switch {
	case i+1 < len(t.List):
		return t.List[i+1].Start - 1
	case t.End != 0:
		return t.End
	}
	return katakv.MaxRevision.Index()
}

// Through returns the timelines as they were while the one with this id, which must be among them, continued.
func (t Timelines) Through(id katakv.TimelineID) Timelines {
	return Timelines{List: t.List[:1+slices.IndexFunc(t.List, func(l Timeline) bool { return l.ID == id })]}
}

// Encode returns the stored record of a shard's timelines, by which readers of the change log detect a rollback: the
// last index of the newest timeline (zero while it continues), and then the id and first index of each.
func (t Timelines) Encode() []byte {
	data := binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(t.List)*timelineBytes), uint64(t.End))
	for _, timeline := range t.List {
		data = binary.BigEndian.AppendUint64(data, uint64(timeline.ID))
		data = binary.BigEndian.AppendUint64(data, uint64(timeline.Start))
	}
	return data
}

// DecodeTimelines decodes the result of [Timelines.Encode].
func DecodeTimelines(data []byte) (Timelines, error) {
	if len(data) < 8+timelineBytes || (len(data)-8)%timelineBytes != 0 {
		return Timelines{}, fmt.Errorf("corrupt timeline record: invalid length %d", len(data))
	}
	t := Timelines{End: katakv.Index(binary.BigEndian.Uint64(data)), List: make([]Timeline, 0, len(data)/timelineBytes)}
	for field := range slices.Chunk(data[8:], timelineBytes) {
		next := Timeline{
			ID:    katakv.TimelineID(binary.BigEndian.Uint64(field)),
			Start: katakv.Index(binary.BigEndian.Uint64(field[8:])),
		}
		if n := len(t.List); n > 0 && next.Start <= t.List[n-1].Start {
			return Timelines{}, errors.New("corrupt timeline record: timelines are out of order")
		}
		t.List = append(t.List, next)
	}
	return t, nil
}

// ReadTimelines returns a shard's timelines as of an applied index, which the caller has read from r before. The newest
// timeline in the result ends at that index or earlier. r may be an engine that is written concurrently.
func ReadTimelines(r engine.Reader, shard katakv.ShardID, applied katakv.Index) (Timelines, error) {
	t, _, err := storedTimelines(r, shard)
	if err != nil {
		return Timelines{}, err
	}
	// The stored record may be newer than applied, so timelines that have started since are dropped.
	for len(t.List) > 1 && t.List[len(t.List)-1].Start > applied {
		t.List, t.End = t.List[:len(t.List)-1], 0
	}
	if t.End == 0 || t.End > applied {
		t.End = applied
	}
	return t, nil
}

// storedTimelines reads a shard's list of timelines from the engine. If the shard has never started a timeline, found
// is false, and the result has only timeline 0, which covers the whole log.
func storedTimelines(r engine.Reader, shard katakv.ShardID) (t Timelines, found bool, err error) {
	data, err := r.Get(layout.MetaKey(shard, layout.SubTimelines))
	if errors.Is(err, engine.ErrNotFound) {
		return OnlyTimelineZero(), false, nil
	}
	if err == nil {
		t, err = DecodeTimelines(data)
	}
	if err != nil {
		return Timelines{}, false, fmt.Errorf("read the timelines of %v: %w", shard, err)
	}
	return t, true, nil
}

// ReadTimeline is like [Read], but stops at the end of the timeline that contains the index from, and returns that
// timeline's id. One id thus identifies all visited entries, which lets the reader detect a later rollback. t comes
// from [ReadTimelines]. If from is beyond t.End, nothing is read, next is from, and id is the timeline of the preceding
// index.
func ReadTimeline(
	r engine.Reader, shard katakv.ShardID, t Timelines, from katakv.Index, maxBytes int,
	visit func(index katakv.Index, payload []byte) bool,
) (id katakv.TimelineID, next katakv.Index, err error) {
	id, last, ok := t.At(from)
	switch oldest := t.List[0].Start; {
	case from < oldest:
		return 0, oldest, fmt.Errorf("the timelines of %v start at index %d, after %d: %w", shard, oldest,
			from, ErrTrimmed)
	case !ok:
		id, _, _ = t.At(from - 1)
		return id, from, nil
	}
	next, err = Read(r, shard, from, maxBytes, func(index katakv.Index, payload []byte) bool {
		return index <= last && visit(index, payload)
	})
	if err != nil {
		return 0, next, err
	}
	return id, min(next, last+1), nil
}
