package codec

import (
	"encoding/binary"
	"math"
)

// maxOneByte is the largest unsigned varint that takes one byte.
const maxOneByte = 0x7f

// Decoder reads fields from the front of Data, without allocating. A field that is truncated or exceeds its limit sets
// Failed and empties Data. That field and all later ones read as zero, so callers check Failed once, at the end.
type Decoder struct {
	Data   []byte
	Failed bool
}

// Fail marks the input as invalid. Callers use it for the rules of their own format.
func (d *Decoder) Fail() { d.Data, d.Failed = nil, true }

// Uvarint reads an unsigned varint. If it is malformed or above limit, the decoder fails and the result is zero.
func (d *Decoder) Uvarint(limit uint64) uint64 {
	if len(d.Data) > 0 && d.Data[0] <= maxOneByte && uint64(d.Data[0]) <= limit { // fast path: one byte
		n := uint64(d.Data[0])
		d.Data = d.Data[1:]
		return n
	}
	n, size := binary.Uvarint(d.Data)
	if size <= 0 || n > limit {
		d.Fail()
		return 0
	}
	d.Data = d.Data[size:]
	return n
}

// Uint64 reads an unsigned varint of any value.
func (d *Decoder) Uint64() uint64 { return d.Uvarint(math.MaxUint64) }

// Varint reads a signed varint. If it is malformed or outside -limit to limit, the decoder fails and the result is
// zero.
func (d *Decoder) Varint(limit int64) int64 {
	n := d.Int64()
	if n < -limit || n > limit {
		d.Fail()
		return 0
	}
	return n
}

// Int64 reads a signed varint of any value.
func (d *Decoder) Int64() int64 {
	n, size := binary.Varint(d.Data)
	if size <= 0 {
		d.Fail()
		return 0
	}
	d.Data = d.Data[size:]
	return n
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if len(d.Data) == 0 {
		d.Fail()
		return 0
	}
	b := d.Data[0]
	d.Data = d.Data[1:]
	return b
}

// Take reads n bytes. The result aliases the input, but has no spare capacity, so an append cannot overwrite the input.
func (d *Decoder) Take(n uint64) []byte {
	if n > uint64(len(d.Data)) {
		d.Fail()
		return nil
	}
	b := d.Data[:n:n]
	d.Data = d.Data[n:]
	return b
}

// Bytes reads a length and that many bytes, which alias the input as in [Decoder.Take].
func (d *Decoder) Bytes() []byte { return d.BytesUpTo(math.MaxInt) }

// BytesUpTo reads a varint length and that many bytes, which alias the input. If the length is above limit or the input
// is truncated, the decoder fails and the result is nil.
func (d *Decoder) BytesUpTo(limit int) []byte {
	n, size := binary.Uvarint(d.Data)
	if size <= 0 || n > uint64(limit) {
		d.Fail()
		return nil
	}
	d.Data = d.Data[size:]
	return d.Take(n)
}
