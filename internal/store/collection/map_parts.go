package collection

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
)

// A large map has a subkey for each element. Subkeys are ordered by a hash of the name, so that a number can be the
// cursor of a scan, and a random element is found without reading all.
//
//	name   +------+------------------------------------------+
//	       | hash | the element's name, if it is short, else |
//	       | u31  | its first 33 bytes, and its SHA-256      |
//	       +------+------------------------------------------+
//	value  +--------------------+---------------------+-------+
//	       | uvarint when it    | uvarint name, if it | value |
//	       | expires; not in a  | is long             |       |
//	       | set                |                     |       |
//	       +--------------------+---------------------+-------+
//
// Each element that expires has a second subkey, without a value. These form the expiry index, ordered by time. Their
// first bit is set, so they sort after all elements:
//
//	name   +------+----------------+----------------------------+
//	       | 0x80 | u64 when it is | name of the first subkey   |
//	       +------+----------------+----------------------------+
const (
	HashBits  = 31
	HashBytes = 4
	// MaxShortName is the longest name that is stored in full in the subkey's name: engines keep the keys of subkeys in
	// their indexes.
	MaxShortName = 64
	// longBegin is how many bytes of a long name precede its SHA-256: together they are longer than any short name.
	longBegin = MaxShortName + 1 - sha256.Size
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// hashOf returns the hash of a name: its CRC-32C, followed by the last steps of MurmurHash3, because a CRC alone
// spreads similar names in a pattern. An attacker who finds many names with the same hash gains little, as each still
// has its own subkey.
func hashOf(name []byte) uint32 {
	h := crc32.Checksum(name, castagnoli)
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return (h ^ h>>16) >> (32 - HashBits)
}

// SubkeyName returns the name of an element's subkey.
func PartName(name []byte) []byte {
	return AppendPartName(make([]byte, 0, HashBytes+min(len(name), MaxShortName+1)), name)
}

// AppendSubkeyName appends a [SubkeyName].
func AppendPartName(dst, name []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, hashOf(name))
	if len(name) <= MaxShortName {
		return append(dst, name...)
	}
	digest := sha256.Sum256(name)
	return append(append(dst, name[:longBegin]...), digest[:]...)
}

// setSubkey writes the subkey of an element, and updates the expiry index. before is the element's previous expiry
// time; 0 if none.
func (m *Map) setPart(e *element, before int64) {
	name := PartName(e.Name)
	var part []byte
	if !m.isSet {
		part = binary.AppendUvarint(make([]byte, 0, 1+len(e.Value)), uint64(m.storedTime(e.expireAt)))
	}
	if len(e.Name) > MaxShortName {
		part = appendText(part, e.Name)
	}
	m.store.SetPart(name, append(part, e.Value...))
	if before == e.expireAt {
		return
	}
	if before != 0 {
		m.store.DeletePart(timePart(m.storedTime(before), name))
	}
	if e.expireAt != 0 {
		m.store.SetPart(timePart(m.storedTime(e.expireAt), name), nil)
	}
}

// deleteSubkey deletes an element by the name of its subkey. at is its expiry time; unless that is 0, its entry in the
// expiry index is deleted too.
func (m *Map) deletePart(name []byte, at int64) {
	m.store.DeletePart(name)
	if at != 0 {
		m.store.DeletePart(timePart(m.storedTime(at), name))
	}
	m.size--
	m.changed = true
}

// subkey looks up an element in a map with subkeys, even if it has expired.
func (m *Map) part(name []byte) (e element, found bool) {
	part := PartName(name)
	data, found := m.store.Part(part)
	if !found {
		return element{}, false
	}
	return m.readPart(part, data), true
}

// decodeSubkey decodes an element from the name and value of its subkey.
func (m *Map) readPart(part, data []byte) (e element) {
	at, ok := 0, len(part) >= HashBytes
	if ok && !m.isSet {
		e.expireAt, at, ok = readTime(data, 0)
	}
	if ok && len(part) > HashBytes+MaxShortName {
		e.Name, at, ok = ReadText(data, at)
	} else if ok {
		e.Name = part[HashBytes:]
	}
	if !ok {
		m.store.Damaged("corrupt element: truncated name or value")
		return element{}
	}
	e.Value, e.expireAt = data[at:], m.actualTime(e.expireAt)
	return e
}

// ascend visits the elements in hash order from a hash on, including expired ones, until visit returns false.
func (m *Map) ascend(from uint32, visit func(hash uint32, e element) bool) {
	m.store.Ascend(HashBound(from), HashBound(1<<HashBits), func(part, data []byte) bool {
		e := m.readPart(part, data)
		return len(part) >= HashBytes && visit(binary.BigEndian.Uint32(part), e)
	})
}

// HashBound returns the lowest subkey name with a hash.
func HashBound(hash uint32) []byte { return binary.BigEndian.AppendUint32(nil, hash) }

// OrderFirst is the first byte of the subkey names in a sorted set's tree. It sorts after the subkeys of all members,
// because hashes have only 31 bits.
const OrderFirst = 1 << 7

// Hashes is the number of different hashes.
const Hashes = 1 << HashBits
