package paging

import (
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// streamCollector is the [Collector] of a stream. Entries never change, so it reads them by XRANGE, and then the last
// ones together with XINFO STREAM FULL. That has the consumer groups, and shows which entries were trimmed.
type streamCollector struct {
	key     string
	stream  rdb.Stream
	deleted map[rdb.ID]bool
	asked   int // entries in the page that is being read
	// infoCount is the COUNT of XINFO, which must cover the pending entries of each consumer; 0 until the last page.
	infoCount int
	// needsDump is set if the stream has idempotency ids, which no other command returns.
	needsDump bool
	finishing int // steps since the last page
}

// Next returns an XRANGE for the next n entries of the stream. Once a page has reached the end, XINFO STREAM FULL
// precedes it, so that the consumer groups are read together with the last entries.
func (s *streamCollector) Next(n int) [][]any {
	from := "-"
	if entries := s.stream.Entries; len(entries) > 0 {
		from = dump.FormatID(dump.NextID(entries[len(entries)-1].ID))
	}
	s.asked = n
	page := []any{"XRANGE", s.key, from, "+", "COUNT", n}
	if s.infoCount == 0 {
		return [][]any{page}
	}
	return [][]any{{"XINFO", "STREAM", s.key, "FULL", "COUNT", s.infoCount}, page}
}

// Apply records the ids that a replicated XDEL has deleted, and accepts all other commands: later pages return new
// entries, and the final XINFO shows trimming and consumer groups. If another command deletes entries in the middle,
// the stream's length reveals that.
func (s *streamCollector) Apply(name string, args [][]byte) bool {
	if name != "xdel" {
		return true
	}
	if s.deleted == nil {
		s.deleted = map[rdb.ID]bool{}
	}
	for _, id := range args {
		s.deleted[parseID(string(id))] = true
	}
	return true
}

// Take appends a page of entries, and reports whether the stream is complete. A short page marks the end of the
// entries. Further steps then read XINFO STREAM FULL: first with COUNT 1 to learn how many entries are pending, and
// then, if necessary, with a COUNT that covers them all. It returns ErrChanged after maxFinishingSteps.
func (s *streamCollector) Take(replies []client.Value) (complete bool, err error) {
	page := replies[len(replies)-1].Elems
	for _, reply := range page {
		if len(reply.Elems) != 2 {
			return false, ErrChanged
		}
		e := rdb.Entry{ID: parseID(reply.Elems[0].Text())}
		for _, word := range reply.Elems[1].Elems {
			e.Fields = append(e.Fields, word.Bytes)
		}
		s.stream.Entries = append(s.stream.Entries, e)
	}
	if len(page) == s.asked {
		return false, nil
	}
	if s.finishing++; s.finishing > maxFinishingSteps {
		return false, ErrChanged
	}
	if s.infoCount == 0 {
		s.infoCount = 1
		return false, nil
	}
	if most := s.takeGroups(remote.Field(replies[0], "groups").Elems); most > s.infoCount {
		s.infoCount = most + most/8 + FirstPageElements // more may be pending by then
		return false, nil
	}
	return true, s.finish(replies[0])
}

// takeGroups replaces the stream's consumer groups by those in a reply to XINFO STREAM FULL. That command truncates
// each list of pending entries at its COUNT. So takeGroups returns the length of the longest list that it needs, and
// the caller reads again if COUNT was lower.
func (s *streamCollector) takeGroups(groups []client.Value) (most int) {
	s.stream.Groups = nil
	for _, group := range groups {
		g := rdb.Group{
			Name: remote.Field(group, "name").Bytes, LastID: parseID(remote.Field(group, "last-delivered-id").Text()),
			Read: intField(group, "entries-read", rdb.UnknownRead),
		}
		for _, consumer := range remote.Field(group, "consumers").Elems {
			c := rdb.Consumer{Name: remote.Field(consumer, "name").Bytes, SeenAt: intField(consumer, "seen-time", 0)}
			c.ActiveAt = intField(consumer, "active-time", c.SeenAt)
			for _, p := range remote.Field(consumer, "pending").Elems {
				if len(p.Elems) >= 3 {
					c.Pending = append(c.Pending, rdb.Pending{
						ID: parseID(p.Elems[0].Text()), DeliveredAt: p.Elems[1].Int, Deliveries: uint64(p.Elems[2].Int),
					})
				}
			}
			most = max(most, int(remote.Field(consumer, "pel-count").Int))
			g.Consumers = append(g.Consumers, c)
		}
		// Entries released by XNACK have no consumer, and appear only in the group's own list.
		if remote.Field(group, "nacked-count").Int > 0 {
			most, g.Released = max(most, int(remote.Field(group, "pel-count").Int)), releasedOf(group)
		}
		s.stream.Groups = append(s.stream.Groups, g)
	}
	return most
}

// releasedOf returns the pending entries without a consumer. XINFO has them by id, not in the order of their release.
func releasedOf(group client.Value) (released []rdb.Pending) {
	for _, p := range remote.Field(group, "pending").Elems {
		if len(p.Elems) == 4 && p.Elems[1].Text() == "" && p.Elems[2].Int == 0 {
			released = append(released, rdb.Pending{ID: parseID(p.Elems[0].Text()), Deliveries: uint64(p.Elems[3].Int)})
		}
	}
	return released
}

// finish completes a stream that was read in pages, from the final reply to XINFO STREAM FULL. It copies the stream's
// metadata, and drops the entries that were trimmed or deleted since their page was read. It returns ErrChanged if the
// length or the first entry then disagrees with XINFO, which means that a change was missed.
func (s *streamCollector) finish(info client.Value) error {
	stream, length := &s.stream, remote.Field(info, "length").Int
	stream.LastID = parseID(remote.Field(info, "last-generated-id").Text())
	stream.MaxDeletedID = parseID(remote.Field(info, "max-deleted-entry-id").Text())
	stream.Added = uint64(intField(info, "entries-added", length))
	if count := func(name string) uint64 { return uint64(remote.Field(info, name).Int) }; count("idmp-duration") > 0 {
		s.needsDump = count("iids-tracked") > 0
		stream.Idempotency = (&rdb.Idempotency{
			Duration: count("idmp-duration"), MaxSize: count("idmp-maxsize"),
			Added: count("iids-added"), Duplicates: count("iids-duplicates"),
		}).OrNil()
	}
	oldest := remote.Field(info, "entries").Elems
	if len(oldest) == 0 || len(oldest[0].Elems) == 0 {
		stream.Entries = nil
	} else {
		first := parseID(oldest[0].Elems[0].Text())
		stream.Entries = slices.DeleteFunc(stream.Entries, func(e rdb.Entry) bool {
			return e.ID.Compare(first) < 0 || e.ID.Compare(stream.LastID) > 0 || s.deleted[e.ID]
		})
	}
	if int64(len(stream.Entries)) != length || length > 0 && !dump.SameEntry(&stream.Entries[0], oldest[0]) {
		return ErrChanged
	}
	return nil
}

func (s *streamCollector) Value() *rdb.Value {
	return &rdb.Value{Type: rdb.StreamType, Stream: &s.stream}
}

// intField returns a number from a reply to XINFO, or a default if the server does not know it.
func intField(reply client.Value, name string, unknown int64) int64 {
	if v := remote.Field(reply, name); v.Kind == client.KindInt {
		return v.Int
	}
	return unknown
}

// parseID parses the id of an entry as a server has written or accepted it. A missing part is zero.
func parseID(text string) (id rdb.ID) {
	ms, seq, _ := strings.Cut(text, "-")
	id.Ms, _ = strconv.ParseUint(ms, 10, 64)
	id.Seq, _ = strconv.ParseUint(seq, 10, 64)
	return id
}
