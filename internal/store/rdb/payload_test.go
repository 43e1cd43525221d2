package rdb_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Values of any length come back, with each form of a length.
func TestDumpOfLongValues(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, size := range []int{63, 64, 1<<14 - 1, 1 << 14, 100_000} {
		value := make([]byte, size)
		for i := range value {
			value[i] = byte(r.Uint32())
		}
		got, err := rdb.Parse(rdb.NewString(value).Payload(), size)
		if err != nil || string(got.Text) != string(value) {
			t.Errorf("%d bytes: got %d, %v", size, len(got.Text), err)
		}
		if _, err := rdb.Parse(rdb.NewString(value).Payload(), size-1); err == nil {
			t.Errorf("%d bytes are restored where one less is the limit", size)
		}
	}
}

// TestTooManyElementsAreNotRead has the number before the elements say that there are too many.
func TestTooManyElementsAreNotRead(t *testing.T) {
	const n = 1 << 12
	for name, head := range map[string]string{"list": "\x01", "hash": "\x04", "sorted set": "\x05"} {
		payload := rdb.Seal([]byte(head+"\x50\x00"+strings.Repeat("\x01a", 9*n)), 11)
		allocations := testing.AllocsPerRun(1, func() {
			if _, err := rdb.ParseUpTo(payload, maxBytes, n-1); err == nil || err.Code != katakv.CodeTooLarge {
				t.Errorf("%s: got %v", name, err)
			}
		})
		if allocations > 100 {
			t.Errorf("%s: %v allocations for a value that is refused", name, allocations)
		}
	}
}

// Each form of a value with four elements is refused where three are the limit.
func TestTooManyElements(t *testing.T) {
	for name, body := range map[string]string{
		"list":       "\x01\x04\x01a\x01b\x01c\x01d",
		"hash":       "\x04\x02\x01a\x01b\x01c\x01d",
		"sorted set": "\x05\x02\x01a" + "12345678" + "\x01b" + "12345678",
		"zipmap":     "\x09\x0e\x02\x01a\x01\x001\x01b\x01\x022..\xff",
		"ziplist":    "\x0a\x13\x13\x00\x00\x00\x10\x00\x00\x00\x04\x00" + "\x00\xf2\x02\xf3\x02\xf4\x02\xf5\xff",
		"intset":     "\x0b\x10\x02\x00\x00\x00\x04\x00\x00\x00" + "\x01\x00\x02\x00\x03\x00\x04\x00",
		"listpacks": "\x12\x02" + "\x02\x0b\x0b\x00\x00\x00\x02\x00" + "\x01\x01\x02\x01\xff" +
			"\x02\x0b\x0b\x00\x00\x00\x02\x00" + "\x03\x01\x04\x01\xff",
	} {
		payload := rdb.Seal([]byte(body), 11)
		if _, err := rdb.ParseUpTo(payload, maxBytes, 4); err != nil {
			t.Errorf("%s: 4 elements: %v", name, err)
		}
		if _, err := rdb.ParseUpTo(payload, maxBytes, 3); err == nil || err.Code != katakv.CodeTooLarge {
			t.Errorf("%s: 4 elements where 3 are the limit: %v", name, err)
		}
	}
	s := &rdb.Stream{LastID: rdb.ID{Ms: 1000}, Added: 1000}
	for i := range uint64(1000) {
		s.Entries = append(s.Entries, rdb.Entry{ID: rdb.ID{Ms: i + 1}, Fields: [][]byte{[]byte("f"), []byte("v")}})
	}
	if _, err := rdb.ParseUpTo(rdb.NewStream(s).Payload(), maxBytes, 3000); err != nil { // with capacity for one listpack
		t.Errorf("a stream with 2000 elements: %v", err)
	}
	if _, err := rdb.ParseUpTo(rdb.NewStream(s).Payload(), maxBytes, 1999); err == nil || err.Code != katakv.CodeTooLarge {
		t.Errorf("a stream with 2000 elements where 1999 are the limit: %v", err)
	}
}
