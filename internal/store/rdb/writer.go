package rdb

import (
	"encoding/binary"
	"errors"
	"hash/crc64"
	"io"
	"math"
)

// fileHead begins a file that Redis reads since 5.0, the first version with streams. Redis does not compare the forms
// of values with it.
const fileHead = "REDIS0009"

// Writer writes an RDB file; file.go has its format.
type Writer struct {
	out      io.Writer
	sum      uint64
	database int
}

// NewWriter writes the head of a file to out.
func NewWriter(out io.Writer) (*Writer, error) {
	w := &Writer{out: out, database: -1}
	return w, w.write([]byte(fileHead))
}

// Add writes a key to the RDB file. payload is its value as DUMP returns it, and expireAt its expiry in milliseconds
// since 1970; 0 means never. The caller must add each key only once, or Redis rejects the file.
func (w *Writer) Add(database int, key, payload []byte, expireAt int64) error {
	if len(payload) <= trailerBytes {
		return errors.New("the DUMP payload is too short")
	}
	// Redis 7.2's stream encoding adds only the consumers' active times. Without them, Redis 7.0 can load the file too.
	if payload[0] == formStream3 {
		v, err := Parse(payload, math.MaxInt32)
		if err != nil {
			return err
		}
		payload = NewStream(v.Stream.ForRedis70()).Payload()
	}
	var head []byte
	if database != w.database {
		w.database = database
		head = appendLength([]byte{recordDatabase}, uint64(database))
	}
	if expireAt != 0 {
		head = binary.LittleEndian.AppendUint64(append(head, recordMilliseconds), uint64(expireAt))
	}
	// In a file, the key comes between the payload's type byte and its value, and the payload's trailer is left out.
	head = appendText(append(head, payload[0]), key)
	return errors.Join(w.write(head), w.write(payload[1:len(payload)-trailerBytes]))
}

// AddFunctions writes the function libraries that FUNCTION DUMP returned. Redis reads such a file since 7.0.
func (w *Writer) AddFunctions(payload []byte) error {
	records, _, err := unseal(payload)
	if err != nil {
		return err
	}
	return w.write(records)
}

// ForRedis70 returns the stream as Redis 7.0 can store it: without idempotency ids, without the times at which
// consumers last got an entry, and with the consumers of [Group.Owners].
func (s *Stream) ForRedis70() *Stream {
	older := *s
	older.Groups, older.Idempotency = nil, nil
	for _, g := range s.Groups {
		g.Consumers, g.Released = g.Owners(), nil
		for i := range g.Consumers {
			g.Consumers[i].ActiveAt = g.Consumers[i].SeenAt
		}
		older.Groups = append(older.Groups, g)
	}
	return &older
}

// Close writes the end of the file. It does not close out.
func (w *Writer) Close() error {
	if err := w.write([]byte{recordEnd}); err != nil {
		return err
	}
	return w.write(binary.LittleEndian.AppendUint64(nil, w.sum))
}

func (w *Writer) write(data []byte) error {
	w.sum = ^crc64.Update(^w.sum, crcTable, data)
	_, err := w.out.Write(data)
	return err
}
