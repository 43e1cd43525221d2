package archive

import (
	"bytes"
	"testing"

	"github.com/katakv/katakv"
)

// FuzzChanges decodes any bytes as a change object. What is accepted must be in order, and the same again once it is
// encoded.
func FuzzChanges(f *testing.F) {
	w := ChangesWriter{}
	for _, index := range []katakv.Index{10, 11, 300} {
		w.Add(index, bytes.Repeat([]byte{7}, int(index)))
	}
	f.Add(w.body)
	f.Add([]byte{10, 0, 0, 0})
	f.Add([]byte{1, 0})
	f.Add([]byte("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		p := ChangeObject{Shard: 1, First: 10, Last: 1000}
		again, last := ChangesWriter{}, p.First-1
		err := decodeChanges(body, p, func(index katakv.Index, payload []byte) error {
			if index <= last || index > p.Last {
				t.Fatalf("change %d after %d", index, last)
			}
			last = index
			again.Add(index, payload)
			return nil
		})
		if err == nil && len(again.body) > len(body) {
			t.Errorf("%d bytes became %d", len(body), len(again.body))
		}
	})
}

// FuzzObject opens any bytes as an object, with a right checksum so that it comes further.
func FuzzObject(f *testing.F) {
	keys := &Keys{keys: [][]byte{make([]byte, keyBytes)}, plain: true}
	for _, k := range []*Keys{nil, keys} {
		object, err := seal("name", bytes.Repeat([]byte("text"), 100), k)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(object[:len(object)-sumBytes])
	}
	f.Add([]byte(magic + "\x01\x01"))
	f.Fuzz(func(t *testing.T, content []byte) {
		object := appendSum("name", content)
		body, err := open("name", object, keys)
		if err == nil && len(body) > MaxBodyBytes {
			t.Errorf("a body of %d bytes", len(body))
		}
	})
}
