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

// appendEntry appends a stream entry to a block, the packed form of consecutive entries. To save space, a later entry
// stores its id as a delta from the block's first id, and omits its field names if they equal those of the first
// entry. A pair count of 0 marks omitted names, so real counts of later entries are stored plus one.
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

// appendTexts appends texts with a uvarint length before each. A step of 1 takes all of them, and 2 every other one.
func appendTexts(dst []byte, texts [][]byte, step int) []byte {
	for i := 0; i < len(texts); i += step {
		dst = append(binary.AppendUvarint(dst, uint64(len(texts[i]))), texts[i]...)
	}
	return dst
}

// firstOf returns the id of the first entry of a valid block of stream entries, and whether that entry has the same
// field names as fields, in which names and values alternate. If so, a new entry can omit its names.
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

// eachEntry decodes a block of stream entries, and calls visit for each until visit returns false. Entries after the
// first store their ids as deltas from the first id, and may reuse the first entry's field names. An entry is valid
// during the call, and its texts alias the block. ok is false if the block is corrupt, or its ids do not ascend.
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

// readLater appends to dst the fields of a stream entry that is not the first of its block. pairs is the stored
// count: the number of fields plus one, or 0 if the entry stores only values and reuses the first entry's field
// names. names has the first entry's names and values in turn.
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

// readTexts decodes this many pairs of field name and value, and appends them to dst. It first checks the count
// against the remaining bytes, so that a corrupt count cannot cause a huge allocation.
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
