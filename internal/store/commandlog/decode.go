package commandlog

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// The binary form of an operation:
//
//	+------+-------+----------------+---------------+-----------------+---------------+-----------------+
//	| kind | flags | delta (varint) | keys (uvarint)| values (uvarint)| key * keys    | value * values  |
//	| 1 B  | 1 B   | 1..10 B        | 1..3 B        | 1..3 B          | uvarint+bytes | uvarint + bytes |
//	+------+-------+----------------+---------------+-----------------+---------------+-----------------+
//
// One with a request id has the following before it, where requestIDTag stands in the place of a kind:
//
//	+--------------+----------------------------+---------------+
//	| requestIDTag | retention in ms (uvarint)  | id            |
//	| 1 B          | 1..4 B                     | uvarint+bytes |
//	+--------------+----------------------------+---------------+
const requestIDTag = 0x80

var errMalformed = errors.New("malformed operation")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{errMalformed}, args...)...)
}

// decodeOperation decodes the operation at the start of data, part of a log entry from an earlier release, into op and
// returns the rest. It reuses op's slices, whose elements point into data.
func decodeOperation(op *operation, data []byte) (rest []byte, err error) {
	if data, err = takeRequestID(op, data); err != nil {
		return nil, err
	}
	if len(data) < 2 {
		return nil, malformed("%d bytes", len(data))
	}
	op.kind, op.flags = kind(data[0]), flags(data[1])
	delta, size := binary.Varint(data[2:])
	if size <= 0 {
		return nil, malformed("delta for kind %d", op.kind)
	}
	op.delta = delta
	keys, data, ok := takeCount(data[2+size:])
	if !ok {
		return nil, malformed("number of keys for kind %d", op.kind)
	}
	values, data, ok := takeCount(data)
	if !ok {
		return nil, malformed("number of values for kind %d", op.kind)
	}
	if err := checkArguments(op, keys, values); err != nil {
		return nil, err
	}
	if keys+values > len(data) { // each takes a byte at least
		return nil, malformed("%d keys and %d values in %d bytes", keys, values, len(data))
	}
	if op.keys, data, ok = takeSlices(op.keys[:0], keys, data, maxKeyBytes); !ok {
		return nil, malformed("keys for kind %d", op.kind)
	}
	if op.values, data, ok = takeSlices(op.values[:0], values, data, maxValueBytes); !ok {
		return nil, malformed("values for kind %d", op.kind)
	}
	return data, nil
}

// takeRequestID decodes the optional request id and its retention before an operation in a legacy log entry, and
// returns the rest. It clears both fields first, because the caller reuses op for all operations of the entry.
func takeRequestID(op *operation, data []byte) (rest []byte, err error) {
	op.id, op.retention = nil, 0
	if len(data) == 0 || data[0] != requestIDTag {
		return data, nil
	}
	ms, size := binary.Uvarint(data[1:])
	if size <= 0 || ms > maxRetention {
		return nil, malformed("retention of a request")
	}
	id, data, ok := takeBytes(data[1+size:], maxRequestIDBytes)
	if !ok || len(id) == 0 {
		return nil, malformed("request id")
	}
	op.id, op.retention = id, int64(ms)
	return data, nil
}

// takeSlices decodes n slices of up to limit bytes each and appends them to dst.
func takeSlices(dst [][]byte, n int, data []byte, limit int) ([][]byte, []byte, bool) {
	for range n {
		b, rest, ok := takeBytes(data, limit)
		if !ok {
			return nil, nil, false
		}
		dst, data = append(dst, b), rest
	}
	return dst, data, true
}

// takeBytes decodes a length and a slice of up to limit bytes. The slice has no spare capacity.
func takeBytes(data []byte, limit int) (b, rest []byte, ok bool) {
	n, size := binary.Uvarint(data)
	if size <= 0 || n > uint64(limit) || n > uint64(len(data)-size) {
		return nil, nil, false
	}
	data = data[size:]
	return data[:n:n], data[n:], true
}

// takeCount decodes the number of keys or values of an operation in a legacy log entry, and returns the rest. It fails
// if the number is truncated or exceeds maxArgs.
func takeCount(data []byte) (n int, rest []byte, ok bool) {
	u, size := binary.Uvarint(data)
	if size <= 0 || u > maxArgs {
		return 0, nil, false
	}
	return int(u), data[size:], true
}
