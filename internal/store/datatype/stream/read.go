package stream

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/collection"
)

// Meter returns the limits of the command that uses the stream.
func (s *Stream) Meter() collection.Meter { return s.store }

// Clone returns a deep copy of an entry, whose texts otherwise alias a stored block. All texts share one new buffer.
// Their capacities are capped, so that an append to one cannot overwrite the next.
func (e *Entry) Clone() Entry {
	n := 0
	for _, text := range e.Fields {
		n += len(text)
	}
	c, buffer := Entry{ID: e.ID, Fields: make([][]byte, len(e.Fields))}, make([]byte, 0, n)
	for i, text := range e.Fields {
		from := len(buffer)
		buffer = append(buffer, text...)
		c.Fields[i] = buffer[from:len(buffer):len(buffer)]
	}
	return c
}

// Ascend visits the entries between two ids, both inclusive, until visit returns false. It reads the blocks in
// subkeys, and then the last block (the tail), which is in the head. An entry is valid during the call of visit,
// which must not write to the store, and must charge what it keeps.
//
// from is raised to the stream's first id, because trimmed entries may still be in their block.
func (s *Stream) Ascend(from, to ID, visit func(Entry) bool) {
	if from.Less(s.first) {
		from = s.first
	}
	if s.size == 0 || to.Less(from) {
		return
	}
	defer s.store.Pass(s.store.Pass(true))
	more := true
	within := func(e Entry) bool {
		if !e.ID.Less(from) {
			more = !to.Less(e.ID) && visit(e)
		}
		return more
	}
	if len(s.tail) == 0 || from.Less(s.tailID()) {
		s.store.Ascend(blockLowerBound(from), []byte(entriesEnd), func(_, block []byte) bool {
			return s.each(block, within) && more
		})
	}
	if more {
		s.each(s.tail, within)
	}
}

// Descend visits the entries between two ids, both inclusive, in descending order, until visit returns false. It
// begins with the last block (the tail), which is in the head. A block can only be decoded forward, so its entries
// are collected and then visited in reverse. An entry is valid during the call of visit, which must not write to the
// store.
func (s *Stream) Descend(from, to ID, visit func(Entry) bool) {
	if from.Less(s.first) {
		from = s.first
	}
	if s.size == 0 || to.Less(from) {
		return
	}
	defer s.store.Pass(s.store.Pass(true))
	more := true
	reverse := func(block []byte) bool {
		var entries []Entry
		ok := s.each(block, func(e Entry) bool {
			if !e.ID.Less(from) && !to.Less(e.ID) {
				entries = append(entries, Entry{e.ID, append(make([][]byte, 0, len(e.Fields)), e.Fields...)})
			}
			return true
		})
		for i := len(entries) - 1; ok && more && i >= 0; i-- {
			more = visit(entries[i])
		}
		return ok && more
	}
	if len(s.tail) > 0 && !to.Less(s.tailID()) && !reverse(s.tail) {
		return
	}
	end := []byte(entriesEnd)
	// Blocks are named after an upper bound of their ids. So the block that holds to is the first one whose name is
	// not below it, which the descending scan would miss.
	if to.Less(s.last) {
		end = blockLowerBound(to)
		s.store.Ascend(end, []byte(entriesEnd), func(_, block []byte) bool {
			reverse(block)
			return false
		})
	}
	if start := blockLowerBound(from); more && bytes.Compare(start, end) < 0 {
		s.store.Descend(start, end, func(_, block []byte) bool { return reverse(block) })
	}
}

// TopID returns the id of the last entry; 0-0 if there is none. LastID may be higher, as that entry may be deleted.
func (s *Stream) TopID() (id ID) {
	s.Descend(ID{}, MaxID, func(e Entry) bool {
		id = e.ID
		return false
	})
	return id
}

// tailID returns the id of the first entry in the last block, which must not be empty.
func (s *Stream) tailID() ID {
	id, _ := firstOf(s.tail, nil)
	return id
}

// each visits the entries of a block, and reports damage. It returns false if there is any.
func (s *Stream) each(block []byte, visit func(Entry) bool) bool {
	ok := eachEntry(block, visit)
	if !ok {
		s.damaged("corrupt entry block: malformed entry")
	}
	return ok
}

// Has reports whether the stream has the entry with an id.
func (s *Stream) Has(id ID) (found bool) {
	s.Ascend(id, id, func(Entry) bool {
		found = true
		return false
	})
	return found
}
