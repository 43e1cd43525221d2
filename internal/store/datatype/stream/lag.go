package stream

// UnknownCount stands for a number of entries that is not known, because some entries were deleted.
const UnknownCount = -1

// Deliver records that the entry with an id was delivered to the group. Entries up to LastID change nothing.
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

// Lag returns how many entries of the stream the group has still to get; [UnknownCount] if that is not known.
func (g *Group) Lag() int64 {
	s := g.stream
	switch {
	case s.size == 0:
		return 0
	case g.LastID.Less(s.first) && s.maxDeleted.Less(s.first):
		return int64(s.size)
	case g.EntriesRead != UnknownCount && !s.hasGapFrom(g.LastID):
		return int64(s.added) - g.EntriesRead
	}
	if read := s.countUpTo(g.LastID); read != UnknownCount {
		return int64(s.added) - read
	}
	return UnknownCount
}

// hasGapFrom reports whether an entry from an id on may have been deleted.
func (s *Stream) hasGapFrom(id ID) bool {
	return s.size > 0 && s.maxDeleted != ID{} && !s.maxDeleted.Less(id)
}

// countUpTo returns how many entries the stream had got once it had the one with an id; [UnknownCount] if the numbers
// in the head do not tell.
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
