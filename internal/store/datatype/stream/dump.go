package stream

import (
	"bytes"
	"cmp"
	"iter"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/rdb"
)

// dumpStream encodes a stream in Redis's RDB format, as for DUMP, with its entries, consumer groups and idempotency
// ids.
func dumpStream(store collection.Store, e *rdb.Encoder) {
	s := Open(store)
	parts := &dumpedParts{stream: s, groups: s.Groups()}
	out := &rdb.Stream{
		LastID: rdb.ID(s.LastID()), MaxDeletedID: rdb.ID(s.MaxDeletedID()), Added: s.EntriesAdded(),
		Idempotency: dumpIdempotency(s.Idempotency()),
	}
	if s.Len() > 0 {
		out.Entries = []rdb.Entry{{ID: rdb.ID(s.first)}}
	}
	for _, g := range parts.groups {
		group, consumers := dumpGroup(g)
		out.Groups, parts.consumers = append(out.Groups, group), append(parts.consumers, consumers)
	}
	e.Stream(out, parts)
}

// dumpGroup converts a consumer group to its RDB form, without the consumers' pending entries. Entries that XNACK has
// released have no consumer, and are listed separately, in the order of their release.
func dumpGroup(g *Group) (out rdb.Group, consumers []*Consumer) {
	out = rdb.Group{Name: g.Name, LastID: rdb.ID(g.LastID), Read: g.EntriesRead}
	owned := 0
	g.EachConsumer(func(c *Consumer) bool {
		consumer := rdb.Consumer{Name: c.Name, SeenAt: c.SeenAt, ActiveAt: cmp.Or(c.ActiveAt, rdb.NeverActive)}
		out.Consumers, consumers, owned = append(out.Consumers, consumer), append(consumers, c), owned+c.Pending()
		return true
	})
	if owned < g.PendingCount() {
		g.EachReleased(func(p Pending) {
			out.Released = append(out.Released, rdb.Pending{ID: rdb.ID(p.ID), Deliveries: p.Deliveries})
		})
	}
	return out, consumers
}

// dumpedParts reads the entries and the pending entries of a stream while they are encoded.
type dumpedParts struct {
	stream    *Stream
	groups    []*Group
	consumers [][]*Consumer // of each group
}

// dumpedIDBytes is about what an entry without its fields, or a pending entry, adds to a payload.
const dumpedIDBytes = 16

// Len implements [rdb.StreamParts].
func (d *dumpedParts) Len() int { return d.stream.Len() }

// EachEntry implements [rdb.StreamParts].
func (d *dumpedParts) EachEntry(yield func(rdb.Entry) bool) {
	d.stream.Ascend(ID{}, MaxID, func(e Entry) bool {
		size := dumpedIDBytes
		for _, text := range e.Fields {
			size += 2 + len(text) // with its lengths in a listpack
		}
		return d.stream.store.Hold(size) && yield(rdb.Entry{ID: rdb.ID(e.ID), Fields: e.Clone().Fields})
	})
}

// Pending implements [rdb.StreamParts].
func (d *dumpedParts) Pending(group, consumer int) (int, iter.Seq[rdb.Pending]) {
	g := d.groups[group]
	var owner *Consumer
	count := g.PendingCount()
	if consumer != rdb.WholeGroup {
		owner = d.consumers[group][consumer]
		count = owner.Pending()
	}
	return count, func(yield func(rdb.Pending) bool) {
		g.EachPending(ID{}, owner, func(p Pending) bool {
			return d.stream.store.Hold(dumpedIDBytes) &&
				yield(rdb.Pending{ID: rdb.ID(p.ID), DeliveredAt: p.DeliveredAt, Deliveries: p.Deliveries})
		})
	}
}

// dumpIdempotency converts a stream's idempotency settings and unexpired ids, with which XADD detects duplicates, to
// their RDB form. Each visits the ids producer by producer, so a change of the name begins a new producer.
func dumpIdempotency(ids *Idempotency) *rdb.Idempotency {
	w := ids.Window()
	out := &rdb.Idempotency{Duration: w.Duration, MaxSize: w.MaxSize, Added: ids.Added, Duplicates: ids.Duplicates}
	ids.Each(func(producer, iid []byte, entry ID) {
		if n := len(out.Producers); n == 0 || !bytes.Equal(out.Producers[n-1].Name, producer) {
			out.Producers = append(out.Producers, rdb.Producer{Name: producer})
		}
		last := &out.Producers[len(out.Producers)-1]
		last.Messages = append(last.Messages, rdb.Message{IID: iid, Entry: rdb.ID(entry)})
	})
	return out.OrNil()
}

// restoreIdempotency loads the idempotency ids of an RDB value, with which XADD detects duplicates, into a stream.
// The window is set first, because that drops all ids. The counters are set last, because Record increments Added.
func restoreIdempotency(ids *Idempotency, from *rdb.Idempotency) {
	ids.SetWindow(Window{Duration: from.Duration, MaxSize: from.MaxSize})
	for _, p := range from.Producers {
		for _, m := range p.Messages {
			if _, known := ids.Find(p.Name, m.IID); !known {
				ids.Record(p.Name, m.IID, ID(m.Entry))
			}
		}
	}
	ids.Added, ids.Duplicates = from.Added, from.Duplicates
}

// restoreStream builds a stream from a decoded RDB value, as for RESTORE, with its consumer groups and idempotency
// ids. The last id and the counters are set after the entries, because Add changes them.
func restoreStream(store collection.Store, v *rdb.Value) {
	s := Open(store)
	for i := range v.Stream.Entries {
		s.Add(ID(v.Stream.Entries[i].ID), v.Stream.Entries[i].Fields)
	}
	s.SetLastID(ID(v.Stream.LastID))
	s.SetMaxDeletedID(ID(v.Stream.MaxDeletedID))
	s.SetEntriesAdded(v.Stream.Added)
	for i := range v.Stream.Groups {
		group := &v.Stream.Groups[i]
		g := s.CreateGroup(group.Name, ID(group.LastID), group.Read)
		for _, consumer := range group.Consumers {
			c := g.CreateConsumer(consumer.Name, consumer.SeenAt)
			c.ActiveAt = max(consumer.ActiveAt, 0)
			for _, p := range consumer.Pending {
				g.SetPending(Pending{
					ID: ID(p.ID), Consumer: c, DeliveredAt: p.DeliveredAt, Deliveries: p.Deliveries,
				})
			}
		}
		for _, p := range group.Released {
			g.Nack(ID(p.ID), p.Deliveries)
		}
	}
	if v.Stream.Idempotency != nil {
		restoreIdempotency(s.Idempotency(), v.Stream.Idempotency)
	}
	s.Save()
}
