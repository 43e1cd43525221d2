package rdb

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Stream is the value of a stream.
type Stream struct {
	Entries []Entry
	// LastID is the highest id that an entry has had, and MaxDeletedID the highest one that was deleted.
	LastID, MaxDeletedID ID
	// Added is how many entries were ever added.
	Added  uint64
	Groups []Group
	// Idempotency is nil if the stream has never used it.
	Idempotency *Idempotency
}

// Entry is an entry of a stream: names and values of fields in turn.
type Entry struct {
	ID     ID
	Fields [][]byte
}

// Group is a group of consumers.
type Group struct {
	Name   []byte
	LastID ID
	// Read is how many entries of the stream, from the first one ever added on, the group has read; [UnknownRead] if
	// that is not known.
	Read      int64
	Consumers []Consumer
	// Released are the pending entries without a consumer, in the order in which XNACK has released them.
	Released []Pending
}

// Owners returns the consumers of a stream's group, in a new slice. Pending entries that XNACK has released have no
// consumer, and are assigned to a consumer with the empty name. XPENDING shows them that way, and a server without
// XNACK can store them that way.
func (g *Group) Owners() []Consumer {
	owners := slices.Clone(g.Consumers)
	if len(g.Released) == 0 {
		return owners
	}
	at := slices.IndexFunc(owners, func(c Consumer) bool { return len(c.Name) == 0 })
	if at < 0 {
		at, owners = len(owners), append(owners, Consumer{Name: []byte{}})
	}
	owners[at].Pending = slices.Concat(owners[at].Pending, g.Released)
	slices.SortFunc(owners[at].Pending, func(a, b Pending) int { return a.ID.Compare(b.ID) })
	return owners
}

// ForRedis70 returns the stream as Redis 7.0 can store it: without idempotency ids, without the times at which
// consumers last got an entry, and with the consumers of [Group.Owners].
func (s *Stream) ForRedis70() *Stream {
	older := *s
	older.Groups, older.Idempotency = nil, nil
	for _, g := range s.Groups {
		g.Consumers, g.Released = g.Owners(), nil
		for i := range g.Consumers {
			g.Consumers[i].ActiveAt = g.Consumers[i].SeenAt
		}
		older.Groups = append(older.Groups, g)
	}
	return &older
}

// NeverActive is the ActiveAt of a consumer that has never received an entry.
const NeverActive = -1

// UnknownRead is the value of a group's Read that Redis shows as nil.
const UnknownRead = -1

// Consumer is a consumer of a group. Times are in milliseconds since 1970.
type Consumer struct {
	Name []byte
	// SeenAt is when the consumer last asked for entries, and ActiveAt when it last got one, or [NeverActive].
	SeenAt, ActiveAt int64
	Pending          []Pending
}

// Pending is an entry that a consumer has received and not acknowledged. It may be deleted from the stream.
type Pending struct {
	ID          ID
	DeliveredAt int64
	Deliveries  uint64
}

// A stream is written as listpacks with the entries, and then numbers and groups. Ids are two lengths, but before
// listpacks and in lists of pending entries 16 bytes, big endian. Times are 8 bytes.
//
//	listpacks  { string: id  string: listpack }
//	entries  last id                              [2] first id  highest deleted id  entries ever added
//	groups     { name  last id                    [2] entries read
//	             pending    { id  time  deliveries }
//	             consumers  { name  seen at       [3] active at
//	                          pending { id } }
//	                                              [5] released entries { id } }
//	                                              [4] idempotency ids: see Idempotency
//
// Redis 7.0 added what is marked 2, 7.2 added 3, 8.6 added 4 and 8.8 added 5. A listpack begins with its number of
// entries, that of deleted ones, and field names that its entries may share:
//
//	entries  deleted  names { name }  0
//	{ flags  ms and seq, less those of the id  [names] { [name] value }  elements before this one }
const (
	formStream  = 15
	formStream2 = 19
	formStream3 = 21
	formStream4 = 26
	formStream5 = 27

	entryDeleted   = 1
	entrySameNames = 2 // those of the listpack
)

// HoldsStream reports whether what DUMP returned is a stream.
func HoldsStream(payload []byte) bool { return len(payload) > 0 && streamVersions[payload[0]] > 0 }

// streamVersions maps the RDB type of a stream to its format version: the numbers in brackets above.
var streamVersions = map[byte]int{formStream: 1, formStream2: 2, formStream3: 3, formStream4: 4, formStream5: 5}

func (d *decoder) id() ID { return ID{d.integer(), d.integer()} }

func (d *decoder) rawID() ID {
	return ID{d.number(8, binary.BigEndian), d.number(8, binary.BigEndian)}
}

func (d *decoder) time() int64 { return int64(d.number(8, binary.LittleEndian)) }

// stream decodes a Redis stream: its entries, its ids and counters, and its consumer groups. version is the stream's
// format version, from 1 (Redis 5.0) to 5 (Redis 8.8). What an older version lacks is derived. lost describes any
// content that a Stream cannot hold.
func (d *decoder) stream(version int) (s *Stream, lost string) {
	s = &Stream{}
	for range d.count() {
		if d.streamNode(s); d.failed {
			break
		}
		// A chunk reader drops the entries of a long stream to bound its memory. [LongStream] reads them again later.
		if n := len(s.Entries); n > 2 && d.chunkIsFull() { // the checks below need only the first and the last
			d.items.dropped += uint64(n - 2)
			s.Entries = []Entry{s.Entries[0], s.Entries[n-1]}
		}
	}
	entries := d.integer()
	s.LastID = d.id()
	s.Added = entries
	if version >= 2 {
		d.id() // of the first entry
		s.MaxDeletedID = d.id()
		s.Added = d.integer()
	}
	names, losses := map[string]bool{}, []string(nil)
	for range d.count() {
		group, without := d.group(version)
		if version < 2 {
			group.Read = s.inferEntriesRead(group.LastID, entries)
		}
		if d.failed = d.failed || names[string(group.Name)]; d.failed {
			break
		}
		losses = append(losses, without...)
		names[string(group.Name)] = true
		s.Groups = append(s.Groups, group)
	}
	if version >= 4 {
		s.Idempotency = d.idempotency()
	}
	// The stored length and last id must agree with the entries, unless some were skipped as too long.
	if n := len(s.Entries); !d.tooLong {
		d.failed = d.failed || entries != uint64(n)+d.items.dropped ||
			n > 0 && s.Entries[n-1].ID.Compare(s.LastID) > 0
	}
	slices.Sort(losses)
	return s, strings.Join(slices.Compact(losses), " and ")
}

// streamNode reads one node of a Redis stream, and appends its entries to s. A node is a master id and a listpack,
// whose entries store their ids as differences from that id.
func (d *decoder) streamNode(s *Stream) {
	master := decoder{data: d.textUpTo(idBytes)}
	counted, known := d.elements, len(s.Entries)
	id, elements := master.rawID(), packed((*packedDecoder).listpack)(d)
	d.tooLong = d.tooLong || slices.ContainsFunc(elements, d.isLong)
	if !d.tooLong && (master.failed || len(master.data) > 0 || !s.parseEntries(id, elements)) {
		d.failed = true
	}
	if d.failed {
		return
	}
	d.elements = counted // only fields count toward the limit: the listpack's flags and counts are not kept
	for _, e := range s.Entries[known:] {
		d.countElements(uint64(len(e.Fields)))
	}
}

// parseEntries parses the elements of one listpack of a Redis stream, and appends the entries that are not marked as
// deleted to s. id is the master id, to which the entries' ids are relative. It reports false if the elements are
// malformed or the ids do not ascend.
func (s *Stream) parseEntries(id ID, elements [][]byte) bool {
	ok := true
	next := func() (element []byte) {
		if len(elements) == 0 {
			ok = false
			return nil
		}
		element, elements = elements[0], elements[1:]
		return element
	}
	number := func() uint64 {
		n, isNumber := parseInt(next())
		ok = ok && isNumber
		return uint64(n)
	}
	// The header: the numbers of live and of deleted entries, the field names that entries may share, and a zero.
	_, _ = number(), number()
	names := number()
	if !ok || names > uint64(len(elements)) {
		return false
	}
	shared := elements[:names]
	elements = elements[names:]
	number()
	for ok && len(elements) > 0 {
		before := len(elements)
		flags := number()
		e := Entry{ID: ID{id.Ms + number(), id.Seq + number()}}
		if flags&entrySameNames != 0 {
			for _, name := range shared {
				e.Fields = append(e.Fields, name, next())
			}
		} else {
			for n := number(); n > 0 && ok; n-- {
				e.Fields = append(e.Fields, next(), next())
			}
		}
		// Each entry ends with the number of its elements, by which Redis walks backward.
		size := before - len(elements)
		ok = ok && number() == uint64(size) && len(e.Fields) > 0 &&
			(len(s.Entries) == 0 || s.Entries[len(s.Entries)-1].ID.Compare(e.ID) < 0)
		if flags&entryDeleted == 0 {
			s.Entries = append(s.Entries, e)
		}
	}
	return ok
}

// lostPending describes pending entries that cannot be stored, since no entry of a stream has this id.
const lostPending = "pending entries whose id is 0-0"

// group decodes a consumer group of a Redis stream. The group's pending entries come first, with their delivery data,
// and each consumer then lists the ids of its own. The decoder fails unless each pending entry belongs to exactly one
// consumer or is released. losses describes any content that a Group cannot hold.
func (d *decoder) group(version int) (g Group, losses []string) {
	g.Name, g.LastID = d.text(), d.id()
	if version >= 2 {
		g.Read = max(int64(d.integer()), UnknownRead)
	}
	pending := map[ID]Pending{}
	count := d.count()
	for range count {
		p := Pending{ID: d.rawID(), DeliveredAt: d.time(), Deliveries: d.integer()}
		if d.failed {
			return g, nil
		}
		pending[p.ID] = p
	}
	d.failed = d.failed || uint64(len(pending)) != count
	if _, found := pending[ID{}]; found {
		losses = append(losses, lostPending)
	}
	names := map[string]bool{}
	for range d.count() {
		c := Consumer{Name: d.text(), SeenAt: d.time()}
		c.ActiveAt = c.SeenAt
		if version >= 3 {
			c.ActiveAt = d.time()
		}
		c.Pending = d.takePending(pending)
		if d.failed = d.failed || names[string(c.Name)]; d.failed {
			return g, nil
		}
		names[string(c.Name)] = true
		g.Consumers = append(g.Consumers, c)
	}
	if version >= 5 {
		g.Released = d.takePending(pending)
	}
	d.failed = d.failed || len(pending) > 0
	return g, losses
}

// takePending reads the ids of one consumer's pending entries, or of the released ones, and moves those entries out of
// pending, the group's unassigned entries. An id that is unknown or already assigned fails the decoder. An entry with
// the id 0-0 cannot be stored and is dropped: see lostPending.
func (d *decoder) takePending(pending map[ID]Pending) (taken []Pending) {
	for range d.count() {
		p, ok := pending[d.rawID()]
		if d.failed = d.failed || !ok; d.failed {
			return nil
		}
		if delete(pending, p.ID); p.ID != (ID{}) {
			taken = append(taken, p)
		}
	}
	return taken
}

// inferEntriesRead infers a consumer group's entries-read counter from id, its last delivered id. entries is the length
// of the stream. The format before Redis 7.0 does not store the counter, and Redis then infers it like this, assuming
// that nothing was ever deleted. For an id in the middle of the stream, the result is [UnknownRead].
func (s *Stream) inferEntriesRead(id ID, entries uint64) int64 {
	switch {
	case len(s.Entries) == 0 || id.Compare(s.Entries[0].ID) < 0:
		return 0
	case id == s.LastID:
		return int64(entries)
	case id == s.Entries[0].ID:
		return 1
	}
	return UnknownRead
}
