package keyrange_test

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
)

// shortKeys returns all keys of up to three bytes that matter at the ends of ranges.
func shortKeys() [][]byte {
	keys := [][]byte{{}}
	for i := 0; len(keys[i]) < 3; i++ {
		for _, c := range []byte{0, 'a', 'b', 0xff} {
			keys = append(keys, append(bytes.Clone(keys[i]), c))
		}
	}
	return keys
}

func TestBoundsHaveTheKeysOfTheRange(t *testing.T) {
	keys := shortKeys()
	fields := append([][]byte{nil}, keys[:21]...)
	for _, prefix := range fields {
		for _, from := range fields {
			for _, to := range fields {
				r := keyrange.Range{Prefix: prefix, From: from, To: to}
				bounds, common, found := r.Bounds(), r.CommonPrefix(), false
				for _, key := range keys {
					want := bytes.HasPrefix(key, prefix) && string(key) >= string(from) && (to == nil || string(key) < string(to))
					if bounds.Contains(key) != want || want && !bytes.HasPrefix(key, common) {
						t.Fatalf("%q has the bounds %q and the prefix %q, but has %q: %v", r, bounds, common, key, want)
					}
					found = found || want
				}
				if bounds.IsEmpty() == found {
					t.Fatalf("%q: IsEmpty is %v", r, found)
				}
			}
		}
	}
}

func TestSlots(t *testing.T) {
	tag := slot.Range{First: slot.Of([]byte("t")), Last: slot.Of([]byte("t"))}
	for _, tt := range []struct {
		r    keyrange.Range
		want slot.Range
	}{
		{keyrange.Range{}, slot.All},
		{keyrange.Range{Prefix: []byte("a{t}")}, tag},
		{keyrange.Range{Prefix: []byte("{t")}, slot.All},
		{keyrange.Range{Prefix: []byte("{}{t}")}, slot.All},
		{keyrange.Range{From: []byte("{t}a"), To: []byte("{t}b")}, tag},
		{keyrange.Range{From: []byte("{t}a"), To: []byte("{u}b")}, slot.All},
		{keyrange.Range{From: []byte("{t}a")}, slot.All},
	} {
		if got := tt.r.Slots(0); got != tt.want {
			t.Errorf("%q: got %v, want %v", tt.r, got, tt.want)
		}
	}
}

func TestCheckDeletion(t *testing.T) {
	a, b, empty := []byte("a"), []byte("b"), []byte{}
	for _, r := range []keyrange.Range{{Prefix: a}, {From: a, To: b}, {Prefix: a, To: b}} {
		if err := r.CheckDeletion(); err != nil {
			t.Errorf("%q: got %v", r, err)
		}
	}
	for _, r := range []keyrange.Range{
		{},
		{Prefix: empty},
		{From: a},
		{To: b},
		{From: empty, To: b},
		{Prefix: a, To: empty},
		{From: b, To: a},
		{Prefix: empty, From: a, To: b},
		{Prefix: []byte(strings.Repeat("a", katakv.MaxKeyBytes+1))},
	} {
		if r.CheckDeletion() == nil {
			t.Errorf("%.20q may be deleted", r)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	records := []keyrange.Record{
		{Key: []byte{}, Revision: 1, Value: []byte{}},
		{Key: []byte("k"), Revision: katakv.MaxRevision, ExpireAt: 7, Size: 1, Value: []byte("v")},
		{Key: []byte("h"), Type: "hash", Size: 300},
	}
	got, err := keyrange.Unpack(keyrange.Pack(records), len(records))
	if err != nil || !reflect.DeepEqual(got, records) {
		f.Fatalf("got %+v, %v", got, err)
	}
	f.Add(keyrange.Pack(records), len(records))
	f.Add([]byte{9}, 1)
	f.Fuzz(func(t *testing.T, packed []byte, count int) {
		records, err := keyrange.Unpack(packed, count)
		if err != nil {
			return
		}
		again, err := keyrange.Unpack(keyrange.Pack(records), count)
		if err != nil || !reflect.DeepEqual(again, records) {
			t.Fatalf("got %+v, %v, want %+v", again, err, records)
		}
	})
}
