package rdb_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
)

func TestDumpedTemplateHashes(t *testing.T) {
	const (
		packedNames  = "\x00\x0d\x0d\x00\x00\x00\x02\x00" + "\x81a\x02" + "\x81b\x02" + "\xff"
		plainNames   = "\x01\x02\x01a\x01b"
		packedValues = "\x0f\x0f\x00\x00\x00\x03\x00" + "\x05\x01" + "\x81x\x02" + "\x81y\x02" + "\xff"
		plainValues  = "\x01x\x01y"
	)
	for _, names := range []string{packedNames, plainNames} {
		for _, data := range []string{"\x1d" + names + packedValues, "\x1f" + names + plainValues} {
			v, err := rdb.Parse(rdb.Seal([]byte(data), 15), maxBytes)
			if want := `["a" "x" "b" "y"]`; err != nil || v.Type != rdb.Hash || showValue(&v) != want {
				t.Errorf("%q: got %s, %v, want the hash %s", data, showValue(&v), err, want)
			}
			for end := range len(data) {
				if _, err := rdb.Parse(rdb.Seal([]byte(data[:end]), 15), maxBytes); err == nil {
					t.Errorf("the truncated payload %q was accepted", data[:end])
				}
			}
		}
	}
	for name, data := range map[string]string{
		"more values than names":    "\x1d\x01\x01\x01a" + packedValues,
		"unknown encoding of names": "\x1f\x02\x02\x01a\x01b" + plainValues,
	} {
		if _, err := rdb.Parse(rdb.Seal([]byte(data), 15), maxBytes); err == nil {
			t.Errorf("%s: the payload was accepted", name)
		}
	}
}
