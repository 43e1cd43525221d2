package rdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

// collectionsFile returns a file with a key of each kind of collection.
func collectionsFile(t *testing.T, n int) []byte {
	t.Helper()
	list, set, hash, sorted := rdb.NewList(n), rdb.NewSet(n), rdb.NewHash(n), rdb.NewSortedSet(n)
	expiring, stream := new(rdb.Encoder).Hash(n, 1000), &rdb.Stream{LastID: rdb.ID{Ms: uint64(n)}, Added: uint64(n)}
	for i := range n {
		text := []byte("element " + strconv.Itoa(i))
		expiring.Field(text, text, int64(1000+i))
		for _, e := range []*rdb.Encoder{list, set, hash, hash, sorted} {
			e.Text(text)
		}
		sorted.Score(float64(i))
		stream.Entries = append(stream.Entries, rdb.Entry{ID: rdb.ID{Ms: uint64(i + 1)}, Fields: [][]byte{text, text}})
	}
	stream.Groups = []rdb.Group{{Name: []byte("g"), LastID: stream.LastID, Read: int64(n)}}
	var data bytes.Buffer
	w, err := rdb.NewWriter(&data), error(nil)
	for i, e := range []*rdb.Encoder{list, set, hash, sorted, expiring, rdb.NewStream(stream)} {
		err = errors.Join(err, w.Add(i, []byte{byte('a' + i)}, e.Payload(), int64(i)))
	}
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return data.Bytes()
}

// joinChunks returns the records of a reader with the chunks of each value joined, and the most elements that one chunk
// had.
func joinChunks(r *rdb.Reader, err error) (records []rdb.Record, most int, _ error) {
	for err == nil {
		var chunk *rdb.Record
		if chunk, err = r.Next(); err != nil {
			break
		}
		if most = max(most, len(chunk.Value.Elements)); chunk.Value.Stream != nil {
			most = max(most, len(chunk.Value.Stream.Entries))
		}
		if long, s := chunk.LongStream, chunk.Value.Stream; long != nil {
			err = long.Each(func(e rdb.Entry) bool { s.Entries = append(s.Entries, e); return true })
			if chunk.LongStream = nil; err == nil && long.Len != uint64(len(s.Entries)) {
				err = fmt.Errorf("%d entries of %d", len(s.Entries), long.Len)
			}
		}
		if last := len(records) - 1; last >= 0 && records[last].More {
			chunk.Value.Elements = append(records[last].Value.Elements, chunk.Value.Elements...)
			chunk.Value.Times = append(records[last].Value.Times, chunk.Value.Times...)
			records = records[:last]
		}
		records = append(records, *chunk)
	}
	return records, most, err
}

func chunkReader(data []byte, chunkBytes int64) (*rdb.Reader, error) {
	in := io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	return rdb.NewChunkReader(in, rdb.ChunkOptions{MaxBytes: maxBytes, ChunkBytes: chunkBytes})
}

func TestChunksEqualWholeValues(t *testing.T) {
	data := collectionsFile(t, 3000)
	want, _, _ := joinChunks(rdb.NewReader(bytes.NewReader(data), maxBytes))
	for _, chunkBytes := range []int64{1, 100, 5000} {
		got, most, err := joinChunks(chunkReader(append(data[:len(data):len(data)], "*1\r\n"...), chunkBytes))
		if !errors.Is(err, io.EOF) || len(want) != 6 || !reflect.DeepEqual(got, want) || most > 1000 {
			t.Errorf("chunks of %d bytes: got %d records of up to %d elements, which differ: %v", chunkBytes, len(got), most, err)
		}
	}
}

func TestChunksOfDamagedFiles(t *testing.T) {
	intact, random := collectionsFile(t, 150), rand.New(rand.NewPCG(require.Seed(t), 0))
	for range 1000 {
		data, at := bytes.Clone(intact), random.IntN(len(intact))
		data[at] ^= byte(1 + random.IntN(255))
		if _, _, err := joinChunks(chunkReader(data, 100)); errors.Is(err, io.EOF) {
			t.Fatalf("a change of byte %d to %#x is not noticed", at, data[at])
		}
	}
}
