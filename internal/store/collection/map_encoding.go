package collection

import "strconv"

// Encoding is how Redis 7.2 would store a map with its default limits. It never changes back while the key exists.
type Encoding byte

// The encodings. Their numbers are stored.
const (
	Intset Encoding = iota
	Listpack
	Hashtable
)

// String returns the encoding's name in Redis's words.
func (e Encoding) String() string { return [...]string{"intset", "listpack", "hashtable"}[e] }

// Redis's default limits.
const (
	maxIntset         = 512
	maxListpackSet    = 128
	maxListpackHash   = 512
	MaxListpackLength = 64
)

// Encoding returns the encoding that Redis would use.
func (m *Map) Encoding() Encoding { return Encoding(m.head[0] & flagEncoding) }

// encodingWith returns the encoding that Redis would use after an element was written; m.size already includes the
// element. As in Redis, the encoding only advances: from intset to listpack to hashtable. OBJECT ENCODING reports it,
// and it is independent of whether the elements are stored in subkeys.
func (m *Map) encodingWith(name, value []byte, added bool) Encoding {
	e := m.Encoding()
	if !m.isSet {
		if len(name) > MaxListpackLength || len(value) > MaxListpackLength || m.size > maxListpackHash {
			e = Hashtable
		}
		return e
	}
	if e == Hashtable || !added {
		return e
	}
	if e == Intset {
		if _, ok := integer(name); ok {
			if m.size > maxIntset {
				return Hashtable
			}
			return Intset
		}
	}
	if len(name) > MaxListpackLength || m.size > maxListpackSet {
		return Hashtable
	}
	return Listpack
}

// integer parses a set member that Redis would store in an intset: a 64-bit integer in canonical decimal form. It
// rejects "+1", "01" and "-0", which strconv accepts, because formatting the number would not give the same member
// back.
func integer(name []byte) (int64, bool) {
	if len(name) == 0 || len(name) > len("-9223372036854775808") {
		return 0, false
	}
	digits := name
	if name[0] == '-' {
		digits = name[1:]
	}
	if len(digits) == 0 || digits[0] < '0' || digits[0] > '9' || digits[0] == '0' && len(name) > 1 {
		return 0, false
	}
	n, err := strconv.ParseInt(string(name), 10, 64)
	return n, err == nil
}
