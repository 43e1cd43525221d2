package dbsize

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// MaxSummedSubkeys limits how many subkeys are read to count what the deletion of some subkeys frees. After a larger
// one, everything is counted anew outside the core.
const MaxSummedSubkeys = 1 << 16

// Shard is what a [Tracker] reads. The shard keeps any error of a read, and fails the entry with it.
type Shard interface {
	// Pending returns the pending entry as it is now.
	Pending() Entry
	// LastWrite returns the position of the pending entry's last write of an engine key.
	LastWrite(key []byte) int
	// ReadBefore returns the value under an engine key before the pending entry. get reads the engine.
	ReadBefore(key []byte, get func(engine.Reader, []byte) ([]byte, error)) (value []byte, present bool)
	// ScanBefore visits some subkeys of a value as they were before the pending entry, except those in deleted.
	ScanBefore(of layout.ValueID, span engine.Span, deleted []engine.Span, visit func(key, value []byte) bool)
}

// Entry describes the effects of the pending entry.
type Entry struct {
	Index katakv.Index
	// Flushed are the ranges that are deleted before Writes. Ranges repeats the Writes that delete part of a value.
	Flushed, Ranges []engine.Span
	Writes          []layout.Write
	// DeletedSubkeys counts the deletions of single subkeys.
	DeletedSubkeys int
}

// growth is what the entry at index changes.
type growth struct {
	index   katakv.Index
	sizes   [layout.Databases]Size
	flushed [layout.Databases]bool
	large   []largeChange
}

// largeChange changes the bytes of the subkeys of a large string or collection, or deletes it.
type largeChange struct {
	of    layout.ValueID
	bytes int64
	gone  bool
}

// counter computes the growth of the pending entry. Each write is counted once.
type counter struct {
	growth
	// recount is set if the entry changes the sizes in a way that is not counted.
	recount bool
	counted int // how many of [Entry.Writes] were looked at
	ranges  int // how many of those are in [Entry.Ranges]
	// subkeys is the entry's change in the bytes of each value's subkeys.
	subkeys map[layout.ValueID]int64
	// isLarge marks the values that the entry leaves large, and wasSmall those of [Tracker.MarkSmall].
	isLarge, wasSmall map[layout.ValueID]bool
	// known maps the position of the first write that [Tracker.CountDeletion] has counted to that of its last.
	known map[int]int
}

// put sets a key in a map that may be nil. Most entries need none of the counter's maps.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

// Begin starts an entry.
func (t *Tracker) Begin() { t.pending, t.ended = counter{}, nil }

// MarkSmall must be called for a value that was not large before the entry, if the entry may delete it as a range. It
// has no running total, so its subkeys must be read to learn what the deletion frees. t may be nil.
func (t *Tracker) MarkSmall(of layout.ValueID) {
	if t != nil {
		put(&t.pending.wasSmall, of, true)
	}
}

// NoteGrowth must be called when the record next replaces old, of the same long string. t may be nil.
func (t *Tracker) NoteGrowth(database uint8, s katakv.Slot, old, next *layout.Record) {
	if t != nil && next.IsLarge() && !old.IsLarge() {
		t.MarkSmall(next.ValueID(database, s))
	}
}

// CountDeletion counts the deletion of a key of known size, which the writes in the positions [from, to) make. They are
// not counted again, which would read what they delete.
func (t *Tracker) CountDeletion(database uint8, bytes, from, to int) {
	t.pending.sizes[database].add(Size{Bytes: -int64(bytes), Keys: -1})
	put(&t.pending.known, from, to-1)
}

// Count counts the writes that were added to the pending entry since the last call. It reports whether [Tracker.Bytes]
// is exact. If not, the entry frees more than that shows.
func (t *Tracker) Count() (exact bool) {
	c, entry := &t.pending, t.shard.Pending()
	if c.counted == 0 && entry.DeletedSubkeys > MaxSummedSubkeys {
		c.recount = true // reading the old size of so many subkeys would block the core
		return false
	}
	c.index = entry.Index
	if c.counted == 0 && len(entry.Flushed) > 0 {
		t.countFlushes(entry.Flushed)
	}
	for ; c.counted < len(entry.Writes); c.counted++ {
		last, isKnown := c.known[c.counted]
		if isKnown {
			c.counted = last
		} else {
			t.countWrite(&entry, c.counted)
		}
	}
	return !c.recount
}

// End completes the count of the pending entry, with the changes to the running totals of large values.
func (t *Tracker) End() {
	c := &t.pending
	exact := t.Count()
	for of, change := range c.subkeys {
		if c.isLarge[of] && change != 0 {
			c.large = append(c.large, largeChange{of: of, bytes: change})
		}
	}
	if exact {
		t.ended = new(c.growth)
	}
	*c = counter{}
}

// countFlushes restarts a database at zero if it is flushed in all slots of the shard. If only some slots are flushed,
// the freed size is unknown.
func (t *Tracker) countFlushes(spans []engine.Span) {
	for database := range uint8(layout.Databases) {
		if !t.Counts(database) {
			continue
		}
		all := layout.DatabaseIn(t.slots, layout.PrefixRecord, database)
		for _, span := range spans {
			coversAll := bytes.Compare(span.Start, all.Start) <= 0 && bytes.Compare(span.End, all.End) >= 0
			if coversAll {
				t.pending.flushed[database] = true
			} else if span.Overlaps(all) {
				t.pending.recount = true
			}
		}
	}
}

func (t *Tracker) countWrite(entry *Entry, at int) {
	c, w := &t.pending, &entry.Writes[at]
	isRecord, isRange := layout.IsRecordKey(w.Key), w.Effect == layout.EffectDeleteRange
	earlier := entry.Ranges[:c.ranges]
	isNextRange := isRange && c.ranges < len(entry.Ranges) && bytes.Equal(w.Key, entry.Ranges[c.ranges].Start)
	if isNextRange {
		c.ranges++
	}
	isCounted := (isRecord || layout.IsSubkey(w.Key)) && t.Counts(layout.DatabaseOf(w.Key))
	switch {
	case !isCounted:
	case isRange:
		t.countRange(w, earlier)
	case t.shard.LastWrite(w.Key) != at: // a later write of the same key counts
	case isRecord:
		t.countRecord(w)
	default:
		t.countSubkey(w)
	}
}

// countRecord subtracts the old record and adds the new one. It starts the running total of a value that becomes large.
func (t *Tracker) countRecord(w *layout.Write) {
	c, database := &t.pending, layout.DatabaseOf(w.Key)
	var was layout.Record
	old, present := t.shard.ReadBefore(w.Key, engine.Reader.GetShared)
	if present {
		c.sizes[database].add(Size{Bytes: -int64(len(w.Key) + len(old)), Keys: -1})
		was, _ = layout.DecodeRecord(old) // of a damaged record nothing is known
	}
	if w.Record == nil {
		return
	}
	c.sizes[database].add(Size{Bytes: int64(len(w.Key) + w.Record.Bytes()), Keys: 1})
	if !w.Record.IsLarge() {
		return
	}
	of := w.Record.ValueID(database, layout.SlotOf(w.Key))
	put(&c.isLarge, of, true)
	becomesLarge := was.Creation == of.Creation && !was.IsLarge()
	if becomesLarge {
		c.large = append(c.large, largeChange{of: of, bytes: t.sumSubkeys(of, of.Span(), nil)})
	}
}

// countSubkey adds the new size of a subkey, and subtracts the old one.
func (t *Tracker) countSubkey(w *layout.Write) {
	of, _ := layout.SplitSubkey(w.Key)
	change := 0
	if w.Effect == layout.EffectPut {
		change = len(w.Key) + len(w.Value)
	}
	if of.Creation.Index() != t.pending.index { // a value that this entry has created has no older subkeys
		old, present := t.shard.ReadBefore(w.Key, engine.Reader.Get)
		if present {
			change -= len(w.Key) + len(old)
		}
	}
	t.pending.addSubkeyBytes(of, int64(change))
}

func (c *counter) addSubkeyBytes(of layout.ValueID, change int64) {
	c.sizes[of.Database].Bytes += change
	put(&c.subkeys, of, c.subkeys[of]+change)
}

// countRange subtracts a range of subkeys, except what earlier ranges of the entry have deleted. For a part of a value,
// or for a small one, it reads the subkeys. For a whole large value, the running total is subtracted later.
func (t *Tracker) countRange(w *layout.Write, earlier []engine.Span) {
	c := &t.pending
	of, name := layout.SplitSubkey(w.Key)
	if len(name) > 0 { // the range of a whole value starts at its bare prefix
		c.addSubkeyBytes(of, -t.sumSubkeys(of, engine.Span{Start: w.Key, End: w.Value}, earlier))
		return
	}
	c.sizes[of.Database].Bytes -= c.subkeys[of] // what this entry has written to the value
	delete(c.subkeys, of)
	if c.wasSmall[of] {
		c.sizes[of.Database].Bytes -= t.sumSubkeys(of, of.Span(), nil)
		return
	}
	c.large = append(c.large, largeChange{of: of, gone: true})
}

// sumSubkeys returns the bytes that [Shard.ScanBefore] visits. It gives up after MaxSummedSubkeys.
func (t *Tracker) sumSubkeys(of layout.ValueID, span engine.Span, deleted []engine.Span) (sum int64) {
	left := MaxSummedSubkeys
	t.shard.ScanBefore(of, span, deleted, func(key, value []byte) bool {
		sum += int64(len(key) + len(value))
		left--
		return left > 0
	})
	if left == 0 {
		t.pending.recount = true
	}
	return sum
}
