package indexer_test

import (
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search/indexer"
)

// countingEngine counts the bytes of the values that are read through its snapshots.
type countingEngine struct {
	engine.Engine
	bytes *int
}

func (e countingEngine) NewSnapshot() engine.Snapshot {
	return countingSnapshot{e.Engine.NewSnapshot(), e.bytes}
}

type countingSnapshot struct {
	engine.Snapshot
	bytes *int
}

func (s countingSnapshot) Get(key []byte) ([]byte, error) {
	value, err := s.Snapshot.Get(key)
	*s.bytes += len(value)
	return value, err
}

func (s countingSnapshot) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return s.Snapshot.Scan(span, func(key, value []byte) bool {
		*s.bytes += len(value)
		return visit(key, value)
	})
}

func TestOnlyIndexedValuesAreRead(t *testing.T) {
	const elements = 2000
	text := strings.Repeat("x", 500)
	fillHash := func(n *node) {
		for i := range elements {
			n.do(0, "HSET a:1 n 1 on 1 f%d %s", i, text)
		}
		n.do(0, "HEXPIRE a:1 1000 FIELDS 1 f0")
	}
	fillJSON := func(n *node) {
		n.do(0, `JSON.SET a:1 $ {"n":1,"on":1,"log":[%s0]}`, strings.Repeat(`"`+text+`",`, elements))
	}
	const jsonSchema = "SCHEMA $.n AS n NUMERIC $.on AS on NUMERIC"
	for definition, test := range map[string]struct {
		fill          func(*node)
		change, leave string
	}{
		"SCHEMA n NUMERIC":                    {fillHash, "HSET a:1 n 2", "DEL a:1"},
		"FILTER @on==1 SCHEMA n NUMERIC":      {fillHash, "HSET a:1 n 2", "HSET a:1 on 0"},
		"ON JSON " + jsonSchema:               {fillJSON, "JSON.SET a:1 $.n 2", "DEL a:1"},
		"ON JSON FILTER @on==1 " + jsonSchema: {fillJSON, "JSON.SET a:1 $.n 2", "JSON.SET a:1 $.on 0"},
	} {
		n := newNode(t, 1, little)
		ix := n.create(0, definition)
		test.fill(n)
		n.settle()
		n.readBytes = 0
		n.do(0, "%s", test.change)
		n.must(n.Read(1, ix, always, nil, func(*indexer.View, func() bool) error { return nil }))
		read := n.readBytes
		if found, err := n.search(ix); err != nil || found["a:1"] != "2" || read > elements*len(text)/10 {
			t.Errorf("%s: read %d bytes, and found %v, %v", definition, read, found, err)
		}
		n.do(0, "%s", test.leave)
		n.wantCount(ix, 0)
	}
}

func TestLargeHashExpiresFieldByField(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, "SCHEMA n NUMERIC")
	for i := range 200 {
		n.do(0, "HSETEX a:1 EX %d FIELDS 1 f%d x", 200+i%2*100, i)
	}
	n.do(0, "HSETEX a:1 EX 100 FIELDS 1 n 7")
	for _, want := range []string{"7", "", "", "gone"} {
		found, err := n.search(ix)
		got, exists := found["a:1"]
		if !exists {
			got = "gone"
		}
		if err != nil || got != want {
			t.Fatalf("after %v: got %q, %v, want %q", n.now, got, err, want)
		}
		n.now += 101 * time.Second
		n.advanceTime(n.shards[1])
	}
}

func TestChangedIndexesOfLevel12AreRebuilt(t *testing.T) {
	n := newNode(t, 1, little)
	same, changed := n.create(0, "FILTER @n!=0&&@n<9 SCHEMA n NUMERIC"), n.create(0, "FILTER @x==1||@n>0 SCHEMA n NUMERIC")
	n.do(0, "HSET a:1 n 1")
	n.settle()
	n.flush()
	n.Flush()
	if version := n.disk.manifest[0]; version != 1 {
		t.Errorf("got version %d, which level 12 cannot read after a rollback", version)
	}
	for _, level12 := range []bool{false, true} {
		if level12 { // its manifests have no revision
			body := n.disk.manifest[:len(n.disk.manifest)-crc32.Size-1]
			n.disk.manifest = binary.BigEndian.AppendUint32(body, crc32.Checksum(body, layout.Castagnoli))
		}
		n.crash()
		for _, status := range n.Status() {
			if want := level12 && status.Index == changed.ID; status.Building != want {
				t.Errorf("written by level 12: %t; got %+v", level12, status)
			}
		}
	}
	n.Define(n.indexes)
	n.wantCount(same, 1)
	n.settle()
	n.wantCount(changed, 1)
}
