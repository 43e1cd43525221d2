package dump

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

// streamDifference describes how the target's stream (here) differs from the source's, or returns "".
func streamDifference(source, here *rdb.Stream) string {
	if bytes.Equal(rdb.NewStream(comparedPart(source)).Payload(), rdb.NewStream(comparedPart(here)).Payload()) {
		return ""
	}
	return fmt.Sprintf("is a stream with %d entries and %d groups at the source, and another one with %d and %d "+
		"at the target", len(source.Entries), len(source.Groups), len(here.Entries), len(here.Groups))
}

// comparedPart reduces a stream to the part that source and target must agree on, with groups and consumers sorted by
// name. It omits what is not replicated, or what older versions lack: counters, the times when consumers were seen,
// consumers without pending entries, and idempotency ids, which each side expires by itself.
func comparedPart(s *rdb.Stream) *rdb.Stream {
	reduced := &rdb.Stream{Entries: s.Entries, LastID: s.LastID}
	for _, g := range s.Groups {
		group := rdb.Group{Name: g.Name, LastID: g.LastID, Read: rdb.UnknownRead}
		for _, c := range g.Owners() {
			if len(c.Pending) > 0 {
				group.Consumers = append(group.Consumers,
					rdb.Consumer{Name: c.Name, ActiveAt: rdb.NeverActive, Pending: c.Pending})
			}
		}
		slices.SortFunc(group.Consumers, func(a, b rdb.Consumer) int { return bytes.Compare(a.Name, b.Name) })
		reduced.Groups = append(reduced.Groups, group)
	}
	slices.SortFunc(reduced.Groups, func(a, b rdb.Group) int { return bytes.Compare(a.Name, b.Name) })
	return reduced
}

// streamPages compares a large stream of the target, a page at a time.
type streamPages struct {
	do  remote.Executor
	key string
}

func (p *streamPages) ask(ctx context.Context, args ...any) ([]client.Value, error) {
	reply, err := p.do(ctx, args...)
	return reply.Elems, err
}

// difference describes the first difference between the target's stream and s, the source's, or returns "". It compares
// the entries, and for each consumer group the last delivered id and the pending entries. Delivery times are ignored.
func (p *streamPages) difference(ctx context.Context, s *rdb.Stream) (string, error) {
	text, err := p.entriesDifference(ctx, s)
	if text != "" || err != nil {
		return text, err
	}
	groups, err := p.ask(ctx, "XINFO", "GROUPS", p.key)
	if err != nil {
		return "", err
	}
	if len(groups) != len(s.Groups) {
		return fmt.Sprintf("is a stream with %d groups at the source, and %d at the target", len(s.Groups),
			len(groups)), nil
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		same := slices.ContainsFunc(groups, func(here client.Value) bool {
			return remote.Field(here, "name").Text() == string(g.Name) &&
				remote.Field(here, "last-delivered-id").Text() == FormatID(g.LastID)
		})
		if same {
			same, err = p.samePending(ctx, g)
		}
		if err != nil {
			return "", err
		}
		if !same {
			return fmt.Sprintf("is a stream whose group %.40q differs", g.Name), nil
		}
	}
	return "", nil
}

// entriesDifference reads the target's stream in pages of XRANGE, and describes the first entry that differs from those
// of s, the source's stream, or returns "". A short page marks the end of the target's stream.
func (p *streamPages) entriesDifference(ctx context.Context, s *rdb.Stream) (string, error) {
	for at, from := 0, "-"; ; {
		n := pageOfElements(s.Entries[at:], func(e rdb.Entry) int { return size(e.Fields) })
		page, err := p.ask(ctx, "XRANGE", p.key, from, "+", "COUNT", n)
		if err != nil {
			return "", err
		}
		for _, here := range page {
			if at == len(s.Entries) {
				return fmt.Sprintf("is a stream with %d entries at the source, and more at the target", at), nil
			}
			if e := &s.Entries[at]; !SameEntry(e, here) {
				return fmt.Sprintf("is a stream whose entry %s differs, or is missing", FormatID(e.ID)), nil
			}
			at++
		}
		if len(page) < n {
			if at < len(s.Entries) {
				return fmt.Sprintf("is a stream with %d entries at the source, and %d at the target",
					len(s.Entries), at), nil
			}
			return "", nil
		}
		from = FormatID(NextID(s.Entries[at-1].ID))
	}
}

// NextID returns the lowest id above another one.
func NextID(id rdb.ID) rdb.ID {
	if id.Seq++; id.Seq == 0 {
		id.Ms++
	}
	return id
}

// SameEntry compares an entry with one in a reply to XRANGE.
func SameEntry(e *rdb.Entry, here client.Value) bool {
	return len(here.Elems) == 2 && here.Elems[0].Text() == FormatID(e.ID) &&
		slices.EqualFunc(e.Fields, here.Elems[1].Elems,
			func(a []byte, b client.Value) bool { return bytes.Equal(a, b.Bytes) })
}

// samePending reports whether a consumer group at the target has the same pending entries as g, the source's group: the
// same ids, consumers and delivery counts. XPENDING pages through them by id across all consumers, so g's entries are
// merged into that order first.
func (p *streamPages) samePending(ctx context.Context, g *rdb.Group) (bool, error) {
	type pending struct {
		rdb.Pending
		consumer []byte
	}
	var all []pending
	for _, c := range g.Owners() {
		for _, one := range c.Pending {
			all = append(all, pending{one, c.Name})
		}
	}
	slices.SortFunc(all, func(a, b pending) int { return a.ID.Compare(b.ID) })
	for from := "-"; ; {
		page, err := p.ask(ctx, "XPENDING", p.key, g.Name, from, "+", PageElements)
		if err != nil || len(page) > len(all) {
			return false, err
		}
		for i, here := range page {
			if len(here.Elems) != 4 || here.Elems[0].Text() != FormatID(all[i].ID) ||
				here.Elems[1].Text() != string(all[i].consumer) || uint64(here.Elems[3].Int) != all[i].Deliveries {
				return false, nil
			}
		}
		if len(page) < PageElements {
			return len(page) == len(all), nil
		}
		from = FormatID(NextID(all[len(page)-1].ID))
		all = all[len(page):]
	}
}
