package collection

import (
	"bytes"
	"cmp"
	"slices"
)

const (
	// pageSize is how many names CountCommon reads at a time if it has a limit.
	pageSize = 256
	// lookupCost is how many elements a scan visits in the time of one lookup.
	lookupCost = 8
)

// CanRead is [Meter.CanRead] for n elements.
func (m *Map) CanRead(n int) bool { return !m.hasSubkeys() || m.store.CanRead(n) }

// Meter returns the meter of the command.
func (m *Map) Meter() Meter { return m.store }

// Names returns all names. The caller owns them.
func (m *Map) Names() [][]byte {
	if !m.CanRead(m.size) || !m.store.Hold(m.size*ValueBytes) {
		return nil
	}
	names := make([][]byte, 0, min(m.size, MaxExpected))
	m.All(func(name, _ []byte) bool {
		names = append(names, bytes.Clone(name))
		return true
	})
	return names
}

// filter returns the names that are in one of the sets if present is true, for an intersection, or else those that are
// in none, for a difference. It reuses the memory of names.
func filter(names [][]byte, sets []*Map, present bool) [][]byte {
	found := make([]bool, len(names))
	index := NewIndex(len(names), func(i int) []byte { return names[i] })
	for _, m := range sets {
		// With many names, one scan of m is cheaper than a lookup for each.
		scans := len(names) > lookupCost && m.size < lookupCost*len(names)
		if scans {
			m.markByScan(&index, found)
			continue
		}
		for i, name := range names {
			found[i] = found[i] || m.Has(name)
		}
	}
	kept := names[:0]
	for i, name := range names {
		if found[i] == present {
			kept = append(kept, name)
		}
	}
	return kept
}

// markByScan sets found at the positions of m's names in an index, unless the command is refused.
func (m *Map) markByScan(index *Index, found []bool) {
	defer m.store.Pass(m.store.Pass(true))
	if !m.CanRead(m.size) {
		return
	}
	m.All(func(name, _ []byte) bool {
		i, ok := index.Find(name)
		if ok {
			found[i] = true
		}
		return true
	})
}

func bySize(sets []*Map) []*Map {
	return slices.SortedStableFunc(slices.Values(sets), func(a, b *Map) int { return cmp.Compare(a.size, b.size) })
}

// Intersect returns the members that all sets have. It holds only the candidates, which it takes from the smallest set.
func Intersect(sets []*Map) [][]byte {
	sets = bySize(sets)
	names := sets[0].Names()
	for i := 1; i < len(sets); i++ {
		names = filter(names, sets[i:i+1], true)
	}
	return names
}

// CountCommon returns how many members all sets have, up to limit unless that is 0. With a limit it reads the smallest
// set page by page, so that it can stop early.
func CountCommon(sets []*Map, limit int) (n int) {
	if limit == 0 {
		return len(Intersect(sets))
	}
	sets = bySize(sets)
	defer sets[0].store.Pass(sets[0].store.Pass(true))
	if !sets[0].CanRead(min(limit, sets[0].size)) {
		return 0
	}
	for cursor, more := uint64(0), true; more && n < limit; more = cursor > 0 {
		var page [][]byte
		cursor = sets[0].Scan(cursor, pageSize, func(name, _ []byte) { page = append(page, bytes.Clone(name)) })
		for _, other := range sets[1:] {
			page = slices.DeleteFunc(page, func(name []byte) bool { return !other.Has(name) })
		}
		n += len(page)
	}
	return min(n, limit)
}

// Unite returns the union of the sets, or nil if the command is refused because it would hold too much.
func Unite(sets []*Map) [][]byte {
	if len(sets) == 1 {
		return sets[0].Names()
	}
	var names [][]byte
	seen := map[string]bool{}
	defer sets[0].store.Pass(sets[0].store.Pass(true))
	for _, m := range sets {
		if !m.CanRead(m.size) {
			return nil
		}
		m.All(func(name, _ []byte) bool {
			if !seen[string(name)] && m.store.Hold(2*(ValueBytes+len(name))) {
				seen[string(name)] = true
				names = append(names, bytes.Clone(name))
			}
			return true
		})
	}
	return names
}

// Subtract returns the names that only the first set has.
func Subtract(sets []*Map) [][]byte { return filter(sets[0].Names(), sets[1:], false) }
