package stream

import "bytes"

// Trimming says which entries [Stream.Trim] removes: the oldest, as long as there are more than MaxLen, or as long as
// their ids are below MinID.
type Trimming struct {
	ByID   bool // by MinID, not MaxLen
	MaxLen uint64
	MinID  ID
	// Approximate leaves some more, so that entries are removed seldom, and many at a time. Then Limit is how many are
	// removed at most; zero means no limit.
	Approximate bool
	Limit       int
	References  References
}

const (
	// nodeEntries and nodeBytes bound the nodes of a stream in Redis. An approximate trimming removes whole nodes
	// there, and here as many entries as a node would have.
	nodeEntries = 100
	nodeBytes   = 4096

	// rangeBlocks is the most blocks that are deleted one by one. More are deleted as a range, which leaves a range
	// tombstone that slows down nearby reads for some time.
	rangeBlocks = 1024
)

// maxPassedBlocks bounds the blocks that one trimming removes, some 20 million small entries, unless it removes all: a
// command that reads more names would be refused, again and again. The next trimming continues. Tests lower it.
var maxPassedBlocks = 1_000_000

// Trim removes the oldest entries, for XTRIM and XADD with MAXLEN or MINID, and returns how many. In a very long
// stream it may leave some to the next call.
func (s *Stream) Trim(t Trimming) (removed int) {
	switch {
	case t.References != KeepReferences:
		return s.trimOneByOne(t)
	case t.ByID && !s.first.Less(t.MinID):
		return 0
	case t.ByID && s.last.Less(t.MinID) && t.Limit == 0:
		return s.removeFirst(s.size)
	case !t.ByID:
		return s.removeFirst(s.removableNow(t, s.size-int(min(t.MaxLen, uint64(s.size)))))
	}
	// For MINID, the number of entries is known only after a search. Approximate trimming may then round it down.
	c := s.findCut(func(n int, upTo ID) bool { return upTo.Less(t.MinID) && (t.Limit == 0 || n <= t.Limit) })
	if n := s.removableNow(t, c.removed); n < c.removed {
		return s.removeFirst(n)
	}
	return s.applyCut(c)
}

// removableNow returns how many of the n oldest entries a trimming removes now. An exact trimming removes all n. An
// approximate one (~) imitates Redis, which removes only whole nodes of its radix tree: n is capped at t.Limit and
// rounded down to a node boundary, unless the whole stream goes. So entries are removed seldom, and many at a time.
func (s *Stream) removableNow(t Trimming, n int) int {
	if !t.Approximate || n == s.size && (t.Limit == 0 || n <= t.Limit) {
		return n
	}
	if t.Limit > 0 {
		n = min(n, t.Limit)
	}
	// A node begins at each multiple of perNode, counted from the first entry that was ever added.
	perNode := s.entriesPerNode()
	before := int((max(s.added, uint64(s.size)) - uint64(s.size)) % uint64(perNode))
	return max(n-(before+n)%perNode, 0)
}

// entriesPerNode estimates how many entries a node of Redis's radix tree would hold for this stream. Redis's
// approximate trimming removes whole nodes, and ours removes entries in steps of the same size. The sample is the
// first entry of the last block.
func (s *Stream) entriesPerNode() int {
	if len(s.tail) == 0 { // the latest entry was large
		return 1
	}
	bytes := 0
	eachEntry(s.tail, func(e Entry) bool {
		// Roughly Redis's encoding: a fixed overhead for each entry and each value. Field names are shared in a node.
		bytes = 9
		for i := 1; i < len(e.Fields); i += 2 {
			bytes += 2 + len(e.Fields[i])
		}
		return false
	})
	return min(max(nodeBytes/max(bytes, 1), 1), nodeEntries)
}

// cut is the plan for removing a stream's oldest entries: how many go, which blocks, and where the stream then
// begins.
type cut struct {
	removed int
	first   ID // 0-0 if no entry is left
	// blocks counts the blocks that are removed entirely: those with names below end. dead has the names of the first
	// rangeBlocks of them.
	blocks int
	end    []byte
	dead   [][]byte
}

// findCut plans the removal of the stream's oldest entries, and changes nothing. It extends the removal while allows
// agrees, up to maxPassedBlocks blocks. allows gets the total number of entries and an upper bound of their ids.
//
// A block's name has its entry count and such a bound, so most blocks are passed by name. Only the first block, which
// may still hold trimmed entries, and a block in which the removal may end are decoded.
func (s *Stream) findCut(allows func(n int, upTo ID) bool) (c cut) {
	mayRemove := func(n int, upTo ID) bool { return c.blocks < maxPassedBlocks && allows(n, upTo) }
	within := func(block []byte) {
		s.each(block, func(e Entry) bool {
			switch {
			case e.ID.Less(s.first):
			case mayRemove(c.removed+1, e.ID):
				c.removed++
			default:
				c.first = e.ID
				return false
			}
			return true
		})
	}
	pass := func(name []byte) {
		if c.blocks++; c.blocks <= rangeBlocks {
			c.dead = append(c.dead, bytes.Clone(name))
		}
		c.end = append(append(c.end[:0], name...), 0) // the next possible name
	}
	c.end = blockLowerBound(s.first)
	// Alternate between decoding one block and passing whole blocks by name, until c.first, the first entry to keep,
	// is found. A name's bound may exceed the block's ids, so a decoded block may turn out to be removable entirely.
	for more := len(s.tail) == 0 || s.first.Less(s.tailID()); more && c.first.IsZero(); {
		more = false
		s.store.Ascend(bytes.Clone(c.end), []byte(entriesEnd), func(name, block []byte) bool {
			if within(block); c.first.IsZero() {
				pass(name)
				more = true
			}
			return false
		})
		if !more {
			break
		}
		s.store.Names(bytes.Clone(c.end), []byte(entriesEnd), func(name []byte) bool {
			n, upTo := readBlockName(name)
			if n == 0 || !mayRemove(c.removed+n, upTo) {
				return false
			}
			c.removed += n
			pass(name)
			return true
		})
	}
	if c.first.IsZero() {
		within(s.tail)
	}
	return c
}

// applyCut removes the oldest entries as findCut has planned, and returns their number. It deletes the blocks that
// are removed entirely: one by one, or as a range if there are many, since a range tombstone slows down reads. A
// partly removed block is not rewritten, because entries below the stream's first id count as deleted.
func (s *Stream) applyCut(c cut) int {
	switch {
	case c.removed == 0:
		return 0
	case c.removed > s.size || c.first.IsZero() != (c.removed == s.size):
		s.damaged("corrupt head: entry count does not match the blocks")
		return 0
	}
	if c.blocks > rangeBlocks {
		s.store.DeleteSubkeys(blockLowerBound(s.first), c.end)
	} else {
		for _, name := range c.dead {
			s.store.DeleteSubkey(name)
		}
	}
	s.first = c.first
	if s.size -= c.removed; s.size == 0 {
		s.tail, s.nextHead = nil, nil
	}
	s.journal.trimmed(s.size)
	return c.removed
}

// removeFirst removes the n oldest entries, and returns n, or less if maxPassedBlocks stops it. When a long stream is
// emptied, one range deletion removes all blocks without reading them.
func (s *Stream) removeFirst(n int) int {
	switch {
	case n == 0:
		return 0
	case n == s.size && n > rangeBlocks*nodeEntries: // blocks: n only has to exceed rangeBlocks
		return s.applyCut(cut{removed: n, blocks: n, end: []byte(entriesEnd)})
	}
	return s.applyCut(s.findCut(func(removed int, _ ID) bool { return removed <= n }))
}
