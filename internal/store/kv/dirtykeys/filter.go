package dirtykeys

import (
	"slices"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Scope is the set of keys that one index follows. An ID always stands for the same set.
type Scope struct {
	ID       uint64
	Database uint8
	Prefixes []string
}

// Filter finds the scopes of a key, with one look-up for each distinct prefix length.
type Filter struct {
	ids       []uint64 // ascending
	databases [layout.Databases]struct {
		lengths []int // ascending
		scopes  map[string][]uint64
	}
}

// NewFilter returns the filter for some scopes, or nil if there are none.
func NewFilter(scopes []Scope) *Filter {
	if len(scopes) == 0 {
		return nil
	}
	f := &Filter{}
	for _, s := range scopes {
		f.ids = append(f.ids, s.ID)
		db := &f.databases[s.Database]
		if db.scopes == nil {
			db.scopes = make(map[string][]uint64)
		}
		for _, prefix := range s.Prefixes {
			db.scopes[prefix] = append(db.scopes[prefix], s.ID)
			if at, found := slices.BinarySearch(db.lengths, len(prefix)); !found {
				db.lengths = slices.Insert(db.lengths, at, len(prefix))
			}
		}
	}
	slices.Sort(f.ids)
	return f
}

// count increments the counters of the scopes that contain a record, and reports whether there are any.
func (f *Filter) count(recordKey []byte, counters map[uint64]int) (found bool) {
	database, name := layout.DatabaseOf(recordKey), layout.ClientKey(recordKey)
	if database >= layout.Databases {
		return false
	}
	db := &f.databases[database]
	for _, n := range db.lengths {
		if n > len(name) {
			break
		}
		for _, id := range db.scopes[string(name[:n])] {
			counters[id]++
			found = true
		}
	}
	return found
}
