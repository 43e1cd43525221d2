package command

import (
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/rdb"
)

// DumpString returns what DUMP returns for a string.
func DumpString(value []byte) []byte { return rdb.NewString(value).Payload() }

// DumpSmall returns what DUMP returned at a time, in milliseconds since 1970, for a hash, list, set or sorted set whose
// elements are all in its head, or nil if the head is damaged.
func DumpSmall(t Type, size int, head []byte, now int64) []byte {
	s := &small{size: size, head: head, now: now}
	payload := collectionDumps[t].dump(s).Payload()
	if s.damaged {
		return nil
	}
	return payload
}

// small is a collection without parts, to be read only.
type small struct {
	collection.Unmetered
	size    int
	head    []byte
	now     int64
	damaged bool
}

var _ collection.Store = (*small)(nil)

// Size implements [collection.Store].
func (s *small) Size() int { return s.size }

// Head implements [collection.Store].
func (s *small) Head() []byte { return s.head }

// Expired implements [collection.Store].
func (s *small) Expired(at int64) bool { return at <= s.now }

// Part implements [collection.Store].
func (*small) Part([]byte) ([]byte, bool) { return nil, false }

// Ascend implements [collection.Store].
func (*small) Ascend(_, _ []byte, _ func(name, value []byte) bool) {}

// Descend implements [collection.Store].
func (*small) Descend(_, _ []byte, _ func(name, value []byte) bool) {}

// Kept implements [collection.Store].
func (*small) Kept(collection.Group) []byte { return nil }

// MayRead implements [collection.Store].
func (*small) MayRead(int) bool { return true }

// Names implements [collection.Store].
func (*small) Names(_, _ []byte, _ func(name []byte) bool) {}

// Damaged implements [collection.Store].
func (s *small) Damaged(string) { s.damaged = true }

// Set implements [collection.Store].
func (*small) Set(int, []byte) { readOnly() }

// SetPart implements [collection.Store].
func (*small) SetPart(_, _ []byte) { readOnly() }

// DeletePart implements [collection.Store].
func (*small) DeletePart([]byte) { readOnly() }

// DeleteParts implements [collection.Store].
func (*small) DeleteParts(_, _ []byte) { readOnly() }

// ClearParts implements [collection.Store].
func (*small) ClearParts() { readOnly() }

func readOnly() { invariant.Check(false, "a dump changes the collection") }
