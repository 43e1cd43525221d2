package stream

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/katakv/katakv/internal/base/codec"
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
	r := &codec.Decoder{Data: block}
	id = ID{r.Uint64(), r.Uint64()}
	if r.Uint64() != uint64(len(fields)/2) {
		return id, false
	}
	for i := 0; i < len(fields); i += 2 {
		if !bytes.Equal(r.Bytes(), fields[i]) {
			return id, false
		}
		r.Bytes()
	}
	return id, true
}

// eachEntry calls visit for the entries of a block until visit returns false. An entry is valid during the call, and
// its texts alias the block. ok is false if the block is damaged.
func eachEntry(block []byte, visit func(Entry) bool) (ok bool) {
	r := &codec.Decoder{Data: block}
	var first, last ID
	var names, fields [][]byte
	for len(r.Data) > 0 {
		id := ID{r.Uint64(), r.Uint64()}
		pairs := r.Uint64()
		fields = fields[:0]
		if names == nil {
			first = id
			fields = readTexts(r, fields, pairs)
			names = append(make([][]byte, 0, len(fields)), fields...)
		} else {
			if id.Ms == 0 {
				id.Seq += first.Seq
			}
			id.Ms += first.Ms
			if !last.Less(id) {
				return false
			}
			fields = readLater(r, fields, names, pairs)
		}
		if r.Failed {
			return false
		}
		last = id
		if !visit(Entry{id, fields}) {
			return true
		}
	}
	return true
}

// readLater reads the fields of an entry that is not the first one of its block, which has names at every other
// position.
func readLater(r *codec.Decoder, dst, names [][]byte, pairs uint64) [][]byte {
	if pairs > 0 {
		return readTexts(r, dst, pairs-1)
	}
	for i := 0; i < len(names); i += 2 {
		dst = append(dst, names[i], r.Bytes())
	}
	return dst
}

// readCount reads a number of elements.
func readCount(r *codec.Decoder) int { return int(r.Uvarint(math.MaxInt32)) }

// readTexts appends the names and values of so many pairs to dst.
func readTexts(r *codec.Decoder, dst [][]byte, pairs uint64) [][]byte {
	if pairs > uint64(len(r.Data))/2 { // each text takes at least a byte
		r.Fail()
		return dst
	}
	for range 2 * pairs {
		dst = append(dst, r.Bytes())
	}
	return dst
}
