package stream

// UnknownCount stands for a number of entries that is not known, because some entries were deleted.
const UnknownCount = -1

// Deliver advances the group's position to an entry that was just delivered, and updates EntriesRead, from which
// XINFO computes the group's lag. An id up to LastID changes nothing. The counter can simply be incremented only if
// no entry after the old position was trimmed or deleted. Otherwise it is derived anew, and may become unknown.
func (g *Group) Deliver(id ID) {
	if !g.LastID.Less(id) {
		return
	}
	if s := g.stream; g.EntriesRead != UnknownCount && !g.LastID.Less(s.first) && !s.hasGapFrom(g.LastID) {
		g.EntriesRead++
	} else {
		g.EntriesRead = s.countUpTo(id)
	}
	g.LastID = id
}

// Lag returns how many entries of the stream the group has not received yet, for XINFO. It reads no entries: it
// subtracts the entries that the group has read from those ever added. That fails if XDEL has deleted entries after
// the group's position, in which case the result may be [UnknownCount].
func (g *Group) Lag() int64 {
	s := g.stream
	switch {
	case s.size == 0:
		return 0
	case g.LastID.Less(s.first) && s.maxDeleted.Less(s.first): // all remaining entries are unread
		return int64(s.size)
	case g.EntriesRead != UnknownCount && !s.hasGapFrom(g.LastID):
		return int64(s.added) - g.EntriesRead
	}
	if read := s.countUpTo(g.LastID); read != UnknownCount {
		return int64(s.added) - read
	}
	return UnknownCount
}

// hasGapFrom reports whether XDEL may have deleted an entry at or after an id.
func (s *Stream) hasGapFrom(id ID) bool {
	return s.size > 0 && s.maxDeleted != ID{} && !s.maxDeleted.Less(id)
}

// countUpTo returns how many entries were ever added to the stream up to and including an id, from which a consumer
// group's lag is computed. It uses only the counters in the head, as Redis does. These suffice at the last id, and at
// or before the first entry if XDEL has left no gap after the id. In other cases it returns [UnknownCount].
func (s *Stream) countUpTo(id ID) int64 {
	switch {
	case s.added == 0:
		return 0
	case s.size == 0 && !s.last.Less(id):
		return int64(s.added)
	case id != ID{} && id.Less(s.maxDeleted):
		return UnknownCount
	case id == s.last:
		return int64(s.added)
	case s.last.Less(id) || s.maxDeleted != ID{} && !s.maxDeleted.Less(s.first):
		return UnknownCount
	case id.Less(s.first):
		return int64(s.added) - int64(s.size)
	case id == s.first:
		return int64(s.added) - int64(s.size) + 1
	}
	return UnknownCount
}
