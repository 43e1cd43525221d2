package commandlog_test

import (
	"compress/gzip"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"hash/crc64"
	"os"
	"reflect"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
)

// history is what one replica applied, from an empty engine on, and what that left. The code of a release that logged commands
// wrote testdata/histories.gz (gob, []history) from seeded random commands: it is never written anew.
type history struct {
	Name   string
	First  katakv.Index
	Before commandlog.Shard
	Steps  []step
}

// step is an entry. After is nil where the state was not recorded.
type step struct {
	Entry  []byte
	Orders commandlog.SystemOperations
	After  *commandlog.Shard
	Sum    uint64 // see checksum
}

func readHistories(t testing.TB) (all []history) {
	t.Helper()
	f, err := os.Open("testdata/histories.gz")
	if err != nil {
		t.Fatal(err)
	}
	z, err := gzip.NewReader(f)
	if err == nil {
		err = gob.NewDecoder(z).Decode(&all)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	return all
}

// checksum covers every key and value, each behind its length, but for replicas' own records under 'm'.
func checksum(t testing.TB, r engine.Reader) (sum uint64) {
	t.Helper()
	table := crc64.MakeTable(crc64.ECMA)
	for _, span := range []engine.Span{{Start: []byte{0}, End: []byte{'m'}}, {Start: []byte{'n'}, End: []byte{0xff}}} {
		err := r.Scan(span, func(key, value []byte) bool {
			for _, field := range [][]byte{key, value} {
				sum = crc64.Update(sum, table, binary.AppendUvarint(nil, uint64(len(field))))
				sum = crc64.Update(sum, table, field)
			}
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return sum
}

// Entries leave what they left when the release applied them.
func TestHistories(t *testing.T) {
	for _, h := range readHistories(t) {
		t.Run(h.Name, func(t *testing.T) {
			e, shard := engine.NewMemory(), h.Before
			b := e.NewBatch()
			for i, s := range h.Steps {
				if !commandlog.HoldsCommands(s.Entry) || commandlog.IsSplit(s.Entry) != (s.Orders.Split != nil) {
					t.Fatalf("entry %d: Wrote %v, IsSplit %v", i, commandlog.HoldsCommands(s.Entry), commandlog.IsSplit(s.Entry))
				}
				orders, err := commandlog.Apply(e, b, &shard, h.First+katakv.Index(i), s.Entry)
				if err = errors.Join(err, e.Commit(b)); err != nil {
					t.Fatalf("entry %d: %v", i, err)
				}
				if !reflect.DeepEqual(orders, s.Orders) {
					t.Fatalf("entry %d: got orders %+v, want %+v", i, orders, s.Orders)
				}
				if orders.Split != nil {
					shard = *s.After // the caller's work
				}
				if s.After == nil {
					continue
				}
				if !reflect.DeepEqual(shard, *s.After) {
					t.Fatalf("entry %d: got %+v, want %+v", i, shard, *s.After)
				}
				if checksum(t, e) != s.Sum {
					t.Fatalf("entry %d: the engine holds something else", i)
				}
			}
		})
	}
}
