package rdb_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/rdb"
)

// TestCollectionThatDecompressesToMuch parses a small payload whose elements exceed the largest value together. An
// import accepts it; RESTORE, whose payloads come from clients, does not.
func TestCollectionThatDecompressesToMuch(t *testing.T) {
	const references, referenceBytes = 4000, 264
	const size = 1 + references*referenceBytes
	const elements = katakv.MaxValueBytes/size + 1
	packed := append([]byte{0, 'x'}, bytes.Repeat([]byte{0xe0, 0xff, 0}, references)...)
	element := binary.BigEndian.AppendUint32([]byte{0xc3, 0x80}, uint32(len(packed)))
	element = append(binary.BigEndian.AppendUint32(append(element, 0x80), size), packed...)
	list := binary.BigEndian.AppendUint32([]byte{1, 0x80}, elements)
	payload := rdb.Seal(append(list, bytes.Repeat(element, elements)...), 9)

	if v, err := rdb.Parse(payload, size); err != nil || len(v.Elements) != elements {
		t.Errorf("Parse: got %d elements and %v, want %d", len(v.Elements), err, elements)
	}
	if _, err := rdb.ParseUpTo(payload, size, 0); err == nil || err.Code != katakv.CodeTooLarge {
		t.Errorf("ParseUpTo: got %v, want a refusal", err)
	}
}
