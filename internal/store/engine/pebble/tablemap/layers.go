package tablemap

import (
	"iter"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// layers are all tables of one state of Pebble. They never change.
type layers struct {
	// newestFirst has tables that do not overlap in each layer, in the order of their keys.
	newestFirst [][]place
	// reading is held for reading during a lookup. Before tables are closed it is taken for good.
	reading sync.RWMutex
}

// place is the span of keys that a table has.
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

// firstBehind returns the index of the first place in a layer that ends behind a key.
func firstBehind(layer []place, key []byte) int {
	return sort.Search(len(layer), func(i int) bool { return string(key) < layer[i].end })
}

// add adds a table that is older than those which it overlaps. It joins the last layer if it fits there.
func (l *layers) add(p place) {
	if n := len(l.newestFirst); n > 0 {
		last := l.newestFirst[n-1]
		if i := firstBehind(last, []byte(p.start)); i == len(last) || p.end <= last[i].start {
			l.newestFirst[n-1] = slices.Insert(last, i, p)
			return
		}
	}
	l.newestFirst = append(l.newestFirst, []place{p})
}

// get returns the state of a key; Unknown: only Pebble can tell. A value lies in r's memory.
func (l *layers) get(key []byte, r *blockReader) ([]byte, memtable.State) {
	if !l.reading.TryRLock() {
		return nil, memtable.Unknown
	}
	defer l.reading.RUnlock()
	for t := range l.covering(key) {
		if t == nil {
			return nil, memtable.Unknown
		}
		if value, state, err := t.get(key, r); state != memtable.Unknown || err != nil {
			return value, state
		}
	}
	return nil, memtable.Deleted
}

// lacks reports whether no table can have a key.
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

// covering returns the tables whose range has a key, the newest first. nil stands for one that only Pebble can read.
func (l *layers) covering(key []byte) iter.Seq[*table] {
	return func(yield func(*table) bool) {
		for _, layer := range l.newestFirst {
			i := firstBehind(layer, key)
			if i < len(layer) && string(key) >= layer[i].start && !yield(layer[i].table) {
				return
			}
		}
	}
}

// retire waits for the lookups that are under way, and refuses later ones.
func (l *layers) retire() { l.reading.Lock() }
