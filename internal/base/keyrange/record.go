package keyrange

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
)

// Record is a key as a listing shows it.
type Record struct {
	Key      []byte
	Revision katakv.Revision
	// ExpireAt is when the key expires, in milliseconds since 1970; zero means never.
	ExpireAt int64
	// Type is what TYPE returns, but empty for a string.
	Type string
	// Size is the number of bytes of a string or JSON document, or the number of elements of another type.
	Size int
	// Value is the string, or the text of the document. It is nil if it is left out, and otherwise has Size bytes.
	Value []byte
}

// Append appends a packed record. Numbers are uvarints, and key and type follow their lengths:
//
//	+-----+----------+-----------+------+------+-----------------+--------------------+
//	| key | revision | expire at | type | size | has value (1 B) | value (size bytes) |
//	+-----+----------+-----------+------+------+-----------------+--------------------+
//
// Decoding packed records takes one allocation, where a reply for each field would take several for each record.
func (r *Record) Append(dst []byte) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(r.Key))), r.Key...)
	dst = binary.AppendUvarint(dst, uint64(r.Revision))
	dst = binary.AppendUvarint(dst, uint64(r.ExpireAt))
	dst = append(binary.AppendUvarint(dst, uint64(len(r.Type))), r.Type...)
	dst = binary.AppendUvarint(dst, uint64(r.Size))
	if r.Value == nil {
		return append(dst, 0)
	}
	return append(append(dst, 1), r.Value...)
}

// UsualOverhead is about how many bytes a packed record takes beside its key and value.
const UsualOverhead = 16

// Pack returns records in their packed form.
func Pack(records []Record) []byte {
	size := 0
	for i := range records {
		size += UsualOverhead + len(records[i].Key) + len(records[i].Value)
	}
	packed := make([]byte, 0, size)
	for i := range records {
		packed = records[i].Append(packed)
	}
	return packed
}

var errMalformed = errors.New("the records of a listing are malformed")

// Unpack decodes count packed records, which alias packed.
func Unpack(packed []byte, count int) ([]Record, error) {
	if count < 0 || count > len(packed) {
		return nil, errMalformed
	}
	d, records := codec.Decoder{Data: packed}, make([]Record, count)
	for i := range records {
		r := &records[i]
		r.Key = d.Bytes()
		r.Revision = katakv.Revision(d.Uvarint(uint64(katakv.MaxRevision)))
		r.ExpireAt = int64(d.Uvarint(math.MaxInt64))
		r.Type = string(d.Bytes())
		r.Size = int(d.Uvarint(math.MaxInt))
		hasValue := d.Uvarint(1) == 1
		if hasValue {
			r.Value = d.Take(uint64(r.Size))
		}
	}
	if d.Failed || len(d.Data) > 0 {
		return nil, errMalformed
	}
	return records, nil
}
