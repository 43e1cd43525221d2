package rdb_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

// drawText returns literals and repetitions, with lengths and distances on both sides of the limits of LZF.
func drawText(random *rand.Rand) (text []byte) {
	for range random.IntN(8) {
		length := 1 + random.IntN(1<<random.IntN(15))
		distance := 1 + random.IntN(1<<random.IntN(15))
		repeats := random.IntN(2) == 0 && distance <= len(text)
		for range length {
			if repeats {
				text = append(text, text[len(text)-distance])
			} else {
				text = append(text, byte(random.Uint32()))
			}
		}
	}
	return text
}

func TestCompressedStringsAreReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	var file, plain bytes.Buffer
	w, uncompressed := rdb.NewWriter(&file), rdb.NewWriter(&plain)
	w.Compress = true
	texts := [][]byte{bytes.Repeat([]byte("x"), 9<<20)}
	for range 1000 {
		texts = append(texts, drawText(random))
	}
	for i, text := range texts {
		w.Key(0, texts[1+i/2], 0).String(text)
		uncompressed.Key(0, texts[1+i/2], 0).String(text)
		if w.Size() > uncompressed.Size() {
			t.Fatalf("text %d has grown", i)
		}
	}
	err := w.Close()
	if err != nil || w.Size() >= uncompressed.Size() {
		t.Fatalf("got %v, and %d of %d bytes", err, w.Size(), uncompressed.Size())
	}
	r, err := rdb.NewReader(&file, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	for i, text := range texts {
		record, err := r.Next()
		if err != nil || !bytes.Equal(record.Key, texts[1+i/2]) || !bytes.Equal(record.Value.Text, text) {
			t.Fatalf("text %d is not read back: %v", i, err)
		}
	}
}
