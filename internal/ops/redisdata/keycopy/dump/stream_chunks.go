package dump

import (
	"iter"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/rdb"
)

// StreamChunks yields the commands that build a stream under key, in chunks. A RESTORE creates the stream with its
// consumer groups but without entries, and XADDs add those. Pending entries and idempotency ids go into the RESTORE if
// they are few, and otherwise follow as commands. Those that refer to deleted entries always stay in the RESTORE:
// XCLAIM would drop them.
//
// entries yields the count entries, and is read once. s.Entries needs only the ids of those in [Referenced].
func StreamChunks(key string, s *rdb.Stream, count uint64, entries iter.Seq[rdb.Entry]) iter.Seq[[][]any] {
	begin := *s
	// XADD accepts only ids above LastID, so XSETID restores that at the end.
	begin.Entries, begin.LastID = nil, rdb.ID{}
	begin.Added -= min(begin.Added, count) // XADD counts them
	var later [][]any                      // commands that need the entries
	if countPending(s) > MaxChunkWords {
		begin.Groups, later = withoutPending(s), slices.AppendSeq(releasesOf(key, s), claimsOf(key, s))
	}
	if rest, records := idempotencyRecords(key, s); len(records) > MaxChunkWords {
		begin.Idempotency, later = rest, append(later, records...)
	}
	return func(yield func([][]any) bool) {
		if !yield([][]any{{"RESTORE", key, "0", rdb.NewStream(&begin).Payload(), "REPLACE"}}) {
			return
		}
		inChunks(func(yield func([]any) bool) {
			for e := range entries {
				if !yield(AppendWords([]any{"XADD", key, FormatID(e.ID)}, e.Fields)) {
					return
				}
			}
			if yield([]any{"XSETID", key, FormatID(s.LastID)}) { // the last entries may have been deleted
				slices.Values(later)(yield)
			}
		})(yield)
	}
}

// Referenced returns the ids of the stream entries that are pending or have an idempotency id. A caller that does not
// hold all entries in memory must keep these in s.Entries for [StreamChunks].
func Referenced(s *rdb.Stream) map[rdb.ID]bool {
	ids := map[rdb.ID]bool{}
	for _, g := range s.Groups {
		for _, c := range g.Owners() {
			for _, p := range c.Pending {
				ids[p.ID] = true
			}
		}
	}
	if s.Idempotency != nil {
		for _, p := range s.Idempotency.Producers {
			for _, m := range p.Messages {
				ids[m.Entry] = true
			}
		}
	}
	return ids
}

// inChunks groups commands, in order, into chunks of about MaxChunkWords arguments or maxChunkBytes, so that a shard
// applies each within milliseconds.
func inChunks(commands iter.Seq[[]any]) iter.Seq[[][]any] {
	return func(yield func([][]any) bool) {
		var chunk [][]any
		words, bytes := 0, 0
		for command := range commands {
			chunk = append(chunk, command)
			words += len(command)
			bytes += CommandBytes(command)
			if words >= MaxChunkWords || bytes >= maxChunkBytes {
				if !yield(chunk) {
					return
				}
				chunk, words, bytes = nil, 0, 0
			}
		}
		if len(chunk) > 0 {
			yield(chunk)
		}
	}
}

// FormatID formats the id of a stream entry.
func FormatID(id rdb.ID) string {
	return strconv.FormatUint(id.Ms, 10) + "-" + strconv.FormatUint(id.Seq, 10)
}

// countPending returns the number of pending entries in all consumer groups of a stream, including those that XNACK has
// released. A chunked copy decides by it whether they fit into its first RESTORE.
func countPending(s *rdb.Stream) (n int) {
	for _, g := range s.Groups {
		n += len(g.Released)
		for _, c := range g.Consumers {
			n += len(c.Pending)
		}
	}
	return n
}

// has reports whether a stream has an entry.
func has(s *rdb.Stream, id rdb.ID) bool {
	_, found := slices.BinarySearchFunc(s.Entries, id, func(e rdb.Entry, id rdb.ID) int { return e.ID.Compare(id) })
	return found
}

// withoutPending returns a copy of a stream's consumer groups for the RESTORE that begins a chunked copy. It removes
// the pending and released entries that still exist in the stream, which XCLAIM and XNACK recreate later. Those of
// deleted entries stay, since only RESTORE can write them.
func withoutPending(s *rdb.Stream) []rdb.Group {
	groups := slices.Clone(s.Groups)
	for i := range groups {
		consumers := slices.Clone(groups[i].Consumers)
		for j := range consumers {
			consumers[j].Pending = slices.DeleteFunc(slices.Clone(consumers[j].Pending),
				func(p rdb.Pending) bool { return has(s, p.ID) })
		}
		groups[i].Consumers = consumers
		groups[i].Released = slices.DeleteFunc(slices.Clone(groups[i].Released),
			func(p rdb.Pending) bool { return has(s, p.ID) })
	}
	return groups
}

// claimsOf yields the XCLAIM commands that recreate each consumer's pending entries in a copy of stream s, with their
// delivery times and counts. Adjacent entries with the same time and count share a command. Entries that were deleted
// from the stream are skipped, because XCLAIM would drop them.
func claimsOf(key string, s *rdb.Stream) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		for _, g := range s.Groups {
			for _, c := range g.Consumers {
				pending := slices.DeleteFunc(slices.Clone(c.Pending), func(p rdb.Pending) bool { return !has(s, p.ID) })
				for len(pending) > 0 {
					first, n := pending[0], 0
					command := []any{"XCLAIM", key, g.Name, c.Name, "0"}
					for ; n < min(len(pending), MaxChunkWords/2) && pending[n].DeliveredAt == first.DeliveredAt &&
						pending[n].Deliveries == first.Deliveries; n++ {
						command = append(command, FormatID(pending[n].ID))
					}
					pending = pending[n:]
					if !yield(append(command, "TIME", strconv.FormatInt(first.DeliveredAt, 10),
						"RETRYCOUNT", strconv.FormatUint(first.Deliveries, 10), "FORCE", "JUSTID")) {
						return
					}
				}
			}
		}
	}
}

// releasesOf returns the XNACK commands that recreate the released entries in a copy of stream s: pending entries that
// no consumer owns. They keep the order of their release. Entries that were deleted from the stream are left to
// RESTORE.
func releasesOf(key string, s *rdb.Stream) (commands [][]any) {
	for _, g := range s.Groups {
		for _, p := range g.Released {
			if has(s, p.ID) {
				commands = append(commands, []any{
					"XNACK", key, g.Name, "FAIL", "IDS", "1", FormatID(p.ID),
					"RETRYCOUNT", strconv.FormatUint(p.Deliveries, 10), "FORCE",
				})
			}
		}
	}
	return commands
}

// idempotencyRecords splits a stream's idempotency ids for a chunked copy. Ids of existing entries become XIDMPRECORD
// commands, which run after the entries are added. rest has the settings and the ids of deleted entries, which only
// RESTORE can write.
func idempotencyRecords(key string, s *rdb.Stream) (rest *rdb.Idempotency, commands [][]any) {
	if s.Idempotency == nil {
		return nil, nil
	}
	rest = new(*s.Idempotency)
	rest.Producers = nil
	for _, p := range s.Idempotency.Producers {
		deleted := rdb.Producer{Name: p.Name}
		for _, m := range p.Messages {
			if has(s, m.Entry) {
				commands = append(commands, []any{"XIDMPRECORD", key, p.Name, m.IID, FormatID(m.Entry)})
			} else {
				deleted.Messages = append(deleted.Messages, m)
			}
		}
		if len(deleted.Messages) > 0 {
			rest.Producers = append(rest.Producers, deleted)
		}
	}
	rest.Added -= min(rest.Added, uint64(len(commands))) // XIDMPRECORD counts them
	return rest, commands
}
