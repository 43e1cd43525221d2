package zset

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A large sorted set has two subkeys for each element: one in the member index, and one in the tree, a
// [collection.Counted] in score order:
//
//	name                                     value
//	as in a Map, from the member             score(f64)  member, if it is too long for the name
//	OrderFirst  key                          1 if the score is -0, else nothing
//
// So no scan is needed to find a member's score, or the element with a given rank or score.

var negativeZero = []byte{1}

func (p sortKey) value() []byte {
	if p.negativeZero {
		return negativeZero
	}
	return nil
}

// unpack moves the elements of a set that has outgrown its head from packed to the temporary map unpacked. writeSubkeys
// later turns that map into subkeys in one pass.
func (s *SortedSet) unpack() {
	s.unpacked = make(map[string]float64, 2*len(s.packed))
	for _, p := range s.packed {
		e := p.scored()
		s.unpacked[string(e.Member)] = e.Score
	}
	s.packed = nil
}

// writeSubkeys finishes the conversion of a set that has outgrown its head during this command. Such a set keeps its
// elements in the map s.unpacked, so that the member index and the tree can be built in one pass here. Save and all
// methods that need the order of the elements call it first. It does nothing for other sets.
func (s *SortedSet) writeSubkeys() {
	if s.unpacked == nil {
		return
	}
	keys := make([]sortKey, 0, len(s.unpacked))
	for member, score := range s.unpacked {
		keys = append(keys, sortKeyOf([]byte(member), score))
	}
	s.unpacked = nil
	s.fillSubkeys(keys)
}

// Fill adds elements, whose members must all differ, to an empty set, as for ZUNIONSTORE. A set with too many
// elements for the head gets its subkeys built in one pass, which is cheaper than adding the elements one by one.
func (s *SortedSet) Fill(elements []Scored) {
	if len(elements) <= maxPackedScores {
		for _, e := range elements {
			s.Set(e.Member, e.Score)
		}
		return
	}
	if !s.store.CanRead(0) { // the command has exceeded its read limit, and fails anyway
		return
	}
	keys, size := make([]sortKey, len(elements)), 0
	for _, e := range elements {
		size += scoreBytes + len(e.Member)
	}
	buffer := make([]byte, 0, size)
	for i, e := range elements {
		keys[i], buffer = appendSortKey(buffer, e.Member, e.Score)
	}
	s.size, s.changed, s.skiplist = len(elements), true, true
	s.fillSubkeys(keys)
}

// fillSubkeys writes all elements of a large set as subkeys, in its two structures: the member index, which maps
// members to scores, and the tree in score order. The set must have no subkeys yet. The values share one buffer, to
// save allocations.
func (s *SortedSet) fillSubkeys(keys []sortKey) {
	slices.SortFunc(keys, func(a, b sortKey) int { return bytes.Compare(a.key, b.key) })
	// The buffer must not grow: the earlier values would keep each outgrown copy alive.
	size := 0
	for _, p := range keys {
		size += scoreValueBytes(p.scored().Member)
	}
	name, values := []byte(nil), make([]byte, 0, size)
	for _, p := range keys {
		e := p.scored()
		name = collection.AppendSubkeyName(name[:0], e.Member)
		from := len(values)
		values = appendScoreValue(values, e.Member, e.Score)
		s.store.SetSubkey(name, values[from:len(values):len(values)])
	}
	s.tree = collection.NewCounted(s.store, collection.OrderFirst, nil)
	s.tree.Fill(len(keys), func(i int) (key, value []byte) { return keys[i].key, keys[i].value() })
}

func (s *SortedSet) addSubkeys(member []byte, score float64, p sortKey) {
	s.setScore(member, score)
	s.tree.Insert(p.key, p.value())
	s.stale.changes++
}

func (s *SortedSet) setScore(member []byte, score float64) {
	s.store.SetSubkey(s.name.Of(member), appendScoreValue(nil, member, score))
}

// scoreValueBytes returns how much appendScoreValue appends.
func scoreValueBytes(member []byte) int {
	if len(member) > collection.MaxShortName {
		return scoreBytes + len(member)
	}
	return scoreBytes
}

// appendScoreValue appends the value of a member's subkey.
func appendScoreValue(dst, member []byte, score float64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, math.Float64bits(score))
	if len(member) > collection.MaxShortName {
		dst = append(dst, member...)
	}
	return dst
}

func (s *SortedSet) removeSubkeys(member []byte, p sortKey) {
	s.store.DeleteSubkey(s.name.Of(member))
	s.removeFromOrder(p)
}

func (s *SortedSet) removeFromOrder(p sortKey) {
	s.tree.Remove(p.key, p.value())
	s.stale.changes++
}

// subkeyScore looks up a member's score in the member index of a large set. An entry that a range deletion has left
// behind (a stale one) counts as absent.
func (s *SortedSet) subkeyScore(member []byte) (score float64, found bool) {
	value, found := s.store.Subkey(s.name.Of(member))
	if !found {
		return 0, false
	}
	if score, found = s.readScore(value); !found || s.isStale(Scored{member, score}) {
		return 0, false
	}
	return score, true
}

// readScore reads the score at the start of the value of a member's subkey.
func (s *SortedSet) readScore(value []byte) (score float64, ok bool) {
	if len(value) < scoreBytes {
		s.store.Damaged("corrupt member index: truncated score")
		return 0, false
	}
	return math.Float64frombits(binary.BigEndian.Uint64(value)), true
}

// Scan implements ZSCAN: it visits about count members, starting at a cursor, and returns the cursor of the next
// page, or 0 at the end. Members are visited in the order of their hashes, and the cursor is a hash, so a member that
// exists during the whole scan is visited at least once. As in Redis, a small set (a listpack) is visited in one
// call, by score.
//
// The member is valid during the call of visit, which must not write.
func (s *SortedSet) Scan(cursor uint64, count int, visit func(Scored)) (next uint64) {
	s.writeSubkeys()
	if s.tree == nil || !s.skiplist {
		s.Visit(Range{Limit: -1}, func(e Scored) bool {
			visit(e)
			return true
		})
		return 0
	}
	if cursor >= 1<<collection.HashBits {
		return 0
	}
	seen, stale, size, last := 0, 0, 0, uint32(0)
	s.ascendMembers(uint32(cursor), collection.Hashes, func(_ []byte, hash uint32, e Scored) bool {
		// The cursor is only a hash, so a page must not end between two members with the same hash. Stale entries,
		// which a range deletion has left behind, are skipped, but bound the work of a page too.
		if (seen >= count || size >= collection.MaxScanBytes || stale >= maxScannedStale) && hash != last {
			next = uint64(hash)
			return false
		}
		if size, last = size+len(e.Member), hash; s.isStale(e) {
			stale++
			return true
		}
		seen++
		visit(e)
		return true
	})
	return next
}

// ascendMembers visits the entries of the member index whose hashes lie in [from, to), including stale ones that a
// range deletion has left behind. A subkey's name is the hash and the member. A long member does not fit into the
// name, and is read from the value, after the score.
func (s *SortedSet) ascendMembers(from, to uint32, visit func(name []byte, hash uint32, e Scored) bool) {
	s.store.Ascend(collection.HashBound(from), collection.HashBound(to), func(name, value []byte) bool {
		score, ok := s.readScore(value)
		if !ok || len(name) < collection.HashBytes {
			return false
		}
		member := name[collection.HashBytes:]
		if len(member) > collection.MaxShortName {
			member = value[scoreBytes:]
		}
		return visit(name, binary.BigEndian.Uint32(name), Scored{member, score})
	})
}

// elementSubkeys decodes the subkeys of a sorted set for CDC.
type elementSubkeys struct{}

// HasSubkeys implements [collection.ElementSubkeys].
func (elementSubkeys) HasSubkeys(head []byte) bool { return len(head) > 0 && head[0]&flagSubkeys != 0 }

// ChangedBy implements [collection.ElementSubkeys]. It decodes a written subkey, or a deleted one if value is nil,
// into the member and score for a CDC event. counts is false for subkeys outside the member index, such as those of
// the score-ordered tree, so that each change is reported once. ok is false for corrupt data, and for the deletion of
// a long member, whose subkey name has only its prefix and digest.
func (elementSubkeys) ChangedBy(subkey, value []byte) (e collection.Changed, counts, ok bool) {
	// Subkeys are named as in a map, but have other values.
	e, counts, ok = collection.MapSubkeys{}.ChangedBy(subkey, nil)
	if !counts || value == nil {
		return e, counts, ok
	}
	if len(subkey) < collection.HashBytes || len(value) < scoreBytes {
		return e, true, false
	}
	if len(e.Name) > collection.MaxShortName {
		e.Name = value[scoreBytes:]
	}
	e.Value, e.Deleted = syntax.FormatScore(math.Float64frombits(binary.BigEndian.Uint64(value))), false
	return e, true, true
}
