package coordinator

import (
	"cmp"
	"slices"
)

// Conflict says how often a transaction of this node has waited or was repeated because another one used a key.
type Conflict struct {
	DB    uint8
	Key   string
	Count uint64
}

const (
	// maxConflicts is how many keys are counted. Each that has more than one in 33 of all conflicts is among them.
	maxConflicts = 32
	// maxConflictKeyBytes is how much of a key is kept.
	maxConflictKeyBytes = 256
)

// conflicts finds the most frequent keys in a fixed amount of memory (Misra and Gries, 1982). Counts may be too low,
// by a 33rd of all conflicts at most.
type conflicts []Conflict

// add counts a transaction conflict on a key, for the report of the most contended keys. It implements the Misra-Gries
// heavy-hitters algorithm: if the table is full, a new key decrements all counters instead of being stored, so rare
// keys drop out and frequent ones stay.
func (c *conflicts) add(database uint8, key []byte) {
	key = key[:min(len(key), maxConflictKeyBytes)]
	all := *c
	for i := range all {
		if all[i].DB == database && all[i].Key == string(key) {
			all[i].Count++
			return
		}
	}
	if len(all) < maxConflicts {
		*c = append(all, Conflict{DB: database, Key: string(key), Count: 1})
		return
	}
	for i := range all {
		all[i].Count--
	}
	*c = slices.DeleteFunc(all, func(old Conflict) bool { return old.Count == 0 })
}

// Conflicts returns the keys with most conflicts since the start, the worst first.
func (c *Coordinator) Conflicts() []Conflict {
	return slices.SortedStableFunc(slices.Values(c.conflicts), func(a, b Conflict) int {
		return cmp.Compare(b.Count, a.Count)
	})
}
