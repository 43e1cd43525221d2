package tablemap

import (
	"iter"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// layers is an immutable arrangement of all SSTables that Pebble had at one time, for point lookups.
type layers struct {
	// newestFirst has tables that do not overlap in each layer, in the order of their keys.
	newestFirst [][]place
	// reading is read-locked during a lookup. It is write-locked, and never unlocked, before tables are closed.
	reading sync.RWMutex
}

// place is the key range of one table.
type place struct {
	start, end string // end is not in the span
	table      *table // nil: it is not open
}

func placeOf(info *pebble.SSTableInfo, t *table) place {
	p := place{start: string(info.Smallest.UserKey), end: string(info.Largest.UserKey), table: t}
	if !info.Largest.IsExclusiveSentinel() {
		p.end += "\x00"
	}
	return p
}

// firstEndingAfter returns the index of the first table in a layer whose key range ends after a key.
func firstEndingAfter(layer []place, key []byte) int {
	return sort.Search(len(layer), func(i int) bool { return string(key) < layer[i].end })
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
func (l *layers) get(key []byte, r *blockReader) ([]byte, memtable.State) {
	// The lock fails only if these layers were retired. Their files may be closed, and waiting would never end.
	if !l.reading.TryRLock() {
		return nil, memtable.Unknown
	}
	defer l.reading.RUnlock()
	for t := range l.covering(key) {
		// A table that is not open may hold a newer version of the key, so older tables cannot answer.
		if t == nil {
			return nil, memtable.Unknown
		}
		if value, state, err := t.get(key, r); state != memtable.Unknown || err != nil {
			return value, state
		}
	}
	return nil, memtable.Deleted
}

// lacks reports whether the Bloom filters and indexes prove that no table has a key. It returns false if it cannot
// tell, because the layers were retired or a table that covers the key is not open.
func (l *layers) lacks(key []byte) bool {
	if !l.reading.TryRLock() {
		return false
	}
	defer l.reading.RUnlock()
	for t := range l.covering(key) {
		if t == nil {
			return false
		}
		if _, mayHave := t.blockOf(key); mayHave {
			return false
		}
	}
	return true
}

// covering yields the tables whose key range contains a key, newest first. It yields nil for a table that is not open,
// which only Pebble can read.
func (l *layers) covering(key []byte) iter.Seq[*table] {
	return func(yield func(*table) bool) {
		for _, layer := range l.newestFirst {
			i := firstEndingAfter(layer, key)
			if i < len(layer) && string(key) >= layer[i].start && !yield(layer[i].table) {
				return
			}
		}
	}
}

// retire waits for the lookups that are under way, and refuses later ones.
func (l *layers) retire() { l.reading.Lock() }
