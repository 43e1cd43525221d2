package stream

import (
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/collection"
)

// Stream is a stream in a store. Reads see earlier changes; [Stream.Save] writes them to the store.
//
// The head holds numbers, and the last block:
//
//	+--------+---------------+------------------+----------------+---------------+----------------+-----------+
//	| format | last id       | highest id that  | first id       | uvarint       | uvarint number | last      |
//	| 1 B    | uvarint ms,   | XDEL has deleted | as the last id | entries ever  | of consumer    | block, or |
//	|        | uvarint seq   | as the last id   |                | added         | groups         | nothing   |
//	+--------+---------------+------------------+----------------+---------------+----------------+-----------+
//
// Every other block is a subkey. Its name ends with the number of entries, so that a trimming need not read them all:
//
//	+-----+---------------------------------------------------+---------+
//	| 'e' | an id: no entry of the block is higher, and each  | uvarint |
//	|     | entry of later blocks is                          | entries |
//	+-----+---------------------------------------------------+---------+
//
// So the first block whose name is not below an id holds the entry with that id. Entries below the first id are
// deleted, even if their block still has them: to trim a stream by one entry only changes the head.
type Stream struct {
	store   collection.Store
	journal journal
	exists  bool
	size    int
	// extended is set once the stream has idempotency ids or a group with claim order.
	extended    bool
	idempotency *Idempotency // nil until it is read

	last, maxDeleted, first ID
	added, groups           uint64
	opened                  []*Group // those that were read or created, ordered by name

	// tail is the last block. Its bytes must not be changed, since they may belong to the store.
	tail []byte
	// nextHead, unless it is nil, has maxHeadNumbers unused bytes and then the tail. Save completes the head there.
	nextHead []byte
}

const (
	headFormat = 0
	// extendedFormat has the same fields. It marks a stream with subkeys that older releases cannot read.
	extendedFormat = 1
	// maxHeadNumbers is the longest that the head can be without the last block.
	maxHeadNumbers = 1 + 8*binary.MaxVarintLen64

	// entriesPrefix is the first byte of the names of blocks. entriesEnd is above all these names.
	entriesPrefix = 'e'
	entriesEnd    = "f"

	// maxBlock is the size up to which entries are added to a block. An addition logs and writes half of it on average,
	// and each subkey takes some 50 bytes besides its entries. With 512, 1024, 2048 and 4096 bytes, the addition of an
	// entry of 20 bytes logs 300, 520, 960 and 1620 bytes, and all of them take 21.6, 20.7, 20.5 and 20.3 bytes each
	// (BenchmarkStreamAdd in package kv). A larger entry gets a subkey of its own.
	maxBlock = 512
)

// Open decodes the head of a stream: its ids, its counters and its last block of entries. Other blocks and the
// consumer groups are read on demand. An empty head means that the key does not exist. Corruption is reported to the
// store, which fails the command.
func Open(store collection.Store) *Stream {
	s := &Stream{store: store, size: store.Size()}
	head := store.Head()
	if len(head) == 0 {
		if s.size > 0 {
			s.damaged("corrupt record: missing head")
		}
		return s
	}
	r := &codec.Decoder{Data: head[1:]}
	s.exists, s.extended, s.journal = true, IsExtended(head), journal{collection.JournalOf(store)}
	s.last, s.maxDeleted, s.first = ID{r.Uint64(), r.Uint64()}, ID{r.Uint64(), r.Uint64()},
		ID{r.Uint64(), r.Uint64()}
	s.added, s.groups = r.Uint64(), r.Uint64()
	s.tail = r.Data
	if head[0] > extendedFormat || r.Failed || s.last.Less(s.first) {
		s.damaged("corrupt head: unknown format or invalid fields")
	}
	return s
}

// IsExtended reports whether the stream with a head has used idempotency ids or claim order.
func IsExtended(head []byte) bool { return len(head) > 0 && head[0] == extendedFormat }

// LastIDOf returns the last id of the stream with a head.
func LastIDOf(head []byte) ID {
	if len(head) == 0 {
		return ID{}
	}
	r := &codec.Decoder{Data: head[1:]}
	return ID{r.Uint64(), r.Uint64()}
}

// damaged reports corrupt stored data, which refuses the command, and makes the stream appear empty.
func (s *Stream) damaged(what string) {
	s.store.Damaged(what)
	s.size, s.tail, s.nextHead = 0, nil, nil
}

// Exists reports whether the key exists. A stream may exist without entries.
func (s *Stream) Exists() bool { return s.exists }

// Len returns the number of entries.
func (s *Stream) Len() int { return s.size }

// LastID returns the highest id that an entry has had, or that SetLastID has set.
func (s *Stream) LastID() ID { return s.last }

// FirstID returns the id of the first entry; 0-0 if there is none.
func (s *Stream) FirstID() ID { return s.first }

// MaxDeletedID returns the highest id that Delete has deleted.
func (s *Stream) MaxDeletedID() ID { return s.maxDeleted }

// EntriesAdded returns how many entries were ever added.
func (s *Stream) EntriesAdded() uint64 { return s.added }

// Source returns what SetSource has set, or nil.
func (s *Stream) Source() []byte {
	value, _ := s.store.Subkey(sourceSubkey)
	return value
}

// SetSource stores a resume cursor with the stream: how far the source of its entries has been read.
func (s *Stream) SetSource(data []byte) { s.store.SetSubkey(sourceSubkey, data) }

// Add appends an entry, whose id must be higher than LastID. fields are names and values in turn. The entry goes into
// the last block (the tail), which is in the head, so most additions write only one record. An entry that is larger
// than a block gets a subkey of its own. A full tail is first repacked or moved to a subkey. The journal records the
// addition, for CDC and copies of the stream.
func (s *Stream) Add(id ID, fields [][]byte) {
	s.journal.added(id, fields)
	// An upper bound of the encoded size: the id's two numbers, the field count, and each text with its length.
	bytes := 3 * binary.MaxVarintLen64
	for _, text := range fields {
		bytes += binary.MaxVarintLen32 + len(text)
	}
	if len(s.tail) > 0 && len(s.tail)+bytes > maxBlock {
		s.ensureTailCapacity(bytes)
	}
	if bytes > maxBlock {
		s.store.SetSubkey(blockName(id, 1), appendEntry(nil, id, fields))
	} else {
		head := s.beginHead(bytes)
		s.tail = appendEntry(head[maxHeadNumbers:], id, fields) // in place
		s.nextHead = head[:maxHeadNumbers+len(s.tail)]
	}
	if s.size == 0 {
		s.first = id
	}
	s.last, s.exists = id, true
	s.size++
	s.added++
}

// beginHead returns nextHead, or a new one, with capacity for extra bytes of entries.
func (s *Stream) beginHead(extra int) []byte {
	if s.nextHead != nil {
		return slices.Grow(s.nextHead, extra)
	}
	return append(make([]byte, maxHeadNumbers, maxHeadNumbers+len(s.tail)+extra), s.tail...)
}

// ensureTailCapacity makes space for an entry of this size when the last block (the tail, in the head) is full. It
// drops the trimmed entries that the block still holds. If the block and the new entry then fill at most three
// quarters of maxBlock, the block stays in the head; the margin avoids repacking it for every addition. Otherwise it
// moves to a subkey, and a new block begins.
func (s *Stream) ensureTailCapacity(bytes int) {
	rest, n, _ := s.without(s.tail, ID{}) // no entry has the id 0-0, so this drops only trimmed ones
	if len(rest)+bytes <= maxBlock*3/4 {
		s.tail, s.nextHead = rest, nil
		return
	}
	if n > 0 {
		s.store.SetSubkey(blockName(s.last, n), rest)
	}
	s.tail, s.nextHead = nil, nil
}

// Save writes the changed consumer groups and idempotency state, and then the head with the counters and the last
// block. Every change of a stream must end with it. The head comes last, because saving idempotency state can switch
// the stream to the extended format, which older releases cannot read.
func (s *Stream) Save() {
	s.saveGroups()
	if s.idempotency != nil {
		s.idempotency.save()
	}
	numbers := append(make([]byte, 0, maxHeadNumbers), headFormat)
	if s.extended {
		numbers[0] = extendedFormat
	}
	for _, n := range [...]uint64{
		s.last.Ms, s.last.Seq, s.maxDeleted.Ms, s.maxDeleted.Seq, s.first.Ms, s.first.Seq, s.added, s.groups,
	} {
		numbers = binary.AppendUvarint(numbers, n)
	}
	head := s.beginHead(0)[maxHeadNumbers-len(numbers):]
	copy(head, numbers)
	s.exists, s.nextHead = true, nil
	s.store.Set(s.size, head)
}

// saveSeenTimes is Save for a command that has changed nothing but [Consumer.SeenAt]. As in Redis, that makes no
// snapshot due.
func (s *Stream) saveSeenTimes() {
	s.saveGroups()
	s.store.Touch()
}

// blockLowerBound returns the subkey name at which to start a scan for the block that holds an id.
func blockLowerBound(id ID) []byte {
	return id.Append(append(make([]byte, 0, 1+idBytes+binary.MaxVarintLen16), entriesPrefix))
}

// blockName returns the subkey name of a block of n entries whose ids are at most upTo.
func blockName(upTo ID, n int) []byte { return binary.AppendUvarint(blockLowerBound(upTo), uint64(n)) }

// readBlockName reads what blockName wrote. n is 0 if the name is damaged.
func readBlockName(name []byte) (n int, upTo ID) {
	r := &codec.Decoder{Data: name[min(len(name), 1+idBytes):]}
	upTo, _ = ReadID(name[1:])
	return readCount(r), upTo
}
