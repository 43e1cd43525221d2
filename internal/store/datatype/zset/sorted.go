package zset

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/katakv/katakv/internal/store/collection"
)

// SortedSet is a set of members with scores, ordered by score, and by member where scores are equal. Changes are stored
// by Save.
//
// A small set is packed into the head. A larger one is stored in subkeys (see sorted_subkeys.go), and stays so until it
// is empty or a large removal rewrites it. The key of an element determines its place in the order:
//
//	key      score(u64, so that it sorts)  member
//	head     flags(1 B)  { length of the key, times two, plus one if the score is -0 (uvarint)  key }
//	head     flags(1 B)  root of the tree, if there are subkeys
//	head     flags(1 B)  next(u32)  left(u32)  root of the tree, if there may be stale members (sorted_stale.go)
type SortedSet struct {
	store collection.Store
	// packed has the elements of a packed set.
	packed []sortKey
	// unpacked has the scores of a set that has just become too large to be packed. writeSubkeys turns it into subkeys
	// when the order is needed, or in Save.
	unpacked map[string]float64
	tree     *collection.Counted
	stale    staleMembers
	size     int
	changed  bool
	// skiplist says that Redis would encode the set as a skiplist, because it is or was large.
	skiplist bool
	name     collection.NameBuffer
}

// Scored is a member with its score.
type Scored struct {
	Member []byte
	Score  float64
}

// sortKey is the key of an element. The key has no sign for a score of zero, so negativeZero says whether to return -0.
type sortKey struct {
	key          []byte
	negativeZero bool
}

const (
	flagSkiplist = 1
	flagSubkeys  = 2
	flagStale    = 4

	scoreBytes = 8
	// usualHeadBytes is enough for the head of a set with subkeys.
	usualHeadBytes = 16

	// maxPackedScores bounds a packed set, besides [collection.MaxPackedBytes]: each change logs all of it. A change of
	// a set with subkeys logs some hundred bytes, but takes five times as many reads and writes of the engine.
	maxPackedScores = 128

	// maxListpackScores is up to how many members Redis encodes a sorted set as a listpack.
	maxListpackScores = 128
)

// Open decodes the head of a sorted set. A small set has all its elements packed in the head. For a large one, the
// head has the root of the tree of subkeys, preceded by the position of the cleanup sweep if a range deletion has
// left stale members. Corruption is reported to the store, which fails the command.
func Open(store collection.Store) *SortedSet {
	s := &SortedSet{store: store, size: store.Size()}
	head := collection.HeadOf(store)
	if len(head) == 0 {
		s.size = 0
		return s
	}
	flags, head := head[0], head[1:]
	s.skiplist = flags&flagSkiplist != 0
	if flags&flagSubkeys != 0 {
		if flags&flagStale != 0 {
			var ok bool
			if head, ok = s.stale.read(head); !ok {
				store.Damaged("corrupt head: invalid sweep position")
			}
		}
		s.tree = collection.NewCounted(store, collection.OrderFirst, head)
		return s
	}
	s.packed = make([]sortKey, 0, min(s.size, len(head))+1)
	for len(head) > 0 {
		// The prefix is twice the length of the element's key, plus one if its score is -0.
		length, n := binary.Uvarint(head)
		if n <= 0 || length/2 < scoreBytes || length/2 > uint64(len(head)-n) {
			break
		}
		end := n + int(length/2)
		s.packed = append(s.packed, sortKey{head[n:end:end], length%2 == 1})
		head = head[end:]
	}
	if len(head) > 0 || len(s.packed) != s.size {
		store.Damaged("corrupt head: malformed packed elements or wrong count")
		s.packed, s.size = nil, 0
	}
	return s
}

// Len returns the number of members.
func (s *SortedSet) Len() int { return s.size }

// CanRead is [collection.Meter.CanRead] for n elements.
func (s *SortedSet) CanRead(n int) bool { return s.tree == nil || s.store.CanRead(n) }

// Encoding returns the encoding that Redis would use with its default limits.
func (s *SortedSet) Encoding() string {
	if s.skiplist {
		return "skiplist"
	}
	return "listpack"
}

// Score returns the score of a member. It looks in whichever form the set has: the temporary map of a set that has
// just outgrown its head, the subkeys of a large set, or the elements packed in the head.
func (s *SortedSet) Score(member []byte) (score float64, found bool) {
	if s.unpacked != nil {
		score, found = s.unpacked[string(member)]
		return score, found
	}
	if s.tree != nil {
		return s.subkeyScore(member)
	}
	if i := s.index(member); i >= 0 {
		return s.packed[i].scored().Score, true
	}
	return 0, false
}

// Set adds a member or changes its score, which must not be NaN.
func (s *SortedSet) Set(member []byte, score float64) {
	old, found := s.Score(member)
	s.replace(member, score, old, found)
}

// replace adds a member or changes its score. old and found are the caller's results of Score, which saves a second
// lookup. The score is part of an element's sort key, so a change removes the element and inserts it again. A set
// that outgrows its head moves to a temporary map, and from there to subkeys.
func (s *SortedSet) replace(member []byte, score, old float64, found bool) {
	if found && old == score {
		return
	}
	switch {
	case found && s.tree != nil: // the entry in the member index is overwritten below
		s.removeFromOrder(sortKeyOf(member, old))
	case found:
		s.remove(member, old)
		s.size++
	default:
		s.size++
	}
	s.changed = true
	// Track the encoding that Redis would use, because clients can observe it, as in OBJECT ENCODING and ZSCAN.
	s.skiplist = s.skiplist || s.size > maxListpackScores || len(member) > collection.MaxListpackLength
	if !s.skiplist {
		score += 0 // Redis's listpack stores -0 as 0
	}
	if s.unpacked != nil {
		s.unpacked[string(member)] = score
		return
	}
	p := sortKeyOf(member, score)
	if s.tree != nil {
		s.addSubkeys(member, score, p)
		return
	}
	i := s.search(p.key)
	s.packed = append(s.packed, sortKey{})
	copy(s.packed[i+1:], s.packed[i:])
	s.packed[i] = p
	if s.size > maxPackedScores || s.packedBytes() > collection.MaxPackedBytes(s.store) {
		s.unpack()
	}
}

// Remove removes a member and reports whether it existed.
func (s *SortedSet) Remove(member []byte) bool {
	score, found := s.Score(member)
	if found {
		s.remove(member, score)
	}
	return found
}

// remove removes a member, which must exist with this score, from whichever form the set has: the temporary map of a
// set that has just outgrown its head, the subkeys of a large set, or the elements packed in the head.
func (s *SortedSet) remove(member []byte, score float64) {
	s.size--
	s.changed = true
	if s.unpacked != nil {
		delete(s.unpacked, string(member))
		return
	}
	if s.tree != nil {
		s.removeSubkeys(member, sortKeyOf(member, score))
		return
	}
	i := s.index(member)
	s.packed = append(s.packed[:i], s.packed[i+1:]...)
}

// Save writes the changes to the store as one change of the key, and does nothing if there are none. An empty set
// deletes the key. A small set is packed into the head. For a large one, the head gets the root of the tree, and Save
// also sweeps a few of the stale members that an earlier range deletion left in the member index.
func (s *SortedSet) Save() {
	if !s.changed {
		return
	}
	s.changed = false
	if s.size == 0 {
		s.store.Set(0, nil)
		*s = SortedSet{store: s.store}
		return
	}
	s.writeSubkeys()
	var flags byte
	if s.skiplist {
		flags |= flagSkiplist
	}
	if s.tree != nil {
		head := append(make([]byte, 0, usualHeadBytes), flags|flagSubkeys)
		if s.sweep(); s.stale.any() {
			head[0] |= flagStale
			head = s.stale.append(head)
		}
		s.store.Set(s.size, s.tree.AppendState(head))
		return
	}
	head := append(make([]byte, 0, s.packedBytes()), flags)
	for _, p := range s.packed {
		// The key encodes -0 like 0, so that they sort as equal. The lowest bit of the length keeps the sign.
		length := uint64(2 * len(p.key))
		if p.negativeZero {
			length++
		}
		head = append(binary.AppendUvarint(head, length), p.key...)
	}
	s.store.Set(s.size, head)
}

// packedBytes returns about how long the head of a packed set is.
func (s *SortedSet) packedBytes() int {
	n := 1
	for _, p := range s.packed {
		n += 2 + len(p.key)
	}
	return n
}

// index returns the index of a member in packed, or -1.
func (s *SortedSet) index(member []byte) int {
	for i := range s.packed {
		if bytes.Equal(s.packed[i].key[scoreBytes:], member) {
			return i
		}
	}
	return -1
}

// search returns how many elements of a small set, which is packed in the head, sort before key. That is both the
// rank of key and the index at which to insert it.
func (s *SortedSet) search(key []byte) int {
	low, high := 0, len(s.packed)
	for low < high {
		if middle := (low + high) / 2; bytes.Compare(s.packed[middle].key, key) < 0 {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

func sortKeyOf(member []byte, score float64) sortKey {
	p, _ := appendSortKey(make([]byte, 0, scoreBytes+len(member)), member, score)
	return p
}

// appendSortKey appends the sort key of an element to buffer, and returns the key and the extended buffer. Many keys
// can so share one allocation.
func appendSortKey(buffer, member []byte, score float64) (p sortKey, longer []byte) {
	from := len(buffer)
	buffer = append(appendScore(buffer, score), member...)
	return sortKey{buffer[from:len(buffer):len(buffer)], score == 0 && math.Signbit(score)}, buffer
}

// scored decodes an element's sort key into member and score. It reverses appendScore, which sets the sign bit of a
// positive score and inverts all bits of a negative one so that the bytes sort like the numbers. The returned member
// shares the key's memory.
func (p sortKey) scored() Scored {
	if len(p.key) < scoreBytes { // the name of a subkey is damaged
		return Scored{}
	}
	n := binary.BigEndian.Uint64(p.key)
	if n>>63 == 1 {
		n ^= 1 << 63
	} else {
		n = ^n
	}
	if p.negativeZero {
		n = 1 << 63
	}
	return Scored{p.key[scoreBytes:], math.Float64frombits(n)}
}

// appendScore appends a score as eight bytes whose byte order is the numeric order, for the keys of elements. Setting
// the sign bit puts positive scores above negative ones. Inverting all bits of a negative score puts larger
// magnitudes first. -0 and 0 give the same bytes.
func appendScore(dst []byte, score float64) []byte {
	n := math.Float64bits(score + 0) // -0 + 0 is 0
	if n>>63 == 1 {
		n = ^n
	} else {
		n |= 1 << 63
	}
	return binary.BigEndian.AppendUint64(dst, n)
}
