package collection

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"slices"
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
func SubkeyName(name []byte) []byte { return new(NameBuffer).Of(name) }

// AppendSubkeyName appends the name of an element's subkey: the hash of the element's name, then the name itself. A
// long name is replaced by its prefix and SHA-256, to keep engine keys short.
func AppendSubkeyName(dst, name []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, hashOf(name))
	if len(name) <= MaxShortName {
		return append(dst, name...)
	}
	digest := sha256.Sum256(name)
	return append(append(dst, name[:longBegin]...), digest[:]...)
}

// NameBuffer is memory for the name of one subkey at a time.
type NameBuffer []byte

// Of is [SubkeyName], whose result is valid until the next call.
func (b *NameBuffer) Of(name []byte) []byte {
	*b = AppendSubkeyName(slices.Grow((*b)[:0], HashBytes+min(len(name), MaxShortName+1)), name)
	return *b
}

// setSubkey writes the subkey of an element, and updates the expiry index. before is the element's previous expiry
// time; 0 if none.
func (m *Map) setSubkey(e *element, before int64) {
	name := m.name.Of(e.Name)
	var data []byte
	if !m.isSet {
		data = binary.AppendUvarint(make([]byte, 0, 1+len(e.Value)), uint64(m.storedTime(e.expireAt)))
	}
	if len(e.Name) > MaxShortName {
		data = appendText(data, e.Name)
	}
	m.store.SetSubkey(name, append(data, e.Value...))
	if before == e.expireAt {
		return
	}
	m.deleteExpiry(name, before)
	if e.expireAt != 0 {
		m.store.SetSubkey(expirySubkey(m.storedTime(e.expireAt), name), nil)
		m.lowerNextExpiry(e.expireAt)
	}
}

// deleteSubkey deletes an element by the name of its subkey. at is its expiry time; unless that is 0, its entry in the
// expiry index is deleted too.
func (m *Map) deleteSubkey(name []byte, at int64) {
	m.store.DeleteSubkey(name)
	m.deleteExpiry(name, at)
	m.size--
	m.changed = true
}

// subkey looks up an element in a map with subkeys, even if it has expired.
func (m *Map) subkey(name []byte) (e element, found bool) {
	subkey := m.name.Of(name)
	data, found := m.store.Subkey(subkey)
	if !found {
		return element{}, false
	}
	e = m.decodeSubkey(subkey, data)
	e.Name = name // instead of the buffer
	return e, true
}

// decodeSubkey decodes a hash field or set member from the name and value of its subkey. A short element name is in the
// subkey's name, and a long one in its value. The stored expiry time is corrected by the map's [TimeOffset]. A
// truncated subkey is reported as corruption.
func (m *Map) decodeSubkey(subkey, data []byte) (e element) {
	at, ok := 0, len(subkey) >= HashBytes
	if ok && !m.isSet {
		e.expireAt, at, ok = readTime(data, 0)
	}
	if ok && len(subkey) > HashBytes+MaxShortName {
		e.Name, at, ok = ReadText(data, at)
	} else if ok {
		e.Name = subkey[HashBytes:]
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
	m.store.Ascend(HashBound(from), HashBound(1<<HashBits), func(subkey, data []byte) bool {
		e := m.decodeSubkey(subkey, data)
		return len(subkey) >= HashBytes && visit(binary.BigEndian.Uint32(subkey), e)
	})
}

// HashBound returns the lowest subkey name with a hash.
func HashBound(hash uint32) []byte { return binary.BigEndian.AppendUint32(nil, hash) }

// OrderFirst is the first byte of the subkey names in a sorted set's tree. It sorts after the subkeys of all members,
// because hashes have only 31 bits.
const OrderFirst = 1 << 7

// Hashes is the number of different hashes.
const Hashes = 1 << HashBits
