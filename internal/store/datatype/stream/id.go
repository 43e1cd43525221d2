package stream

import (
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
)

// ID is the id of an entry. Clients write it as Ms-Seq.
type ID struct {
	Ms, Seq uint64
}

// MaxID is the highest id.
var MaxID = ID{math.MaxUint64, math.MaxUint64}

// idBytes is the length of an id that Append writes.
const idBytes = 16

// maxIDText is the longest text that ParseID reads.
const maxIDText = 127

// Compare returns -1, 0 or 1, as id is lower than, equal to or higher than other.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Ms, other.Ms), cmp.Compare(id.Seq, other.Seq))
}

// Less reports whether id is lower than other.
func (id ID) Less(other ID) bool { return id.Compare(other) < 0 }

// IsZero reports whether id is 0-0, which no entry has.
func (id ID) IsZero() bool { return id == ID{} }

// Next returns the next higher id; ok is false if id is the highest one.
func (id ID) Next() (next ID, ok bool) {
	if id.Seq == math.MaxUint64 {
		return ID{id.Ms + 1, 0}, id.Ms < math.MaxUint64
	}
	return ID{id.Ms, id.Seq + 1}, true
}

// Prev returns the next lower id; ok is false if id is 0-0.
func (id ID) Prev() (prev ID, ok bool) {
	if id.Seq == 0 {
		return ID{id.Ms - 1, math.MaxUint64}, id.Ms > 0
	}
	return ID{id.Ms, id.Seq - 1}, true
}

// String returns the id as clients write it.
func (id ID) String() string { return string(id.AppendText(nil)) }

// AppendText appends the id as clients write it.
func (id ID) AppendText(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, id.Ms, 10), '-'), id.Seq, 10)
}

// Append appends the id as 16 bytes, which sort like ids.
func (id ID) Append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// ReadID reads an id that Append wrote from the beginning of data.
func ReadID(data []byte) (id ID, ok bool) {
	if len(data) < idBytes {
		return ID{}, false
	}
	return ID{binary.BigEndian.Uint64(data), binary.BigEndian.Uint64(data[8:])}, true
}

// ParseID parses a stream id in the form "ms-seq" or "ms". In the second form, the parameter missing supplies the
// sequence number: 0 for most commands, and the maximum for the end of a range. Overlong text is rejected, as in
// Redis.
func ParseID(text []byte, missing uint64) (id ID, ok bool) {
	if len(text) > maxIDText {
		return ID{}, false
	}
	id.Seq = missing
	for i, b := range text {
		if b == '-' {
			if id.Seq, ok = ParseNumber(text[i+1:]); !ok {
				return ID{}, false
			}
			text = text[:i]
			break
		}
	}
	id.Ms, ok = ParseNumber(text)
	return id, ok
}

// ParseNumber parses one of the two numbers of an id. As in Redis, there may be leading zeros or a plus sign.
func ParseNumber(text []byte) (n uint64, ok bool) {
	if len(text) > 0 && text[0] == '+' {
		text = text[1:]
	}
	if len(text) == 0 || text[0] == '+' || text[0] == '-' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text), 10, 64)
	return n, err == nil
}
