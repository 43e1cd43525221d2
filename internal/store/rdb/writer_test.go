package rdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/katakv/katakv/internal/store/rdb"
)

func TestWriter(t *testing.T) {
	group := rdb.Group{Name: []byte("g"), Consumers: []rdb.Consumer{{Name: []byte("c"), SeenAt: 9, ActiveAt: 5}}}
	stream := &rdb.Stream{
		Entries: []rdb.Entry{{ID: rdb.ID{Ms: 1}, Fields: [][]byte{[]byte("f"), []byte("v")}}}, LastID: rdb.ID{Ms: 1},
		Added: 1, Groups: []rdb.Group{group},
	}
	list := rdb.NewList(2)
	list.Text([]byte("a"))
	list.Text([]byte("17"))
	keys := []struct {
		database int
		key      string
		payload  []byte
		expireAt int64
	}{
		{0, "text", rdb.NewString([]byte("value")).Payload(), 0},
		{0, "12345", list.Payload(), 1 << 41},
		{9, "stream", rdb.NewStream(stream).Payload(), 0},
	}
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	for _, k := range keys {
		if err := w.Add(k.database, []byte(k.key), k.payload, k.expireAt); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	r, err := rdb.NewReader(&file, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range keys {
		got, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		want, _ := rdb.Parse(k.payload, 1<<20)
		if want.Type == rdb.StreamType {
			want.Stream.Groups[0].Consumers[0].ActiveAt = 9 // Redis 7.0 has only one of the two times
		}
		if got.Database != k.database || string(got.Key) != k.key || got.ExpireAt != k.expireAt ||
			!reflect.DeepEqual(got.Value, want) {
			t.Errorf("got %+v, want %+v with %+v", got, k, want)
		}
	}
	if _, err := r.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
}

// TestWriterNamesTheOldestVersion changes the head after most of the file is written. The reader checks the checksum.
func TestWriterNamesTheOldestVersion(t *testing.T) {
	index := rdb.SearchIndex{Name: "idx", Args: []string{"SCHEMA", "17", "TEXT"}, Aliases: []string{"alias"}}
	for head, test := range map[string]struct {
		expireAt int64
		valkey   bool
	}{"REDIS0009": {0, true}, "REDIS0012": {1 << 41, false}, "VALKEY080": {1 << 41, true}} {
		file, err := os.Create(filepath.Join(t.TempDir(), "dump.rdb"))
		if err != nil {
			t.Fatal(err)
		}
		w, want := rdb.NewWriter(file), new(rdb.Encoder).Hash(1, test.expireAt)
		w.Valkey = test.valkey
		w.AddIndex(3, &index)
		w.Key(0, []byte("long"), 0).String(bytes.Repeat([]byte("text"), 100_001))
		w.Key(0, []byte("hash"), 0).Hash(1, test.expireAt).Field([]byte("f"), []byte("v"), test.expireAt)
		want.Field([]byte("f"), []byte("v"), test.expireAt)
		err = errors.Join(w.Close(), file.Close())
		data, readErr := os.ReadFile(file.Name())
		if err != nil || readErr != nil || !bytes.HasPrefix(data, []byte(head)) {
			t.Fatalf("%s: got %.9q, %v, %v", head, data, err, readErr)
		}
		var records []rdb.Record
		r, err := rdb.NewReader(bytes.NewReader(data), 1<<20)
		for err == nil {
			var record *rdb.Record
			if record, err = r.Next(); err == nil {
				records = append(records, *record)
			}
		}
		hash, _ := rdb.Parse(want.Payload(), 1<<20)
		if !errors.Is(err, io.EOF) || len(records) != 3 || !reflect.DeepEqual(records[2].Value, hash) ||
			records[0].Database != 3 || !reflect.DeepEqual(records[0].Indexes, []rdb.SearchIndex{index}) {
			t.Errorf("%s: got %.300v and %v", head, fmt.Sprint(records), err)
		}
	}
}
