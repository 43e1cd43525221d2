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

// add counts an entry with this many values and bytes besides its id. It returns false once count entries are
// counted, or the reply is too large, which fails the command.
func (r *replySize) add(id ID, values, bytes int) bool {
	r.id = id.AppendText(r.id[:0])
	r.values, r.bytes, r.count = r.values+2+values, r.bytes+len(r.id)+bytes, r.count-1
	return r.stream.Meter().CanReturn(r.values, r.bytes) && r.count != 0
}

// entriesFit reports whether up to count entries between two ids fit into one reply. If not, the command is marked as
// failed. It only adds up sizes, which is much cheaper than building a huge reply and then rejecting it. Skim runs
// this cheap pass under a much higher read limit.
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

// measurePending fails the command early if up to count pending entries between two ids would not fit into a reply.
// It measures those of the consumer of, or all if that is nil. After such a failure the store reports everything as
// absent, so the caller's own scan ends at once. Short lists are not worth the extra pass.
func measurePending(s *Stream, g *Group, of *Consumer, from, to ID, count int64) {
	if g.PendingCount() < manyEntries || count > 0 && count < manyEntries {
		return
	}
	size := replySize{stream: s, count: count}
	s.Meter().Skim(func() {
		g.EachPending(from, of, func(p Pending) bool { return !to.Less(p.ID) && size.add(p.ID, 1, 0) })
	})
}
