package collectiontest

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/store/collection"
)

// Store is a collection in memory.
type Store struct {
	collection.Unmetered
	// Removals is what Budget returns.
	Removals *collection.Budget

	size    int
	head    []byte
	subkeys *btree.BTreeG[subkey]
	// Writes is the number of writes, and Bytes their total size.
	Writes, Bytes int
	// Now is the time of its clock, in milliseconds since 1970.
	Now int64
	// Refuses makes it report everything as absent, as when a command has read too much.
	Refuses bool
	// Damage is the first damage that was reported. It sets Refuses.
	Damage string
	// deleted are the ranges of subkeys that were deleted, whose names must not be used again.
	deleted [][2]string
	// groups are those that were asked for since the last write, by the name at which they begin.
	groups map[string]group
}

type group struct {
	reads  int
	packed []byte
}

var _ collection.Store = (*Store)(nil)

type subkey struct{ name, value []byte }

func less(a, b subkey) bool { return bytes.Compare(a.name, b.name) < 0 }

// New returns a collection without elements.
func New() *Store { return &Store{subkeys: btree.NewG(32, less)} }

// Clone returns an independent copy.
func (s *Store) Clone() *Store {
	c := *s
	c.subkeys, c.deleted, c.groups = s.subkeys.Clone(), slices.Clone(s.deleted), nil
	return &c
}

// SubkeyCount returns the number of subkeys.
func (s *Store) SubkeyCount() int { return s.subkeys.Len() }

// Size implements [collection.Store].
func (s *Store) Size() int {
	if s.Refuses {
		return 0
	}
	return s.size
}

// Head implements [collection.Store].
func (s *Store) Head() []byte {
	if s.Refuses {
		return nil
	}
	return s.head
}

// Set implements [collection.Store].
func (s *Store) Set(size int, head []byte) {
	s.wrote(len(head))
	s.size, s.head = size, slices.Clone(head)
	if size == 0 && head == nil {
		s.deleted = nil
		s.subkeys.Clear(false)
	}
}

// Touch implements [collection.Store].
func (s *Store) Touch() { s.Set(s.size, s.head) }

func (s *Store) wrote(n int) {
	s.Writes++
	s.Bytes += n
	s.groups = nil
}

// Damaged implements [collection.Store].
func (s *Store) Damaged(what string) {
	if !s.Refuses {
		s.Damage, s.Refuses = what, true
	}
}

// Expired implements [collection.Store].
func (s *Store) Expired(at int64) bool { return at <= s.Now }

// Subkey implements [collection.Store].
func (s *Store) Subkey(name []byte) ([]byte, bool) {
	if s.Refuses {
		return nil, false
	}
	s.use(name)
	p, ok := s.subkeys.Get(subkey{name: name})
	return p.value, ok
}

// Subkeys implements [collection.Store].
func (s *Store) Subkeys(names []byte, nameBytes int, visit func(i int, value []byte)) {
	collection.SubkeysOneByOne(s, names, nameBytes, visit)
}

// Ascend implements [collection.Store].
func (s *Store) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	if s.Refuses {
		return
	}
	s.subkeys.AscendGreaterOrEqual(subkey{name: from}, func(p subkey) bool {
		return (to == nil || bytes.Compare(p.name, to) < 0) && visit(p.name, p.value)
	})
}

// CachedGroup implements [collection.Store]. It caches groups as a node does for reads, so tests cover both the cached
// and the uncached path.
func (s *Store) CachedGroup(g collection.Group) []byte {
	if s.Refuses {
		return nil
	}
	if s.groups == nil {
		s.groups = map[string]group{}
	}
	from, to := g.Bounds()
	kept := s.groups[string(from)]
	if kept.reads++; kept.packed == nil && kept.reads >= g.Reads {
		kept.packed = g.Pack(func(yield func(name, value []byte) bool) { s.Ascend(from, to, yield) })
	}
	s.groups[string(from)] = kept
	return kept.packed
}

// MayRead implements [collection.Store].
func (s *Store) MayRead(int) bool { return !s.Refuses }

// Names implements [collection.Store].
func (s *Store) Names(from, to []byte, visit func(name []byte) bool) {
	s.Ascend(from, to, func(name, _ []byte) bool { return visit(name) })
}

// Descend implements [collection.Store].
func (s *Store) Descend(from, to []byte, visit func(name, value []byte) bool) {
	if s.Refuses {
		return
	}
	down := func(p subkey) bool {
		if to != nil && bytes.Equal(p.name, to) {
			return true
		}
		return bytes.Compare(p.name, from) >= 0 && visit(p.name, p.value)
	}
	if to == nil {
		s.subkeys.Descend(down)
		return
	}
	s.subkeys.DescendLessOrEqual(subkey{name: to}, down)
}

// Last implements [collection.Store].
func (s *Store) Last(from, to []byte) (name, value []byte, found bool) {
	return collection.LastByDescend(s, from, to)
}

// SetSubkey implements [collection.Store].
func (s *Store) SetSubkey(name, value []byte) {
	s.use(name)
	s.wrote(len(name) + len(value))
	s.subkeys.ReplaceOrInsert(subkey{slices.Clone(name), slices.Clone(value)})
}

// DeleteSubkey implements [collection.Store].
func (s *Store) DeleteSubkey(name []byte) {
	s.wrote(len(name))
	s.subkeys.Delete(subkey{name: name})
}

// DeleteSubkeys implements [collection.Store].
func (s *Store) DeleteSubkeys(from, to []byte) {
	s.wrote(len(from) + len(to))
	var gone []subkey
	s.subkeys.AscendRange(subkey{name: from}, subkey{name: to}, func(p subkey) bool {
		gone = append(gone, p)
		return true
	})
	for _, p := range gone {
		s.subkeys.Delete(p)
	}
	if s.Removals == nil {
		s.deleted = append(s.deleted, [2]string{string(from), string(to)})
	}
}

// ClearSubkeys implements [collection.Store].
func (s *Store) ClearSubkeys() {
	s.wrote(0)
	s.deleted = nil
	s.subkeys.Clear(false)
}

// CanRead implements [collection.Meter].
func (s *Store) CanRead(int) bool { return !s.Refuses }

// Budget implements [collection.Meter].
func (s *Store) Budget() *collection.Budget { return s.Removals }

// use stops the test if a subkey is used whose range was deleted.
func (s *Store) use(name []byte) {
	for _, r := range s.deleted {
		if !s.Refuses && r[0] <= string(name) && string(name) < r[1] {
			panic(fmt.Sprintf("subkey %q is used after the range from %q to %q was deleted", name, r[0], r[1]))
		}
	}
}
