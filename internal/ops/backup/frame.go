package backup

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// The file of a shard is a sequence of frames, and so is what a node sends. Integers are little endian:
//
//	+--------------------+--------------------------+------+------+
//	| length of the rest | CRC-32C of kind and body | kind | body |
//	| u32, from the kind | u32                      | 1 B  |      |
//	+--------------------+--------------------------+------+------+
//
//	kind   body
//	1      head, JSON: the shard, its slots, and the time of its state
//	2      records, one after the other
//	3      end, JSON: what the frames before it contain
//	4      view, JSON: the heads of all shards that follow. Only nodes send it, as their first frame
//	5      functions, JSON: the function libraries. Only nodes send it, after the view of a consistent snapshot
//
//	record
//	+------+----------+--------------------------+----------------------+-------------------+
//	| form | database | expires, ms since 1970   | key                  | value             |
//	| 1 B  | 1 B      | uvarint; 0: never        | uvarint length, bytes| the same          |
//	+------+----------+--------------------------+----------------------+-------------------+
//
// Form 0 is a string. Form 1 is a chunk of a collection ([patch.Chunk]); its chunks follow one another. A new form
// needs a higher Format.
const (
	kindHead      = 1
	kindRecords   = 2
	kindEnd       = 3
	kindView      = 4
	kindFunctions = 5

	formString     = 0
	formCollection = 1

	frameHeaderBytes = 8

	// frameBytes is the size at which a frame ends. It is large enough to be written efficiently, and small enough that
	// a node can answer other requests in between.
	frameBytes = 256 << 10
	// MaxFrameBytes bounds a frame. The largest key with the largest value or element may come after other records.
	MaxFrameBytes = 2*frameBytes + katakv.MaxCommandBytes + katakv.MaxKeyBytes
	// maxViewBytes bounds the frame with the heads of all shards: it is enough for more shards than any cluster has.
	maxViewBytes = 64 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errTruncated says that a file or stream ends within a frame, or without its last frame.
var errTruncated = errors.New("it is truncated")

// errChecksum says that a frame is damaged. The frames after it may be intact.
var errChecksum = errors.New("frame checksum mismatch")

// beginFrame appends an empty header and the kind of a frame.
func beginFrame(dst []byte, kind byte) []byte {
	return append(dst, 0, 0, 0, 0, 0, 0, 0, 0, kind)
}

// endFrame fills in the header. data must hold exactly one frame.
func endFrame(data []byte) []byte {
	binary.LittleEndian.PutUint32(data, uint32(len(data)-frameHeaderBytes))
	binary.LittleEndian.PutUint32(data[4:], crc32.Checksum(data[frameHeaderBytes:], castagnoli))
	return data
}

func jsonFrame(kind byte, body any) ([]byte, error) {
	data, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	return endFrame(append(beginFrame(nil, kind), data...)), nil
}

// Frame is a complete frame with its header.
type Frame []byte

func (f Frame) kind() byte   { return f[frameHeaderBytes] }
func (f Frame) body() []byte { return f[frameHeaderBytes+1:] }

// decode decodes the JSON in a frame, which must be of that kind.
func (f Frame) decode(kind byte, into any) error {
	if f.kind() != kind {
		return fmt.Errorf("unexpected frame of kind %d, expected kind %d", f.kind(), kind)
	}
	if err := json.Unmarshal(f.body(), into); err != nil {
		return fmt.Errorf("a frame of kind %d: %w", kind, err)
	}
	return nil
}

// ReadFrame reads the next frame of a backup file or stream, and verifies its length and checksum. It uses the memory
// of buffer if that is large enough. At the end of in, the error is io.EOF. After any other error the frame's content
// must not be used. With a checksum mismatch the frame is still returned, so that the caller can skip its length.
func ReadFrame(in io.Reader, buffer []byte) (Frame, error) {
	var header [frameHeaderBytes + 1]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = errTruncated
		}
		return nil, err
	}
	size := int64(binary.LittleEndian.Uint32(header[:]))
	limit := int64(MaxFrameBytes)
	switch header[frameHeaderBytes] {
	case kindView:
		limit = maxViewBytes
	case kindFunctions:
		limit = 2 * MaxFrameBytes // a value in base64
	}
	if size < 1 || size > limit {
		return nil, fmt.Errorf("invalid frame length of %d bytes", size)
	}
	total := int(size) + frameHeaderBytes
	if cap(buffer) < total {
		buffer = make([]byte, total)
	}
	frame := Frame(buffer[:total])
	copy(frame, header[:])
	if _, err := io.ReadFull(in, frame[len(header):]); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			err = errTruncated
		}
		return nil, err
	}
	if crc32.Checksum(frame[frameHeaderBytes:], castagnoli) != binary.LittleEndian.Uint32(frame[4:]) {
		return frame, errChecksum
	}
	return frame, nil
}

// Record is a key with its value, or with a chunk of its collection.
type Record = logical.Exported

// maxRecordHead is the most that a record takes in addition to key and value.
const maxRecordHead = 2 + 3*binary.MaxVarintLen64

// appendRecord appends an encoded record to dst.
func appendRecord(dst []byte, r *Record) []byte {
	form := byte(formString)
	if r.Collects {
		form = formCollection
	}
	dst = append(slices.Grow(dst, maxRecordHead+len(r.Key)+len(r.Value)), form, r.Database)
	dst = binary.AppendUvarint(dst, uint64(r.ExpireAt))
	dst = append(binary.AppendUvarint(dst, uint64(len(r.Key))), r.Key...)
	return append(binary.AppendUvarint(dst, uint64(len(r.Value))), r.Value...)
}

var errRecord = errors.New("malformed record")

// Records calls visit with each record of a frame; there are none unless its kind is records. Keys and values share the
// memory of the frame.
func (f Frame) Records(visit func(Record)) error {
	if f.kind() != kindRecords {
		return nil
	}
	for data := f.body(); len(data) > 0; {
		if data[0] > formCollection {
			return fmt.Errorf("unsupported record format %d: read it with a newer release", data[0])
		}
		if len(data) < 2 {
			return errRecord
		}
		r := Record{Database: data[1], Collects: data[0] == formCollection, Ends: true}
		expireAt, n := binary.Uvarint(data[2:])
		if n <= 0 || int64(expireAt) < 0 {
			return errRecord
		}
		r.ExpireAt, data = int64(expireAt), data[2+n:]
		var ok bool
		if r.Key, data, ok = cut(data); !ok {
			return errRecord
		}
		if r.Value, data, ok = cut(data); !ok {
			return errRecord
		}
		if r.Collects {
			p, err := patch.DecodeChunk(r.Value)
			if err != nil {
				return fmt.Errorf("%w: %w", errRecord, err)
			}
			r.Ends = p.Last
		}
		visit(r)
	}
	return nil
}

// cut splits a byte string with a uvarint length prefix off the front of data. ok is false if data is malformed or too
// short.
func cut(data []byte) (taken, rest []byte, ok bool) {
	size, n := binary.Uvarint(data)
	if n <= 0 || size > uint64(len(data)-n) {
		return nil, nil, false
	}
	end := n + int(size)
	return data[n:end:end], data[end:], true
}

// continues reports whether a record is a chunk of a collection other than its first.
func continues(r *Record) bool { return r.Collects && patch.ChunkContinues(r.Value) }

// continuesCollection reports whether the frame's first record is a later chunk of a collection that began in an
// earlier frame. A restore must then write the previous frame first, because chunks must arrive in order.
func (f Frame) continuesCollection() bool {
	later, known := false, false
	_ = f.Records(func(r Record) { // the node that writes the frame reports errors
		later, known = later || !known && continues(&r), true
	})
	return later
}

// withoutOrphans is for restoring the frame that follows a damaged one. It returns a copy without the leading chunks
// that continue a collection from the lost frame, or nil if no other record remains. Those chunks must not be written,
// since the collection would lack elements.
func (f Frame) withoutOrphans() (Frame, error) {
	kept := beginFrame(nil, kindRecords)
	empty := len(kept)
	err := f.Records(func(r Record) {
		if len(kept) > empty || !continues(&r) {
			kept = appendRecord(kept, &r)
		}
	})
	if err != nil || len(kept) == empty {
		return nil, err
	}
	return endFrame(kept), nil
}
