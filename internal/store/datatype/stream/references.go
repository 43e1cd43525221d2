package stream

// References says what becomes of the pending entries of groups when the entry itself is removed.
type References uint8

const (
	// KeepReferences leaves them as they are.
	KeepReferences References = iota
	// DeleteReferences deletes them, too.
	DeleteReferences
	// Acknowledged removes only entries that every group has received and acknowledged.
	Acknowledged
)

// maxSkipped is how many entries that some group still needs a trimming passes over, in search of others. Else each
// addition to a stream whose consumers are behind would read all of it.
const maxSkipped = 1000

// maxReleasedBytes and maxReleases bound what one trimming removes together with its references: the bytes of the
// entries, and how many there are, times one more than there are groups. A command that reads much more would be
// refused, again and again. The next trimming continues.
const (
	maxReleasedBytes = 16 << 20
	maxReleases      = 1 << 18
)

// Referenced reports whether some consumer group still needs an entry: it has not received it, or not acknowledged
// it.
func (s *Stream) Referenced(id ID) bool {
	for _, g := range s.Groups() {
		if _, pending := g.owned(id); pending || g.LastID.Less(id) {
			return true
		}
	}
	return false
}

// PrepareDelete applies the option KEEPREF, DELREF or ACKED to an entry that is about to be deleted, and reports
// whether the deletion may proceed. ACKED allows it only if every consumer group has received and acknowledged the
// entry. DELREF removes the entry from the pending lists of all groups. KEEPREF does nothing.
func (s *Stream) PrepareDelete(id ID, r References) bool {
	switch r {
	case Acknowledged:
		return !s.Referenced(id)
	case DeleteReferences:
		for _, g := range s.Groups() {
			g.DeletePending(id)
		}
	}
	return true
}

// trimOneByOne trims the stream with DELREF or ACKED, and returns the number of removed entries. These options need
// each entry checked against the consumer groups, so whole blocks cannot be dropped unread. ACKED skips entries that
// a group still needs. The trimming is never approximate, but its work is capped so that the command stays within its
// read limit. The next trimming continues.
func (s *Stream) trimOneByOne(t Trimming) int {
	surplus, skipped := s.size, 0
	if !t.ByID {
		surplus -= int(min(t.MaxLen, uint64(s.size)))
	}
	if t.Limit > 0 {
		surplus = min(surplus, t.Limit)
	}
	surplus = min(surplus, maxPassedBlocks, max(maxReleases/(1+len(s.Groups())), 1))
	var ids []ID
	bytes := 0
	first := 0 // how many of them are the first entries of the stream
	s.Ascend(s.first, MaxID, func(e Entry) bool {
		if len(ids) == surplus || bytes > maxReleasedBytes || t.ByID && !e.ID.Less(t.MinID) {
			return false
		}
		for _, text := range e.Fields {
			bytes += len(text)
		}
		if t.References == Acknowledged && s.Referenced(e.ID) {
			skipped++
			return skipped < maxSkipped
		}
		if ids = append(ids, e.ID); skipped == 0 {
			first++
		}
		return true
	})
	for _, id := range ids {
		s.PrepareDelete(id, t.References)
	}
	// The entries before the first skipped one are a prefix of the stream, which is cheap to remove in one step.
	if first > 0 {
		s.removeFirst(first)
	}
	for _, id := range ids[first:] {
		s.remove(id)
	}
	return len(ids)
}
