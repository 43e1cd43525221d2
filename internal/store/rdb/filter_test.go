package rdb_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

func filterOf(bitmaps ...[]byte) *rdb.Filter {
	f := &rdb.Filter{Expansion: 2}
	for _, bitmap := range bitmaps {
		size := uint64(len(bitmap))
		f.Layers = append(f.Layers,
			rdb.Layer{Bytes: size, Bits: 8 * size, Capacity: size, ErrorRate: 0.1, BitsPerItem: 8, Probes: 3})
		f.Bitmaps = append(f.Bitmaps, rdb.BitmapOf(bitmap))
	}
	return f
}

func TestFilterStaysInItsFile(t *testing.T) {
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	sparse := make([]byte, 8<<20)
	for range 10_000 {
		sparse[random.IntN(len(sparse))] = byte(random.Uint32())
	}
	want := append([]byte("12345678"), sparse...)
	for _, compress := range []bool{false, true} {
		var file bytes.Buffer
		w := rdb.NewWriter(&file)
		w.Compress = compress
		w.Key(0, []byte("k"), 0).Filter(filterOf(want[:8], sparse))
		if err := w.Close(); err != nil || compress != (file.Len() < 1<<20) {
			t.Fatalf("compression %t: got %d bytes, %v", compress, file.Len(), err)
		}
		in := io.NewSectionReader(bytes.NewReader(file.Bytes()), 0, int64(file.Len()))
		r, err := rdb.NewChunkReader(in, rdb.ChunkOptions{MaxBytes: 100})
		if err != nil {
			t.Fatal(err)
		}
		record, err := r.Next()
		if err != nil || record.Skipped != "" {
			t.Fatalf("got %+v, %v", record, err)
		}
		same := 0
		require.AllocBelow(t, 1<<20, func() {
			err = record.Value.Filter.EachBlock(func(offset uint64, block []byte) bool {
				if bytes.HasPrefix(want[offset:], block) {
					same += len(block)
				}
				return true
			})
		})
		if err != nil || same != len(want) {
			t.Errorf("compression %t: got %d of %d bytes, %v", compress, same, len(want), err)
		}
	}
}

func TestUnusualFilters(t *testing.T) {
	payload := new(rdb.Encoder).Filter(filterOf([]byte("12345678"))).Payload()
	body := string(payload[:len(payload)-10])
	for _, tt := range []struct{ name, old, new, refusal string }{
		{"a bitmap that Redis stores as a number", "\x0812345678", "\xc2\x4e\x61\xbc\x00", ""},
		{"32-bit hashes", "\x02\x01\x02\x05", "\x02\x01\x02\x01", "with the options 1"},
		{"a power of two", "\x02\x00\x05\x08", "\x02\x06\x05\x08", "power of two"},
		{"an older encoding", "\xf8\x04", "\xf8\x03", "encoding version 3"},
		{"a short bitmap", "\x0812345678", "\x071234567", "Bad data format"},
		{"a short compressed bitmap", "\x0812345678", "\xc3\x02\x08\x001", "Bad data format"},
	} {
		_, err := rdb.Parse(rdb.Seal([]byte(strings.Replace(body, tt.old, tt.new, 1)), 12), 100)
		refused := err != nil && strings.Contains(err.Message, tt.refusal)
		if !strings.Contains(body, tt.old) || refused != (tt.refusal != "") {
			t.Errorf("%s: got %v, want %q", tt.name, err, tt.refusal)
		}
	}
}
