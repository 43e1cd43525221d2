package dirtykeys

import (
	"slices"

	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Scope is the set of keys that one search index covers. An ID always stands for the same set.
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

// NewFilter returns a filter that finds the search indexes (scopes) that cover a written key, or nil if there are no
// scopes. It keeps the distinct prefix lengths, so that matching a key takes one map lookup for each length, however
// many prefixes there are.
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

// Covers reports whether a search index has a prefix of a client's key.
func (f *Filter) Covers(database uint8, key []byte) bool {
	if database >= layout.Databases {
		return false
	}
	db := &f.databases[database]
	return slices.ContainsFunc(db.lengths, func(n int) bool {
		return n <= len(key) && db.scopes[string(key[:n])] != nil
	})
}

// count increments the counter of each search index (scope) that has a prefix of a record's key. It reports whether
// there is any, in which case the key is dirty.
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
