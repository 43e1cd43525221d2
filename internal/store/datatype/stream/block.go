package stream

import (
	"bytes"
	"encoding/binary"
	"math"
)

// Entry is one entry of a stream.
type Entry struct {
	ID ID
	// Fields are names and values in turn.
	Fields [][]byte
}

// A block holds entries in the order of their ids. Entries that have the same field names as the first entry of the
// block do not repeat them.
//
//	first entry  +------------+-------------+---------------+----------------------+
//	             | uvarint ms | uvarint seq | uvarint pairs | name, value; each    |
//	             |            |             |               | after uvarint length |
//	             +------------+-------------+---------------+----------------------+
//	each other   +------------+-------------+---------------+----------------------+
//	             | uvarint ms | uvarint seq | uvarint pairs | name, value; or only |
//	             | since the  | since it if | + 1, or 0:    | values, if the names |
//	             | first      | ms is equal | names of the  | are those of the     |
//	             |            |             | first entry   | first entry          |
//	             +------------+-------------+---------------+----------------------+

// appendEntry appends an entry to a block.
func appendEntry(block []byte, id ID, fields [][]byte) []byte {
	if len(block) == 0 {
		block = binary.AppendUvarint(binary.AppendUvarint(block, id.Ms), id.Seq)
		return appendTexts(binary.AppendUvarint(block, uint64(len(fields)/2)), fields, 1)
	}
	first, same := firstOf(block, fields)
	block = binary.AppendUvarint(block, id.Ms-first.Ms)
	if id.Ms == first.Ms {
		id.Seq -= first.Seq
	}
	block = binary.AppendUvarint(block, id.Seq)
	if same {
		return appendTexts(append(block, 0), fields[1:], 2)
	}
	return appendTexts(binary.AppendUvarint(block, uint64(len(fields)/2)+1), fields, 1)
}

// appendTexts appends every step-th text after its length.
func appendTexts(dst []byte, texts [][]byte, step int) []byte {
	for i := 0; i < len(texts); i += step {
		dst = append(binary.AppendUvarint(dst, uint64(len(texts[i]))), texts[i]...)
	}
	return dst
}

// firstOf returns the id of the first entry of a valid block, and whether it has the same names as fields.
func firstOf(block []byte, fields [][]byte) (id ID, same bool) {
	r := reader{rest: block}
	id = ID{r.uvarint(), r.uvarint()}
	if r.uvarint() != uint64(len(fields)/2) {
		return id, false
	}
	for i := 0; i < len(fields); i += 2 {
		if !bytes.Equal(r.text(), fields[i]) {
			return id, false
		}
		r.text()
	}
	return id, true
}

// eachEntry calls visit for the entries of a block until visit returns false. An entry is valid during the call, and
// its texts alias the block. ok is false if the block is damaged.
func eachEntry(block []byte, visit func(Entry) bool) (ok bool) {
	r := reader{rest: block}
	var first, last ID
	var names, fields [][]byte
	for len(r.rest) > 0 {
		id := ID{r.uvarint(), r.uvarint()}
		pairs := r.uvarint()
		fields = fields[:0]
		if names == nil {
			first = id
			fields = r.texts(fields, pairs)
			names = append(make([][]byte, 0, len(fields)), fields...)
		} else {
			if id.Ms == 0 {
				id.Seq += first.Seq
			}
			id.Ms += first.Ms
			if !last.Less(id) {
				return false
			}
			fields = r.later(fields, names, pairs)
		}
		if r.damaged {
			return false
		}
		last = id
		if !visit(Entry{id, fields}) {
			return true
		}
	}
	return true
}

// later reads the fields of an entry that is not the first one of its block, which has names at every other position.
func (r *reader) later(dst, names [][]byte, pairs uint64) [][]byte {
	if pairs > 0 {
		return r.texts(dst, pairs-1)
	}
	for i := 0; i < len(names); i += 2 {
		dst = append(dst, names[i], r.text())
	}
	return dst
}

// reader reads numbers and texts. Once something is missing, damaged is set and everything else is empty.
type reader struct {
	rest    []byte
	damaged bool
}

func (r *reader) fail() { r.rest, r.damaged = nil, true }

func (r *reader) byte() (b byte) {
	if len(r.rest) == 0 {
		r.fail()
		return 0
	}
	b, r.rest = r.rest[0], r.rest[1:]
	return b
}

func (r *reader) uvarint() uint64 {
	n, length := binary.Uvarint(r.rest)
	if length <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[length:]
	return n
}

func (r *reader) varint() int64 {
	n, length := binary.Varint(r.rest)
	if length <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[length:]
	return n
}

// count reads a number of elements.
func (r *reader) count() int {
	n := r.uvarint()
	if n > math.MaxInt32 {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) text() []byte {
	n := r.uvarint()
	if n > uint64(len(r.rest)) {
		r.fail()
		return nil
	}
	text := r.rest[:n:n]
	r.rest = r.rest[n:]
	return text
}

// texts appends the names and values of so many pairs to dst.
func (r *reader) texts(dst [][]byte, pairs uint64) [][]byte {
	if pairs > uint64(len(r.rest))/2 { // each text takes at least a byte
		r.fail()
		return dst
	}
	for range 2 * pairs {
		dst = append(dst, r.text())
	}
	return dst
}
