package stream

import "bytes"

// maxKeptBlockBytes is the size of the largest block that a finder copies. A larger one has few entries.
const maxKeptBlockBytes = 16 << 10

// finder looks up entries one by one, as for the ids of a pending list. Neighbors are mostly in the same block, so it
// keeps the last one. The stream's entries must not change while it is in use.
type finder struct {
	stream *Stream
	// block has all entries with ids from first to last, unless it is empty.
	block       []byte
	first, last ID
}

// find calls visit with the entry that has an id, if there is one. The entry is valid during the call.
func (f *finder) find(id ID, visit func(Entry)) {
	s := f.stream
	match := func(e Entry) bool {
		if e.ID == id {
			visit(e)
		}
		return e.ID.Less(id)
	}
	isInTail := len(s.tail) > 0 && !id.Less(s.tailID())
	isKept := len(f.block) > 0 && !id.Less(f.first) && !f.last.Less(id)
	switch {
	case s.size == 0 || id.Less(s.first): // a trimmed entry may still be in its block
	case isInTail:
		s.each(s.tail, match)
	case isKept:
		s.each(f.block, match)
	default:
		f.load(id, match)
	}
}

// load visits and keeps the first block that ends at an id or later.
func (f *finder) load(id ID, visit func(Entry) bool) {
	s := f.stream
	defer s.store.Pass(s.store.Pass(true))
	s.store.Ascend(blockLowerBound(id), []byte(entriesEnd), func(_, block []byte) bool {
		f.block, f.first, f.last = nil, id, ID{}
		s.each(block, func(e Entry) bool {
			f.last = e.ID
			visit(e)
			return true
		})
		if len(block) <= maxKeptBlockBytes {
			f.block = bytes.Clone(block)
		}
		return f.last.Less(id) // the name of a block is only an upper bound of its ids
	})
}
