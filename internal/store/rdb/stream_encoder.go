package rdb

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
)

// Redis's default limits for a listpack of a stream, by which it also trims.
const (
	maxStreamListpackBytes   = 4 << 10
	maxStreamListpackEntries = 100
)

// StreamParts supplies the parts of a stream that need not fit in memory. Each may be read more than once.
type StreamParts interface {
	// Len returns the number of entries.
	Len() int
	// EachEntry yields the entries, which the caller may keep.
	EachEntry(yield func(Entry) bool)
	// Pending returns the number of pending entries of a consumer or of [WholeGroup], and those entries ordered by id.
	// group and consumer are indexes.
	Pending(group, consumer int) (int, iter.Seq[Pending])
}

// WholeGroup stands for all consumers of a group, and for its released entries.
const WholeGroup = -1

// Len implements [StreamParts].
func (s *Stream) Len() int { return len(s.Entries) }

// EachEntry implements [StreamParts].
func (s *Stream) EachEntry(yield func(Entry) bool) { slices.Values(s.Entries)(yield) }

// Pending implements [StreamParts].
func (s *Stream) Pending(group, consumer int) (int, iter.Seq[Pending]) {
	g := &s.Groups[group]
	if consumer != WholeGroup {
		return len(g.Consumers[consumer].Pending), slices.Values(g.Consumers[consumer].Pending)
	}
	all := slices.Clone(g.Released)
	for i := range g.Consumers {
		all = append(all, g.Consumers[i].Pending...)
	}
	slices.SortFunc(all, func(a, b Pending) int { return a.ID.Compare(b.ID) })
	return len(all), slices.Values(all)
}

// NewStream returns an Encoder with the whole stream s, for DUMP.
func NewStream(s *Stream) *Encoder { return new(Encoder).Stream(s, s) }

// Stream encodes a whole stream. Its entries and the consumers' pending entries come from parts, so s needs only the
// first entry.
//
// It uses the oldest RDB encoding that loses nothing, so that as many versions of Redis as possible can restore it.
// That is the encoding of Redis 5.0 if Redis would infer all that later ones add. A file is one exception: Redis 7.2's
// encoding adds only the consumers' active times, and without them Redis 7.0 can load the file too.
func (e *Encoder) Stream(s *Stream, parts StreamParts) *Encoder {
	length := uint64(parts.Len())
	form := s.form(length, e.file == nil)
	version := streamVersions[form]
	e.begin(form)
	e.entries(parts.EachEntry)
	e.length(length)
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
		pendingOf := func(consumer int) (int, iter.Seq[Pending]) { return parts.Pending(i, consumer) }
		e.group(&s.Groups[i], version, pendingOf)
	}
	if version >= 4 {
		e.idempotency(s.Idempotency)
	}
	return e
}

// form returns the RDB type of the oldest stream encoding that loses nothing of s, which has length entries. A later
// encoding is needed only for a value that differs from what Redis infers without it. Later encodings have higher
// numbers.
func (s *Stream) form(length uint64, keepActiveTimes bool) byte {
	form := byte(formStream)
	need := func(later byte, needed bool) {
		if needed {
			form = max(form, later)
		}
	}
	need(formStream2, s.Added != length || s.MaxDeletedID != ID{})
	need(formStream4, s.Idempotency != nil)
	for _, g := range s.Groups {
		need(formStream2, g.Read != s.inferEntriesRead(g.LastID, length))
		need(formStream3, keepActiveTimes &&
			slices.ContainsFunc(g.Consumers, func(c Consumer) bool { return c.ActiveAt != c.SeenAt }))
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
// first entry and a listpack. For a file it counts the nodes in a pass of their own, so that they need no memory. DUMP
// reads them only once, because its reads are limited.
func (e *Encoder) entries(entries iter.Seq[Entry]) {
	number := uint64(0)
	if e.file != nil {
		eachNode(entries, func([]Entry) { number++ })
		e.length(number)
		eachNode(entries, e.node)
		return
	}
	var nodes Encoder
	eachNode(entries, func(node []Entry) {
		nodes.node(node)
		number++
	})
	e.length(number)
	e.raw(nodes.data)
}

func (e *Encoder) node(entries []Entry) {
	e.Text(entries[0].ID.Append(nil))
	e.Text(streamListpack(entries))
}

// eachNode divides the entries of a stream by Redis's default size limits, because Redis keeps nodes as they are
// loaded, and trims approximately by whole nodes.
func eachNode(entries iter.Seq[Entry], visit func([]Entry)) {
	var node []Entry
	size := 0
	for entry := range entries {
		node = append(node, entry)
		for _, text := range entry.Fields {
			size += len(text)
		}
		if len(node) == maxStreamListpackEntries || size >= maxStreamListpackBytes {
			visit(node)
			node, size = node[:0], 0
		}
	}
	if len(node) > 0 {
		visit(node)
	}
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
func (e *Encoder) group(g *Group, version int, pendingOf func(consumer int) (int, iter.Seq[Pending])) {
	e.Text(g.Name)
	e.id(g.LastID)
	if version >= 2 {
		e.length(uint64(g.Read))
	}
	n, pending := pendingOf(WholeGroup)
	e.length(uint64(n))
	for p := range pending {
		e.pendingID(p.ID)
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
		e.pendingIDs(pendingOf(i))
	}
	if version >= 5 {
		e.pendingIDs(len(g.Released), slices.Values(g.Released))
	}
}

func (e *Encoder) pendingIDs(n int, pending iter.Seq[Pending]) {
	e.length(uint64(n))
	for p := range pending {
		e.pendingID(p.ID)
	}
}

func (e *Encoder) pendingID(id ID) {
	var buffer [16]byte
	e.raw(id.Append(buffer[:0]))
}
