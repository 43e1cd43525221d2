package rdb

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Redis's default limits for a listpack of a stream, by which it also trims.
const (
	maxStreamListpackBytes   = 4 << 10
	maxStreamListpackEntries = 100
)

// NewStream returns an Encoder with the whole stream s, for DUMP. It uses the oldest RDB encoding that loses nothing,
// so that as many versions of Redis as possible can restore it. That is the encoding of Redis 5.0 if Redis would infer
// all that later ones add.
func NewStream(s *Stream) *Encoder {
	form := s.form()
	version := streamVersions[form]
	e := &Encoder{data: []byte{form}}
	e.entries(s.Entries)
	e.length(uint64(len(s.Entries)))
	e.id(s.LastID)
	if version >= 2 {
		first := ID{}
		if len(s.Entries) > 0 {
			first = s.Entries[0].ID
		}
		e.id(first)
		e.id(s.MaxDeletedID)
		e.length(s.Added)
	}
	e.length(uint64(len(s.Groups)))
	for i := range s.Groups {
		e.group(&s.Groups[i], version)
	}
	if version >= 4 {
		e.idempotency(s.Idempotency)
	}
	return e
}

// form returns the RDB type of the oldest stream encoding that loses nothing of s, so that as many versions of Redis as
// possible can read it. A later encoding is needed only for a value that differs from what Redis infers without it.
// Later encodings have higher numbers.
func (s *Stream) form() byte {
	form := byte(formStream)
	need := func(later byte, needed bool) {
		if needed {
			form = max(form, later)
		}
	}
	need(formStream2, s.Added != uint64(len(s.Entries)) || s.MaxDeletedID != ID{})
	need(formStream4, s.Idempotency != nil)
	for _, g := range s.Groups {
		need(formStream2, g.Read != s.inferEntriesRead(g.LastID, uint64(len(s.Entries))))
		need(formStream3, slices.ContainsFunc(g.Consumers, func(c Consumer) bool { return c.ActiveAt != c.SeenAt }))
		need(formStream5, len(g.Released) > 0)
	}
	return form
}

func (e *Encoder) length(n uint64) { e.data = appendLength(e.data, n) }

func (e *Encoder) id(id ID) {
	e.length(id.Ms)
	e.length(id.Seq)
}

func (e *Encoder) time(at int64) { e.data = binary.LittleEndian.AppendUint64(e.data, uint64(at)) }

// entries appends the entries of a stream as Redis stores them: the number of nodes, and for each node the id of its
// first entry and a listpack. Nodes follow Redis's default size limits, because Redis keeps them as they are loaded,
// and trims approximately by whole nodes.
func (e *Encoder) entries(entries []Entry) {
	listpacks, number := []byte(nil), uint64(0)
	for len(entries) > 0 {
		n, size := 0, 0
		for n < min(len(entries), maxStreamListpackEntries) && size < maxStreamListpackBytes {
			for _, text := range entries[n].Fields {
				size += len(text)
			}
			n++
		}
		listpacks = appendText(listpacks, entries[0].ID.Append(nil))
		listpacks = appendText(listpacks, streamListpack(entries[:n]))
		entries = entries[n:]
		number++
	}
	e.length(number)
	e.data = append(e.data, listpacks...)
}

// streamListpack encodes consecutive stream entries as one Redis listpack. Ids are stored as differences from the first
// entry's id. The header has the field names of the first entry, and entries with the same names store only their
// values.
func streamListpack(entries []Entry) []byte {
	first, w := &entries[0], newListpack()
	// The header: the numbers of live and of deleted entries, the shared field names, and a zero.
	w.integer(int64(len(entries)))
	w.integer(0)
	w.integer(int64(len(first.Fields) / 2))
	for i := 0; i < len(first.Fields); i += 2 {
		w.text(first.Fields[i])
	}
	w.integer(0)
	for i := range entries {
		entry, before := &entries[i], w.elements
		same := sameNames(entry.Fields, first.Fields)
		if same {
			w.integer(entrySameNames)
		} else {
			w.integer(0)
		}
		w.integer(int64(entry.ID.Ms - first.ID.Ms))
		w.integer(int64(entry.ID.Seq - first.ID.Seq))
		if !same {
			w.integer(int64(len(entry.Fields) / 2))
		}
		for i, text := range entry.Fields {
			if !same || i%2 == 1 {
				w.text(text)
			}
		}
		// Each entry ends with the number of its elements, by which Redis walks backward.
		w.integer(int64(w.elements - before))
	}
	return w.bytes()
}

// sameNames reports whether two stream entries, given as names and values in turn, have the same field names in the
// same order. A listpack then stores the names only once.
func sameNames(fields, others [][]byte) bool {
	if len(fields) != len(others) {
		return false
	}
	for i := 0; i < len(fields); i += 2 {
		if !bytes.Equal(fields[i], others[i]) {
			return false
		}
	}
	return true
}

// group appends a consumer group of a stream, in the given format version. Redis's format has all pending entries of
// the group first, sorted by id and with their delivery data. The consumers, and the list of entries that XNACK has
// released, then refer to them by id.
func (e *Encoder) group(g *Group, version int) {
	e.Text(g.Name)
	e.id(g.LastID)
	if version >= 2 {
		e.length(uint64(g.Read))
	}
	pending := slices.Clone(g.Released)
	for i := range g.Consumers {
		pending = append(pending, g.Consumers[i].Pending...)
	}
	slices.SortFunc(pending, func(a, b Pending) int { return a.ID.Compare(b.ID) })
	e.length(uint64(len(pending)))
	for _, p := range pending {
		e.data = p.ID.Append(e.data)
		e.time(p.DeliveredAt)
		e.length(p.Deliveries)
	}
	e.length(uint64(len(g.Consumers)))
	for i := range g.Consumers {
		c := &g.Consumers[i]
		e.Text(c.Name)
		e.time(c.SeenAt)
		if version >= 3 {
			e.time(c.ActiveAt)
		}
		e.pendingIDs(c.Pending)
	}
	if version >= 5 {
		e.pendingIDs(g.Released)
	}
}

func (e *Encoder) pendingIDs(pending []Pending) {
	e.length(uint64(len(pending)))
	for _, p := range pending {
		e.data = p.ID.Append(e.data)
	}
}
