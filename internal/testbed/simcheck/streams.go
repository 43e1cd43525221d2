package simcheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// StreamID is the id of an entry of a stream.
type StreamID struct{ Ms, Seq uint64 }

// Compare returns -1, 0 or 1, as id is lower than, equal to or higher than other.
func (id StreamID) Compare(other StreamID) int {
	return cmp.Or(cmp.Compare(id.Ms, other.Ms), cmp.Compare(id.Seq, other.Seq))
}

// StreamEntry is an entry of a stream. No two entries are added with the same value.
type StreamEntry struct {
	ID    StreamID
	Value string
}

// StreamStep is what a client does with a stream.
type StreamStep uint8

// The steps. Those from DeliverEntries on are steps of a consumer of a group.
const (
	AddEntry       StreamStep = iota + 1
	TrimEntries               // removes the entries below an id
	ReadEntries               // reads those behind an id, in order
	DeliverEntries            // gets entries that are new to the group
	ClaimEntries              // takes over pending entries
	ListPending               // reads the consumer's own pending entries
	AckEntries
)

// String names the step.
func (s StreamStep) String() string {
	return [...]string{"", "add", "trim", "read", "deliver", "claim", "list", "acknowledge"}[s]
}

// StreamEvent is one step of a client with the stream, and its result.
type StreamEvent struct {
	Client int // also the name of the consumer
	Step   StreamStep
	// Call and Return are when the step was sent and answered; Return is Never if the outcome is unknown.
	Call, Return time.Duration
	Outcome      katakv.Outcome
	// ID is the id behind which a read begins, or below which entries are trimmed.
	ID StreamID
	// Entries are those that the step was about, or that it returned.
	Entries []StreamEntry
	// Limited means that there may be more entries than a read returned.
	Limited bool
	Group   string
	// Until is how long, at least, a step without entries has waited at the shard's leader; zero if unknown.
	Until time.Duration
	// Unread means that a step without entries may have been answered without a look at the stream.
	Unread bool
}

// String describes the step in one line.
func (h *StreamEvent) String() string {
	return fmt.Sprintf("c%d %v..%v: %v %v %v %v: %v",
		h.Client, h.Call, h.Return, h.Step, h.Group, h.ID, h.Entries, h.Outcome)
}

// streamEntry is everything known about one entry.
type streamEntry struct {
	StreamEntry
	add  *StreamEvent
	seen bool
}

// streamHistory is a history of one stream, put in order.
type streamHistory struct {
	check.Findings
	events  []StreamEvent
	byValue map[string]*streamEntry
	// entries are those that the stream certainly had, by id.
	entries []*streamEntry
	trims   []*StreamEvent
}

// Streams checks what happened to the entries of one stream, and to the groups that read it. The history must end with
// a read of the whole stream. groups describes its groups after that.
//
//   - Ids grow: an entry that is added after another one was acknowledged has a higher id.
//   - Each value has one id, and no entry comes from nowhere.
//   - Who reads on from an id gets all entries behind it, in order and without a gap, except those that were trimmed.
//   - Nobody waits in vain while there are entries.
//   - What [streamHistory.checkGroup] says of groups.
func Streams(events []StreamEvent, groups map[string]StreamGroup) error {
	h := &streamHistory{events: events, byValue: make(map[string]*streamEntry)}
	h.collect()
	h.checkIDs()
	for i := range events {
		if e := &events[i]; e.Step == ReadEntries && e.Outcome == katakv.OutcomeApplied {
			h.checkRead(e)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		h.checkGroup(name, groups[name])
	}
	return h.Err()
}

// collect finds out which entries there were.
func (h *streamHistory) collect() {
	for i := range h.events {
		switch e := &h.events[i]; {
		case e.Step == AddEntry:
			added := &streamEntry{StreamEntry: e.Entries[0], add: e, seen: e.Outcome == katakv.OutcomeApplied}
			h.byValue[added.Value] = added
		case e.Step == TrimEntries && e.Outcome != katakv.OutcomeNotApplied:
			h.trims = append(h.trims, e)
		}
	}
	for i := range h.events {
		e := &h.events[i]
		if e.Step == AddEntry || e.Step == AckEntries {
			continue
		}
		for _, got := range e.Entries {
			switch known := h.byValue[got.Value]; {
			case known == nil || known.add.Call > e.Return || known.add.Outcome == katakv.OutcomeNotApplied:
				h.Add("an entry from nowhere: %v in %v", got, e)
			case !known.seen:
				known.ID, known.seen = got.ID, true
			case known.ID != got.ID:
				h.Add("%q has the ids %v and %v, the latter in %v", got.Value, known.ID, got.ID, e)
			}
		}
	}
	for _, value := range slices.Sorted(maps.Keys(h.byValue)) {
		if e := h.byValue[value]; e.seen {
			h.entries = append(h.entries, e)
		}
	}
	slices.SortFunc(h.entries, func(a, b *streamEntry) int { return a.ID.Compare(b.ID) })
}

// checkIDs compares the order of the ids with the order in which the entries were added.
func (h *streamHistory) checkIDs() {
	// From the highest id down, earliest is the entry that was acknowledged first.
	var earliest *streamEntry
	for i, e := range slices.Backward(h.entries) {
		if i > 0 && h.entries[i-1].ID == e.ID {
			h.Add("two entries have one id: %v; %v", h.entries[i-1].add, e.add)
		}
		if earliest != nil && earliest.add.Return < e.add.Call {
			h.Add("ids go back: %v; then %v", earliest.add, e.add)
		}
		if earliest == nil || e.add.Return < earliest.add.Return {
			earliest = e
		}
	}
}

// trimmed returns the id below which entries may be gone at a time, and the one below which they must be.
func (h *streamHistory) trimmed(since, at time.Duration) (may, must StreamID) {
	for _, t := range h.trims {
		if t.Call < at && may.Compare(t.ID) < 0 {
			may = t.ID
		}
		if t.Return < since && must.Compare(t.ID) < 0 {
			must = t.ID
		}
	}
	return may, must
}

// checkRead compares what a read returned with the entries that it must have found.
func (h *streamHistory) checkRead(read *StreamEvent) {
	if len(read.Entries) == 0 && read.Unread {
		return
	}
	last := read.ID
	for _, e := range read.Entries {
		if e.ID.Compare(last) <= 0 {
			h.Add("read out of order: %v behind %v in %v", e, last, read)
			return
		}
		last = e.ID
	}
	may, must := h.trimmed(read.Call, read.Return)
	if len(read.Entries) > 0 && read.Entries[0].ID.Compare(must) < 0 {
		h.Add("trimmed below %v, but there: %v", must, read)
	}
	from, _ := slices.BinarySearchFunc(h.entries, read.ID, func(e *streamEntry, id StreamID) int {
		return cmp.Or(e.ID.Compare(id), -1) // the read begins behind its id
	})
	got := read.Entries
	for _, e := range h.entries[from:] {
		if len(got) > 0 && got[0].ID == e.ID {
			got = got[1:]
			continue
		}
		// Once there is an entry, no other one can get a lower id.
		if behind := e.ID.Compare(last) > 0; behind &&
			(read.Limited && len(read.Entries) > 0 || e.add.Return >= max(read.Call, read.Until)) {
			continue
		}
		if e.ID.Compare(may) >= 0 {
			h.Add("%v is missing in %v", e.add, read)
			return
		}
	}
}
