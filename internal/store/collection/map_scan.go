package collection

import (
	"bytes"
	"math/bits"
)

// MaxScanBytes ends a page of a scan, however many elements are wanted.
const MaxScanBytes = 256 << 10

// Scan visits about count elements from a cursor on, and returns the cursor of the next page; 0 at the end. An element
// that exists during the whole scan is visited at least once, even if others are added or deleted or the map is packed
// between two pages. name and value are valid during the call of visit, which must not write.
//
// As in Redis, an intset or a listpack is visited whole.
func (m *Map) Scan(cursor uint64, count int, visit func(name, value []byte)) (next uint64) {
	if !m.hasSubkeys() || m.Encoding() != Hashtable {
		m.All(func(name, value []byte) bool {
			visit(name, value)
			return true
		})
		return 0
	}
	if cursor >= 1<<HashBits {
		return 0
	}
	seen, size, last := 0, 0, uint32(0)
	m.ascend(uint32(cursor), func(hash uint32, e element) bool {
		// The cursor is only a hash, so a page must not end between two elements with the same hash.
		if (seen >= count || size >= MaxScanBytes) && hash != last {
			next = uint64(hash)
			return false
		}
		seen, size, last = seen+1, size+len(e.Name)+len(e.Value), hash
		if !m.isExpired(e.expireAt) {
			visit(e.Name, e.Value)
		}
		return true
	})
	return next
}

const (
	// usualWindow is a number of elements that a window, which has one or two on average, hardly ever exceeds.
	usualWindow = 8
	// maxWindow bounds how many elements of a window are read, in case names were chosen to have similar hashes.
	maxWindow = 64
	// maxWindows is how many windows are tried. Some seven are needed on average.
	maxWindows = 256
	// maxStoredPerLive is how many times more windows may be needed because elements have expired.
	maxStoredPerLive = 4
)

// Random returns a uniformly random element, if there is any. The result is valid until the next change. Subkeys are
// ordered by hash and cannot be addressed by position, so a large map uses rejection sampling over windows (short
// ranges) of hashes.
func (m *Map) Random(random func() uint64) (name, value []byte, found bool) {
	n := m.Len()
	if n == 0 {
		return nil, nil, false
	}
	defer m.store.Pass(m.store.Pass(true))
	if m.canSample(n) {
		name, value, found = m.sample(random)
		m.store.Hold(len(name) + len(value)) // a refusal replaces the reply
		return name, value, found
	}
	skip := int(random() % uint64(n))
	m.All(func(n, v []byte) bool {
		if skip == 0 {
			e := m.keep(n, v)
			name, value, found = e.Name, e.Value, true
		}
		skip--
		return !found
	})
	return name, value, found
}

// canSample reports whether sample is fair for a map with so many elements that have not expired. Among many expired
// ones it would reject all its windows.
func (m *Map) canSample(live int) bool { return m.hasSubkeys() && live >= m.size/maxStoredPerLive }

// sample is [Map.Random] for a map with subkeys. It does not count the elements.
func (m *Map) sample(random func() uint64) (name, value []byte, found bool) {
	// A stored participant from before feature level 12 has no budget. It must repeat the draw of its trial run, whose
	// method follows.
	if m.isSet && m.store.Budget() != nil {
		if m.store.Skim(func() { name, found = m.randomMember(random) }); found {
			return name, nil, true
		}
	}
	// The range of hashes is divided into about as many windows as there are elements. A window with n elements is
	// accepted n times as often as one with a single element, so that each element has the same chance.
	shift := HashBits + 1 - min(bits.Len(uint(m.size)), HashBits)
	for range maxWindows {
		from := uint32(random()%(1<<HashBits)) >> shift << shift
		n := 0
		m.ascend(from, func(hash uint32, e element) bool {
			if hash>>shift != from>>shift || n == maxWindow {
				return false
			}
			if m.isExpired(e.expireAt) {
				return true
			}
			// Reservoir sampling: each element of the window is equally likely to be kept.
			if n++; random()%uint64(n) == 0 {
				name, value = bytes.Clone(e.Name), bytes.Clone(e.Value)
			}
			return true
		})
		if random()%usualWindow < uint64(n) {
			return name, value, true
		}
	}
	// Every window was rejected, as when almost all hashes are the same. Fall back to the first element.
	m.All(func(n, v []byte) bool {
		name, value, found = bytes.Clone(n), bytes.Clone(v), true
		return false
	})
	return name, value, found
}

// wideWindow is how many members a window of randomMember has on average. It hardly ever has twice as many.
const wideWindow = 12

// randomMember returns a uniformly random member of a set with subkeys, by rejection sampling, in two scans on average.
// It draws a window (a range of hashes) and a position in it, until a member is at that position. Windows may overhang
// both ends of the hash range, so every member lies in equally many windows, and at one position in each. found is
// false after maxWindows misses.
func (m *Map) randomMember(random func() uint64) (name []byte, found bool) {
	width := max(wideWindow*Hashes/uint64(m.size), 1)
	for tries := 0; tries < maxWindows && !found; tries++ {
		end, skip := random()%(Hashes+width), int(random()%(2*wideWindow))
		m.ascend(uint32(max(end, width)-width), func(hash uint32, e element) bool {
			if uint64(hash) >= end {
				return false
			}
			if skip--; skip < 0 {
				name, found = bytes.Clone(e.Name), true
			}
			return !found
		})
	}
	return name, found
}
