package codec_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"github.com/katakv/katakv/internal/base/codec"
)

// The limit applies to numbers of every length, including those of one byte.
func TestUvarintLimit(t *testing.T) {
	values := []uint64{0, 1, 2, 126, 127, 128, 129, 1 << 14, 1 << 63, math.MaxUint64}
	for _, limit := range values {
		for _, n := range values {
			d := codec.Decoder{Data: append(binary.AppendUvarint(nil, n), 'x')}
			want, rest := n, "x"
			if n > limit {
				want, rest = 0, ""
			}
			if got := d.Uvarint(limit); got != want || d.Failed != (n > limit) || string(d.Data) != rest {
				t.Errorf("%d with limit %d: got %d and %+v, want %d and the rest %q", n, limit, got, d, want, rest)
			}
		}
	}
}

func TestSignedLimit(t *testing.T) {
	for _, n := range []int64{math.MinInt64, -6, -5, 0, 5, 6, math.MaxInt64} {
		data := binary.AppendVarint(nil, n)
		d := codec.Decoder{Data: data}
		if got := d.Int64(); got != n || d.Failed {
			t.Errorf("%d without a limit: got %d and %+v", n, got, d)
		}
		want, fails := n, n < -5 || n > 5
		if fails {
			want = 0
		}
		d = codec.Decoder{Data: data}
		if got := d.Varint(5); got != want || d.Failed != fails {
			t.Errorf("%d with limit 5: got %d and %+v, want %d", n, got, d, want)
		}
	}
}

func TestBytes(t *testing.T) {
	d := codec.Decoder{Data: []byte("\x02ab\x00\x03cde\x03fgh")}
	if got := d.Bytes(); string(got) != "ab" || cap(got) != 2 {
		t.Errorf("got %q with capacity %d, want ab with capacity 2", got, cap(got))
	}
	if got := d.Bytes(); got == nil || len(got) > 0 {
		t.Errorf("got %#v, want an empty slice that is not nil", got)
	}
	if got := d.BytesUpTo(3); string(got) != "cde" || d.Failed {
		t.Errorf("at the limit: got %q and %+v, want cde", got, d)
	}
	if got := d.BytesUpTo(2); got != nil || !d.Failed {
		t.Errorf("over the limit: got %q and %+v, want a failure", got, d)
	}
}

// readers reads one field of each kind, and reports whether it is zero.
var readers = map[string]func(*codec.Decoder) bool{
	"Uint64": func(d *codec.Decoder) bool { return d.Uint64() == 0 },
	"Int64":  func(d *codec.Decoder) bool { return d.Int64() == 0 },
	"Byte":   func(d *codec.Decoder) bool { return d.Byte() == 0 },
	"Take":   func(d *codec.Decoder) bool { return d.Take(2) == nil },
	"Bytes":  func(d *codec.Decoder) bool { return d.Bytes() == nil },
}

func TestFailureIsFinal(t *testing.T) {
	overflow := string(bytes.Repeat([]byte{0xff}, binary.MaxVarintLen64)) + "\x01"
	for _, test := range []struct{ reader, data string }{
		{"Uint64", ""},
		{"Uint64", "\x80"},
		{"Uint64", overflow},
		{"Int64", "\x80"},
		{"Int64", overflow},
		{"Byte", ""},
		{"Take", "a"},
		{"Bytes", ""},
		{"Bytes", "\x03ab"},
		{"Bytes", string(binary.AppendUvarint(nil, math.MaxUint64)) + "ab"},
	} {
		d := codec.Decoder{Data: []byte(test.data)}
		if !readers[test.reader](&d) || !d.Failed || len(d.Data) > 0 {
			t.Errorf("%s of %q: got %+v, want zero, a failure and no data left", test.reader, test.data, d)
		}
		for name, read := range readers {
			if !read(&d) || !d.Failed {
				t.Errorf("%s after %s of %q failed: got %+v, want zero and a failure", name, test.reader, test.data, d)
			}
		}
	}
}
