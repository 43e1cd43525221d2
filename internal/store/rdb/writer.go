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

// Add writes a key with what DUMP returned, and with its expiry in milliseconds since 1970; 0 means never. Redis reads
// no file in which a key comes twice.
func (w *Writer) Add(database int, key, payload []byte, expireAt int64) error {
	if len(payload) <= trailerBytes {
		return errors.New("what DUMP returned is too short")
	}
	if payload[0] == formStream3 {
		var err error
		if payload, err = OlderStream(payload); err != nil {
			return err
		}
	}
	var head []byte
	if database != w.database {
		w.database = database
		head = appendLength([]byte{recordDatabase}, uint64(database))
	}
	if expireAt != 0 {
		head = binary.LittleEndian.AppendUint64(append(head, recordMilliseconds), uint64(expireAt))
	}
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

// OlderStream returns the payload of a stream in a form that Redis 7.0 reads, which does not know when consumers last
// got an entry.
func OlderStream(payload []byte) ([]byte, error) {
	v, refused := Parse(payload, math.MaxInt32)
	if refused != nil {
		return nil, refused
	}
	for _, g := range v.Stream.Groups {
		for i := range g.Consumers {
			g.Consumers[i].ActiveAt = g.Consumers[i].SeenAt
		}
	}
	return NewStream(v.Stream).Payload(), nil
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
