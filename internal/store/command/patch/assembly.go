package patch

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Assembly rebuilds a collection from its chunks, to dump it. It can be used for one collection after another.
type Assembly struct {
	kind  command.Type
	store assembled
}

// NewAssembly returns an assembly that keeps the subkeys of a large collection in spool.
func NewAssembly(spool Spool) *Assembly {
	return &Assembly{store: assembled{subkeys: subkeyBlocks{spool: spool}}}
}

// Add adds the next encoded [Chunk] of a collection from a backup, for an RDB export. A first chunk starts a new
// collection, and later ones must have the same type. It copies the data.
func (a *Assembly) Add(chunk []byte) error {
	p, err := DecodeChunk(chunk)
	switch {
	case err != nil:
		return err
	case p.First:
		a.store.subkeys.reset()
		a.kind, a.store.size, a.store.head = p.Type, p.Size, bytes.Clone(p.Head)
	case p.Type != a.kind:
		return command.Malformed("corrupt collection: missing first chunk")
	}
	p.Each(a.store.subkeys.add)
	return a.store.subkeys.err
}

// Dump encodes the collection whose chunks were added, with the encoder that begin returns. It leaves out hash fields
// that have expired at now, in milliseconds since 1970, and does not call begin if no field remains.
func (a *Assembly) Dump(now int64, begin func() *rdb.Encoder) error {
	kind, store := a.kind, &a.store
	a.kind, store.now, store.damage = command.TypeNone, now, ""
	if kind != command.TypeHash || collection.OpenMap(store).Len() > 0 {
		kind.DataType().Dump(store, begin())
	}
	if store.subkeys.err == nil && store.damage != "" {
		return command.Malformed("corrupt collection: %s", store.damage)
	}
	return store.subkeys.err
}

// assembled is a read-only [collection.Store].
type assembled struct {
	collection.Unmetered
	size    int
	head    []byte
	subkeys subkeyBlocks
	now     int64
	damage  string
}

// Size implements [collection.Store].
func (s *assembled) Size() int { return s.size }

// Head implements [collection.Store].
func (s *assembled) Head() []byte { return s.head }

// Expired implements [collection.Store].
func (s *assembled) Expired(at int64) bool { return at <= s.now }

// Subkey implements [collection.Store].
func (s *assembled) Subkey(name []byte) (value []byte, found bool) {
	s.subkeys.ascend(name, nil, func(next, its []byte) bool {
		if found = bytes.Equal(next, name); found {
			value = its
		}
		return false
	})
	return value, found
}

// Subkeys implements [collection.Store].
func (s *assembled) Subkeys(names []byte, nameBytes int, visit func(i int, value []byte)) {
	collection.SubkeysOneByOne(s, names, nameBytes, visit)
}

// Ascend implements [collection.Store].
func (s *assembled) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	s.subkeys.ascend(from, to, visit)
}

// Descend implements [collection.Store].
func (s *assembled) Descend(from, to []byte, visit func(name, value []byte) bool) {
	s.subkeys.descend(from, to, visit)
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

// Touch implements [collection.Store].
func (s *assembled) Touch() { s.refuseWrite() }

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
	var e rdb.Encoder
	if t.DataType().Dump(s, &e); s.damage != "" {
		return nil
	}
	return e.Payload()
}
