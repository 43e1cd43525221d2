package stream

import (
	"bytes"
	"encoding/binary"
)

// Delete deletes the entry with an id and reports whether it existed.
func (s *Stream) Delete(id ID) bool {
	found := s.remove(id)
	if found && s.maxDeleted.Less(id) {
		s.maxDeleted = id
	}
	return found
}

// remove deletes the entry with an id, and reports whether it existed. Unlike Delete it leaves MaxDeletedID
// unchanged, as trimming must. It rewrites the block that holds the entry: the last block, which is in the head, or a
// subkey.
func (s *Stream) remove(id ID) bool {
	if s.size == 0 || id.Less(s.first) || s.last.Less(id) {
		return false
	}
	found := false
	if len(s.tail) > 0 && !id.Less(s.tailID()) {
		var rest []byte
		if rest, _, found = s.without(s.tail, id); found {
			s.tail, s.nextHead = rest, nil
		}
	} else {
		defer s.store.Pass(s.store.Pass(true))
		var name, rest []byte
		left := 0
		s.store.Ascend(blockLowerBound(id), []byte(entriesEnd), func(subkey, block []byte) bool {
			name = bytes.Clone(subkey)
			rest, left, found = s.without(block, id)
			return false
		})
		if found {
			s.store.DeleteSubkey(name)
		}
		// A block's name includes its number of entries, so the shortened block is stored under a new name.
		if found && left > 0 {
			_, upTo := readBlockName(name)
			s.store.SetSubkey(blockName(upTo, left), rest)
		}
	}
	if !found {
		return false
	}
	s.size--
	s.journal.deleted(id)
	if id == s.first {
		s.first = s.firstIDFrom(id)
	}
	return true
}

// firstIDFrom returns the id of the first entry at or after id; 0-0 if there is none.
func (s *Stream) firstIDFrom(id ID) (next ID) {
	s.Ascend(id, MaxID, func(e Entry) bool {
		next = e.ID
		return false
	})
	return next
}

// without re-encodes a block of entries without the entry with an id. It returns the new block, its number of
// entries, and whether that entry was there. It also drops entries below the stream's first id, which trimming
// deletes logically but leaves in their block.
func (s *Stream) without(block []byte, id ID) (rest []byte, left int, found bool) {
	rest = make([]byte, 0, len(block)+binary.MaxVarintLen64)
	ok := s.each(block, func(e Entry) bool {
		switch {
		case e.ID == id:
			found = true
		case !e.ID.Less(s.first):
			rest = appendEntry(rest, e.ID, e.Fields)
			left++
		}
		return true
	})
	return rest, left, ok && found
}

// SetLastID sets the id that the next entry must exceed, as for XSETID. It must not be below the id of an existing
// entry. The journal cannot express this change, so a copy of the stream must read all of it again.
func (s *Stream) SetLastID(id ID) {
	// A stored block is named after an upper bound of its ids, and all later entries must lie above that bound. So if
	// the last id is lowered to or below the bound of the last block, that block is renamed.
	if s.size > 0 && id.Less(s.last) {
		var name, block []byte
		s.store.Descend(blockLowerBound(id), []byte(entriesEnd), func(subkey, data []byte) bool {
			name, block = bytes.Clone(subkey), bytes.Clone(data)
			return false
		})
		if name != nil {
			s.store.DeleteSubkey(name)
			n, _ := readBlockName(name)
			s.store.SetSubkey(blockName(id, n), block)
		}
	}
	s.last, s.exists = id, true
	s.journal.Abandon()
}

// SetMaxDeletedID sets the id that MaxDeletedID returns.
func (s *Stream) SetMaxDeletedID(id ID) { s.maxDeleted = id }

// SetEntriesAdded sets the number that EntriesAdded returns.
func (s *Stream) SetEntriesAdded(n uint64) { s.added = n }
