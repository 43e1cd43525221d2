package tablemap

import (
	"iter"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// layers is an immutable arrangement of all SSTables that Pebble had at one time.
type layers struct {
	newestFirst stack
	// flushed is a sequence number up to which the tables have all of Pebble's records.
	flushed pebble.SeqNum
	// reading is read-locked during a lookup or scan. It is write-locked, and never unlocked, before tables are closed.
	reading sync.RWMutex
}

// stack has layers of tables, newest first. The tables of a layer do not overlap, and are in the order of their keys.
type stack [][]place

// place is the key range of one table.
type place struct {
	start, end string // end is not in the span
	// endHead has the first bytes of end, which decide most comparisons without a further access to memory.
	endHead uint64
	table   *table // nil: it is not open
}

func placeOf(info *pebble.SSTableInfo, t *table) place {
	p := place{start: string(info.Smallest.UserKey), end: string(info.Largest.UserKey), table: t}
	if !info.Largest.IsExclusiveSentinel() {
		p.end += "\x00"
	}
	p.endHead = headOf([]byte(p.end))
	return p
}

// headOf returns the first eight bytes of a key as a number that sorts like them.
func headOf(key []byte) uint64 { return pebble.DefaultComparer.AbbreviatedKey(key) }

// firstEndingAfter returns the index of the first table in a layer whose key range ends after a key.
func firstEndingAfter(layer []place, key []byte) int {
	head := headOf(key)
	return sort.Search(len(layer), func(i int) bool {
		p := &layer[i]
		return head < p.endHead || head == p.endHead && string(key) < p.end
	})
}

// add adds a table, which must be older than all added tables that it overlaps. The table joins the oldest layer if it
// overlaps no table there, and otherwise starts a new layer. A lookup searches at most one table in each layer, so
// fewer layers make it faster.
func (l *layers) add(p place) {
	if n := len(l.newestFirst); n > 0 {
		last := l.newestFirst[n-1]
		if i := firstEndingAfter(last, []byte(p.start)); i == len(last) || p.end <= last[i].start {
			l.newestFirst[n-1] = slices.Insert(last, i, p)
			return
		}
	}
	l.newestFirst = append(l.newestFirst, []place{p})
}

// get looks up a key in the tables, newest first, and returns the first state that it finds. A key that no table has is
// reported as Deleted. Unknown means that the caller must read from Pebble. The value lies in r's buffers.
func (s stack) get(key []byte, r *reader) ([]byte, memtable.State) {
	for t := range s.covering(key) {
		// A table that is not open may hold a newer version of the key, so older tables cannot answer.
		if t == nil {
			return nil, memtable.Unknown
		}
		if value, state, err := r.get(t, key); state != memtable.Unknown || err != nil {
			return value, state
		}
	}
	return nil, memtable.Deleted
}

// lacks reports whether the Bloom filters and indexes prove that no table has a key. It returns false if it cannot
// tell, because a table that covers the key is not open.
func (s stack) lacks(key []byte) bool {
	for t := range s.covering(key) {
		if t == nil {
			return false
		}
		if _, mayHave := t.blockOf(key); mayHave {
			return false
		}
	}
	return true
}

// covering yields the tables whose key range may contain a key, newest first. It yields nil for a table that is not
// open, which only Pebble can read.
func (s stack) covering(key []byte) iter.Seq[*table] {
	return func(yield func(*table) bool) {
		for _, layer := range s {
			i := firstEndingAfter(layer, key)
			if i < len(layer) && string(key) >= layer[i].start && !yield(layer[i].table) {
				return
			}
		}
	}
}

// overlapping returns the tables of a layer whose key range overlaps a span.
func overlapping(layer []place, span engine.Span) []place {
	layer = layer[firstEndingAfter(layer, span.Start):]
	n := 0
	for n < len(layer) && layer[n].start < string(span.End) {
		n++
	}
	return layer[:n]
}

// appendCollection appends those parts of the layers that may have keys or range deletions of a collection. Its span
// starts with its prefix.
func (s stack) appendCollection(dst stack, collection engine.Span) stack {
	mayMatter := func(p place) bool {
		return p.table == nil || p.table.filter.mayHaveCollection(collection.Start) || p.table.deletesIn(collection)
	}
	for _, layer := range s {
		part := overlapping(layer, collection)
		if slices.ContainsFunc(part, mayMatter) {
			dst = append(dst, part)
		}
	}
	return dst
}

// retire waits for the lookups and scans that are under way, and refuses later ones.
func (l *layers) retire() { l.reading.Lock() }
