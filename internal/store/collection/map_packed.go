package collection

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// element is an element with its expiry time in milliseconds since 1970; 0 means never.
type element struct {
	Element
	expireAt int64
}

// elementsStart returns the offset of the first packed element in the head.
func (m *Map) elementsStart() int {
	switch {
	case m.head[0]&flagTimeOffset != 0:
		return offsetHeadBytes
	case m.head[0]&flagTimes != 0:
		return 1 + timeBytes
	}
	return 1
}

// element reads the packed element at an offset of the head, and returns the offset of the next one.
func (m *Map) element(at int) (e element, end int) {
	e, end, ok := readPacked(m.head, at, m.isSet)
	if !ok {
		m.store.Damaged("corrupt head: truncated element")
		return element{}, len(m.head)
	}
	return e, end
}

// readPacked decodes the element at an offset of a packed head, and returns the offset of the next one. A set stores no
// values, and expiry times are present only if the head's flags say so. ok is false if the element is truncated.
func readPacked(head []byte, at int, isSet bool) (e element, end int, ok bool) {
	e.Name, at, ok = ReadText(head, at)
	if ok && !isSet {
		e.Value, at, ok = ReadText(head, at)
	}
	if ok && head[0]&flagTimes != 0 {
		e.expireAt, at, ok = readTime(head, at)
	}
	return e, at, ok
}

// appendElement appends an element in the format of a packed head, which readPacked decodes.
func (m *Map) appendElement(dst []byte, e element) []byte {
	dst = appendText(dst, e.Name)
	if !m.isSet {
		dst = appendText(dst, e.Value)
	}
	if m.head[0]&flagTimes != 0 {
		dst = binary.AppendUvarint(dst, uint64(e.expireAt))
	}
	return dst
}

// readTime reads an expiry time at an offset and returns where it ends; ok is false if it is invalid.
func readTime(data []byte, at int) (time int64, end int, ok bool) {
	n, size := binary.Uvarint(data[at:])
	return int64(n), at + size, size > 0
}

// ReadText reads a length and that many bytes at an offset, and returns where they end; ok is false if there are fewer.
func ReadText(data []byte, at int) (text []byte, end int, ok bool) {
	n, size := binary.Uvarint(data[at:])
	if size <= 0 || n > uint64(len(data)-at-size) {
		return nil, 0, false
	}
	at += size
	end = at + int(n)
	return data[at:end:end], end, true
}

func appendText(dst, text []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// find returns the byte range [at, end) of an element in a packed head. If the element does not exist, both offsets say
// where to insert it: at the end, or in ascending order as long as all names are integers, as in Redis's intset. It
// searches the whole head, because some stored heads have their integers in another order.
func (m *Map) find(name []byte) (at, end int, e element, found bool) {
	n, ordered := int64(0), m.Encoding() == Intset
	if ordered {
		n, ordered = integer(name)
	}
	insertAt := len(m.head)
	at = m.elementsStart()
	if !ordered {
		at = m.skipOthers(at, name)
	}
	for ; at < len(m.head); at = end {
		e, end = m.element(at)
		if bytes.Equal(e.Name, name) {
			return at, end, e, true
		}
		if ordered {
			if other, _ := integer(e.Name); other > n {
				insertAt, ordered = at, false
			}
		}
	}
	return insertAt, insertAt, element{}, false
}

// skipOthers returns the offset of the first element, from at on, that may have a name. It passes only the usual
// elements, which have lengths of one byte and no time, but several times faster than [Map.element].
func (m *Map) skipOthers(at int, name []byte) int {
	const longLength = 0x80 // the first byte of a varint that continues
	head := m.head
	if head[0]&flagTimes != 0 {
		return at
	}
	for at < len(head) && head[at] < longLength {
		end := at + 1 + int(head[at])
		if end >= len(head) || bytes.Equal(head[at+1:end], name) {
			break
		}
		if !m.isSet {
			if head[end] >= longLength {
				break
			}
			end += 1 + int(head[end])
		}
		if end > len(head) {
			break
		}
		at = end
	}
	return at
}

// splice replaces a range of the head.
func (m *Map) splice(at, end int, with []byte) {
	m.makeHeadWritable()
	m.head = slices.Replace(m.head, at, end, with...)
}

// unpack converts a map that has outgrown its head: it writes a subkey for each element, and keeps only the flags and
// the next expiry time in the head.
func (m *Map) unpack() {
	m.each(func(e element) bool {
		m.setSubkey(&e, 0)
		return true
	})
	m.head, m.ownsHead, m.changed = append([]byte{m.head[0] | flagSubkeys}, m.head[1:m.elementsStart()]...), true, true
}

// pack moves all elements of a map that has shrunk from their subkeys back into the head. It does nothing unless they
// fit in half of changedPackedBytes, so that the next few writes do not unpack the map again.
func (m *Map) pack() {
	var all []element
	size := 0
	m.each(func(e element) bool {
		all = append(all, element{Element{bytes.Clone(e.Name), bytes.Clone(e.Value)}, e.expireAt})
		size += len(e.Name) + len(e.Value)
		return size <= changedPackedBytes/2
	})
	if len(all) != m.size || size > changedPackedBytes/2 {
		return
	}
	// Subkeys are in hash order, but a packed intset is in numeric order, as in Redis.
	if m.Encoding() == Intset {
		slices.SortFunc(all, func(a, b element) int {
			x, _ := integer(a.Name)
			y, _ := integer(b.Name)
			return cmp.Compare(x, y)
		})
	}
	// Packed elements hold their actual expiry times, so the new head has no time offset.
	packed := append([]byte{m.head[0] &^ (flagSubkeys | flagTimeOffset)}, m.head[1:min(len(m.head), 1+timeBytes)]...)
	for _, e := range all {
		m.deleteSubkey(SubkeyName(e.Name), e.expireAt)
		packed = m.appendElement(packed, e)
	}
	m.head, m.ownsHead, m.size, m.knowsNextExpiry = packed, true, len(all), false
}
