package zset

import (
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/store/collection"
)

// A large removal deletes its elements from the tree as one range. The member index is ordered by hash, so their
// entries there are scattered, and stay behind as stale members. While a set may have any, a member counts only if the
// tree has its element, and each change of the set sweeps a few entries of the member index.

const (
	// sweptPerChange is how many entries of the member index are checked for each member that is added or removed. If a
	// set is alternately refilled and trimmed, about a quarter of the entries are then stale.
	sweptPerChange = 4
	// maxExtraSwept bounds what one command checks beyond one entry for each change: some tens of milliseconds.
	maxExtraSwept = 1 << 13
	// maxScannedStale is how many stale members end a page of a scan.
	maxScannedStale = 1024
)

// staleMembers is the progress of the sweep that deletes stale entries from the member index. They can exist only in
// the range of hashes that begins at next and has the length left, wrapping around.
type staleMembers struct {
	next, left uint32
	// changes counts the members that were added or removed since the last sweep. It is not stored.
	changes int
}

// HasStaleMembers reports whether the head of a sorted set says that it may have stale members.
func HasStaleMembers(head []byte) bool { return len(head) > 0 && head[0]&flagStale != 0 }

func (m *staleMembers) any() bool { return m.left > 0 }

// restart marks all hashes as unswept. It keeps the position, or frequent removals would let the sweep see only the
// first hashes.
func (m *staleMembers) restart() { m.left = collection.Hashes }

func (m *staleMembers) append(dst []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, m.next), m.left)
}

// read decodes the start of data, and returns the rest.
func (m *staleMembers) read(data []byte) (rest []byte, ok bool) {
	if len(data) < 2*collection.HashBytes {
		return nil, false
	}
	m.next, m.left = binary.BigEndian.Uint32(data), binary.BigEndian.Uint32(data[collection.HashBytes:])
	return data[2*collection.HashBytes:], m.next < collection.Hashes && m.left <= collection.Hashes
}

// isStale reports whether an entry of the member index was left behind by a range deletion: the tree has no such
// element.
func (s *SortedSet) isStale(e Scored) bool {
	if !s.stale.any() {
		return false
	}
	_, found := s.tree.Get(sortKeyOf(e.Member, e.Score).key)
	return !found
}

// sweep deletes the stale ones among the next few members.
func (s *SortedSet) sweep() {
	m := &s.stale
	steps := min(sweptPerChange*m.changes, m.changes+maxExtraSwept)
	if m.changes = 0; m.any() && steps > 0 {
		s.sweepSteps(steps)
	}
}

// sweepSteps does one increment of garbage collection in the member index, the hash-ordered subkeys that map members
// to scores. A large range removal deletes elements only from the score-ordered tree, and leaves stale entries in
// that index. sweepSteps checks about steps entries, deletes the stale ones, and advances the stored cursor.
//
// It is separate from sweep because its variables escape to the heap, even if it returns at once.
func (s *SortedSet) sweepSteps(steps int) {
	// The unswept hashes begin at m.next and number m.left. They wrap around, but one call stops at the highest hash.
	m := &s.stale
	var stale [][]byte
	end, last := min(m.next+m.left, collection.Hashes), uint32(0)
	s.store.Skim(func() {
		s.ascendMembers(m.next, end, func(name []byte, hash uint32, e Scored) bool {
			// The sweep position is only a hash, so a sweep must not stop between two members with the same hash.
			if steps <= 0 && hash != last {
				end = hash
				return false
			}
			if steps, last = steps-1, hash; s.isStale(e) {
				stale = append(stale, slices.Clone(name))
			}
			return true
		})
	})
	for _, name := range stale {
		s.store.DeleteSubkey(name)
	}
	m.next, m.left = end%collection.Hashes, m.left-(end-m.next)
}
