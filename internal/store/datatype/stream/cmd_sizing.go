package stream

// Many entries share a subkey, so the read limit lets a command build a reply of millions of them before it is refused
// for its size. Measuring a long reply first takes a small fraction of that time, and no memory.

// manyEntries is the number of entries from which a reply is measured.
const manyEntries = 1 << 14

// replySize is a lower bound of the size of a reply with up to count entries; a count below 1 means all.
type replySize struct {
	stream        *Stream
	count         int64
	values, bytes int
	id            []byte // buffer
}

// add counts an entry with so many values and bytes besides its id, and reports whether to go on.
func (r *replySize) add(id ID, values, bytes int) bool {
	r.id = id.AppendText(r.id[:0])
	r.values, r.bytes, r.count = r.values+2+values, r.bytes+len(r.id)+bytes, r.count-1
	return r.stream.Meter().CanReturn(r.values, r.bytes) && r.count != 0
}

// entriesFit refuses the command, and returns false, if the result of [entriesReply] would be too large.
func entriesFit(s *Stream, walk entryWalk, from, to ID, count int64) bool {
	size := replySize{stream: s, count: count}
	s.Meter().Skim(func() {
		walk(from, to, func(e Entry) bool {
			bytes := 0
			for _, text := range e.Fields {
				bytes += len(text)
			}
			return size.add(e.ID, 1+len(e.Fields), bytes)
		})
	})
	return s.Meter().CanRead(0)
}

// measurePending refuses the command if it cannot return up to count of the pending entries between two ids: those of
// a consumer, or all if it is nil. The group then has no pending entries to visit.
func measurePending(s *Stream, g *Group, of *Consumer, from, to ID, count int64) {
	if g.PendingCount() < manyEntries || count > 0 && count < manyEntries {
		return
	}
	size := replySize{stream: s, count: count}
	s.Meter().Skim(func() {
		g.EachPending(from, of, func(p Pending) bool { return !to.Less(p.ID) && size.add(p.ID, 1, 0) })
	})
}
