package patch

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
)

// Assembly rebuilds a collection in memory from its chunks, to dump it. The zero value is ready, and can be used for
// one collection after another.
type Assembly struct {
	kind  command.Type
	store assembled
}

// Add adds the next encoded [Chunk] of a collection from a backup, for an RDB export. A first chunk starts a new
// collection, and later ones must have the same type. It copies the data.
func (a *Assembly) Add(chunk []byte) error {
	p, err := DecodeChunk(bytes.Clone(chunk))
	switch {
	case err != nil:
		return err
	case p.First:
		a.kind, a.store = p.Type, assembled{size: p.Size, head: p.Head}
	case p.Type != a.kind:
		return command.Malformed("corrupt collection: missing first chunk")
	}
	p.Each(func(name, value []byte) { a.store.subkeys = append(a.store.subkeys, assembledSubkey{name, value}) })
	return nil
}

// Dump returns the DUMP payload of the collection whose chunks were added, and empties the assembly. It leaves out hash
// fields that have expired at now, in milliseconds since 1970, and returns nil if no field remains.
func (a *Assembly) Dump(now int64) ([]byte, error) {
	kind, store := a.kind, a.store
	*a, store.now = Assembly{}, now
	var payload []byte
	if kind != command.TypeHash || collection.OpenMap(&store).Len() > 0 {
		payload = kind.DataType().Dump(&store).Payload()
	}
	if store.damage != "" {
		return nil, command.Malformed("corrupt collection: %s", store.damage)
	}
	return payload, nil
}

// assembled is a read-only [collection.Store]. Its subkeys are sorted by name, as they are in chunks.
type assembled struct {
	collection.Unmetered
	size    int
	head    []byte
	subkeys []assembledSubkey
	now     int64
	damage  string
}

type assembledSubkey struct{ name, value []byte }

func (s *assembled) search(name []byte) (int, bool) {
	return slices.BinarySearchFunc(s.subkeys, name, func(p assembledSubkey, name []byte) int {
		return bytes.Compare(p.name, name)
	})
}

// between returns the subkeys whose names lie in [from, to).
func (s *assembled) between(from, to []byte) []assembledSubkey {
	first, _ := s.search(from)
	end := len(s.subkeys)
	if to != nil {
		end, _ = s.search(to)
	}
	return s.subkeys[first:max(first, end)]
}

// Size implements [collection.Store].
func (s *assembled) Size() int { return s.size }

// Head implements [collection.Store].
func (s *assembled) Head() []byte { return s.head }

// Expired implements [collection.Store].
func (s *assembled) Expired(at int64) bool { return at <= s.now }

// Subkey implements [collection.Store].
func (s *assembled) Subkey(name []byte) ([]byte, bool) {
	if i, found := s.search(name); found {
		return s.subkeys[i].value, true
	}
	return nil, false
}

// Ascend implements [collection.Store].
func (s *assembled) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	for _, p := range s.between(from, to) {
		if !visit(p.name, p.value) {
			return
		}
	}
}

// Descend implements [collection.Store].
func (s *assembled) Descend(from, to []byte, visit func(name, value []byte) bool) {
	for _, p := range slices.Backward(s.between(from, to)) {
		if !visit(p.name, p.value) {
			return
		}
	}
}

// Last implements [collection.Store].
func (s *assembled) Last(from, to []byte) (name, value []byte, found bool) {
	return collection.LastByDescend(s, from, to)
}

// Names implements [collection.Store].
func (s *assembled) Names(from, to []byte, visit func(name []byte) bool) {
	s.Ascend(from, to, func(name, _ []byte) bool { return visit(name) })
}

// CachedGroup implements [collection.Store].
func (*assembled) CachedGroup(collection.Group) []byte { return nil }

// MayRead implements [collection.Store].
func (*assembled) MayRead(int) bool { return true }

// Damaged implements [collection.Store].
func (s *assembled) Damaged(what string) { s.damage = what }

// Set implements [collection.Store]. Like the other writes, it fails the dump.
func (s *assembled) Set(int, []byte) { s.refuseWrite() }

// SetSubkey implements [collection.Store].
func (s *assembled) SetSubkey(_, _ []byte) { s.refuseWrite() }

// DeleteSubkey implements [collection.Store].
func (s *assembled) DeleteSubkey([]byte) { s.refuseWrite() }

// DeleteSubkeys implements [collection.Store].
func (s *assembled) DeleteSubkeys(_, _ []byte) { s.refuseWrite() }

// ClearSubkeys implements [collection.Store].
func (s *assembled) ClearSubkeys() { s.refuseWrite() }

func (s *assembled) refuseWrite() { s.Damaged("reading it needs a write") }

// DumpSmall returns the DUMP payload of a collection whose elements are all in its head, for CDC, or nil if the head is
// corrupt. It leaves out hash fields that have expired at now, in milliseconds since 1970.
func DumpSmall(t command.Type, size int, head []byte, now int64) []byte {
	s := &assembled{size: size, head: head, now: now}
	payload := t.DataType().Dump(s).Payload()
	if s.damage != "" {
		return nil
	}
	return payload
}
