package collection

import (
	"bytes"
	"cmp"
	"slices"
)

// Element is a name with its value.
type Element struct{ Name, Value []byte }

// drawCost is how many elements a scan visits in the time of one call of [Map.Random].
const drawCost = 64

// drawnBytes is the memory of a drawn element, and of its name and value in the reply, without their bytes.
const drawnBytes = 3 * ValueBytes

// keep returns a copy of an element that a scan passes over, and charges its bytes.
func (m *Map) keep(name, value []byte) Element {
	m.store.Hold(len(name) + len(value)) // a refusal ends the scan
	return Element{bytes.Clone(name), bytes.Clone(value)}
}

// Draw returns n random elements, with repetitions, for HRANDFIELD and SRANDMEMBER with a negative count. It returns
// none if the map is empty. A few elements of a large map are sampled one by one; otherwise one scan is cheaper.
func (m *Map) Draw(n int, random func() uint64) []Element {
	size := m.Len()
	if size == 0 || !m.store.Hold(n*drawnBytes) {
		return nil
	}
	defer m.store.Pass(m.store.Pass(true))
	drawn := make([]Element, 0, n)
	if m.canSample(size) && n < size/drawCost {
		for len(drawn) < n {
			name, value, found := m.sample(random)
			if !found || !m.store.Hold(len(name)+len(value)) {
				return nil
			}
			drawn = append(drawn, Element{name, value})
		}
		return drawn
	}
	// Choose a random position for each result, and sort by position, so that one scan finds all. answer remembers the
	// index in the result, which keeps its order random.
	type draw struct{ answer, position int }
	draws := make([]draw, n)
	for i := range draws {
		draws[i] = draw{i, int(random() % uint64(size))}
	}
	slices.SortFunc(draws, func(a, b draw) int { return cmp.Compare(a.position, b.position) })
	drawn = drawn[:n]
	position := 0
	m.All(func(name, value []byte) bool {
		if len(draws) > 0 && draws[0].position == position {
			e := m.keep(name, value)
			for ; len(draws) > 0 && draws[0].position == position; draws = draws[1:] {
				drawn[draws[0].answer] = e
			}
		}
		position++
		return len(draws) > 0
	})
	return drawn
}

// DrawDistinct returns n different random elements, or all if there are fewer. A few elements of a large map are
// sampled one by one, skipping duplicates. Otherwise, or if there are too many duplicates, one scan chooses them.
func (m *Map) DrawDistinct(n int, random func() uint64) []Element {
	left := m.Len()
	n = min(n, left)
	if n == 0 || !m.CanRead(n) || !m.store.Hold(n*drawnBytes) {
		return nil
	}
	defer m.store.Pass(m.store.Pass(true))
	drawn := make([]Element, 0, n)
	if m.canSample(left) && n < left/drawCost {
		seen := make(map[string]bool, n)
		for range 2*n + drawCost { // few are drawn twice, unless names were chosen to have similar hashes
			name, value, found := m.sample(random)
			if found && !seen[string(name)] && m.store.Hold(len(name)+len(value)) {
				seen[string(name)] = true
				drawn = append(drawn, Element{name, value})
			}
			if !found || len(drawn) == n {
				return drawn
			}
		}
		drawn = drawn[:0]
	}
	m.All(func(name, value []byte) bool {
		// Selection sampling: taking each element with probability (still wanted) / (still unseen) gives exactly n.
		if random()%uint64(left) < uint64(n-len(drawn)) {
			drawn = append(drawn, m.keep(name, value))
		}
		left--
		return len(drawn) < n
	})
	return drawn
}

// Pop removes n random members from a set, or all if there are fewer, and returns them, for SPOP. It deletes a few
// members one by one, many in one scan, and with a range deletion if they exceed the store's [Budget]. Within the
// budget it draws the same members as DrawDistinct. Call Save afterwards.
func (m *Map) Pop(n int, random func() uint64) [][]byte {
	// A range deletion makes later draws less uniform, so it is the last resort: for when both deleting the popped
	// members and rewriting the others would exceed the budget.
	if n = min(n, m.size); m.hasSubkeys() && min(n, m.size-n)*2*SubkeyCost > m.store.Budget().Available() {
		return m.popRun(n, random)
	}
	if m.hasSubkeys() && n >= m.size/drawCost && n*SubkeyCost > SmallRemoval {
		return m.popMany(n, random)
	}
	drawn := m.DrawDistinct(n, random)
	names := make([][]byte, len(drawn))
	for i := range drawn {
		names[i] = drawn[i].Name
	}
	if len(names) == m.size {
		m.Clear()
		return names
	}
	for _, name := range names {
		m.Delete(name)
	}
	return names
}

// popMany removes n random members from a large set in one scan, and returns them. It either deletes each popped
// member, or clears the set and writes the remaining members again, whichever makes the smaller log entry. It returns
// nil if the command is refused because it reads or returns too much.
func (m *Map) popMany(n int, random func() uint64) [][]byte {
	var popped, kept Batch
	left, rewrite, keptBytes := m.size, m.size-n < n, 0
	m.store.Skim(func() {
		m.All(func(name, _ []byte) bool {
			// Selection sampling: taking each member with probability (still wanted) / (still unseen) gives exactly n,
			// and every subset is equally likely.
			if popped.Len() < n && random()%uint64(left) < uint64(n-popped.Len()) {
				popped.Add(nil, name)
			} else if rewrite {
				kept.Add(nil, name)
				if keptBytes += len(name); len(name) > MaxShortName { // its subkey holds the name twice
					keptBytes += MaxShortName
				}
			}
			left--
			rewrite = rewrite && CheaperToRewrite(kept.Len(), keptBytes, n, n*MaxShortName)
			return m.store.CanReturn(popped.Len(), len(popped.Data)) && (rewrite || popped.Len() < n)
		})
	})
	if !m.store.CanRead(0) {
		return nil
	}
	names := popped.Values()
	if rewrite {
		m.store.ClearSubkeys()
		m.size, m.changed = 0, true
		m.Fill(kept.Values())
		return names
	}
	var subkey []byte
	for _, name := range names {
		subkey = AppendSubkeyName(subkey[:0], name)
		m.deleteSubkey(subkey, 0)
	}
	return names
}

// popRun removes and returns n members of a large set that are consecutive in hash order, starting at a random hash, so
// that range deletions can remove them. Pop uses it when single deletions would exceed the budget. The order of hashes
// is unrelated to the members' meaning.
func (m *Map) popRun(n int, random func() uint64) [][]byte {
	var popped Batch
	start := HashBound(uint32(random() % Hashes))
	// The run goes from start to the highest hash, and wraps around if that is not enough. Each range deletion must end
	// exactly at the first member that is not popped, or the set would lose members that its size still counts.
	for _, span := range [][2][]byte{{start, HashBound(Hashes)}, {HashBound(0), start}} {
		if popped.Len() == n {
			break
		}
		end := span[1]
		m.store.Skim(func() {
			m.store.Ascend(span[0], span[1], func(subkey, data []byte) bool {
				if popped.Len() == n {
					end = bytes.Clone(subkey)
					return false
				}
				popped.Add(nil, m.decodeSubkey(subkey, data).Name)
				return m.store.CanReturn(popped.Len(), len(popped.Data))
			})
		})
		m.store.DeleteSubkeys(span[0], end)
	}
	m.size, m.changed = m.size-popped.Len(), true
	return popped.Values()
}
