package collection

import (
	"bytes"
	"cmp"
	"slices"
)

const (
	// pageSize is how many names Intersect reads at a time if it has a limit.
	pageSize = 256
	// lookupCost is how many elements a scan visits in the time of one lookup.
	lookupCost = 8
)

// CanRead is [Meter.CanRead] for n elements.
func (m *Map) CanRead(n int) bool { return !m.hasSubkeys() || m.store.CanRead(n) }

// Names returns all names. The caller owns them.
func (m *Map) Names() [][]byte {
	if !m.CanRead(m.size) {
		return nil
	}
	names := make([][]byte, 0, min(m.size, MaxExpected))
	m.All(func(name, _ []byte) bool {
		names = append(names, bytes.Clone(name))
		return true
	})
	return names
}

// filter returns the names that are in m if present is true, for an intersection, or else those that are not, for a
// difference. It reuses the memory of names.
func (m *Map) filter(names [][]byte, present bool) [][]byte {
	has := m.Has
	// With many names, one scan of m into memory is cheaper than a lookup for each.
	if len(names) > lookupCost && m.size < lookupCost*len(names) {
		if !m.CanRead(m.size) {
			return nil
		}
		all := make(map[string]bool, min(m.size, MaxExpected))
		m.All(func(name, _ []byte) bool {
			all[string(name)] = true
			return true
		})
		has = func(name []byte) bool { return all[string(name)] }
	}
	return slices.DeleteFunc(names, func(name []byte) bool { return has(name) != present })
}

// Intersect returns the members that all sets have, up to limit of them unless limit is 0. It takes the candidates from
// the smallest set. With a limit it reads that set page by page, so that it can stop early.
func Intersect(sets []*Map, limit int) [][]byte {
	sets = slices.SortedStableFunc(slices.Values(sets), func(a, b *Map) int { return cmp.Compare(a.size, b.size) })
	if limit == 0 {
		names := sets[0].Names()
		for _, other := range sets[1:] {
			names = other.filter(names, true)
		}
		return names
	}
	if !sets[0].CanRead(min(limit, sets[0].size)) {
		return nil
	}
	var names [][]byte
	for cursor, more := uint64(0), true; more && len(names) < limit; more = cursor > 0 {
		var page [][]byte
		cursor = sets[0].Scan(cursor, pageSize, func(name, _ []byte) { page = append(page, bytes.Clone(name)) })
		for _, other := range sets[1:] {
			page = slices.DeleteFunc(page, func(name []byte) bool { return !other.Has(name) })
		}
		names = append(names, page...)
	}
	return names[:min(len(names), limit)]
}

// Unite returns the union of the sets, or nil if the command is refused because it would read too much.
func Unite(sets []*Map) [][]byte {
	if len(sets) == 1 {
		return sets[0].Names()
	}
	var names [][]byte
	seen := map[string]bool{}
	for _, m := range sets {
		if !m.CanRead(m.size) {
			return nil
		}
		m.All(func(name, _ []byte) bool {
			if !seen[string(name)] {
				seen[string(name)] = true
				names = append(names, bytes.Clone(name))
			}
			return true
		})
	}
	return names
}

// Subtract returns the names that only the first set has.
func Subtract(sets []*Map) [][]byte {
	names := sets[0].Names()
	for _, other := range sets[1:] {
		names = other.filter(names, false)
	}
	return names
}
