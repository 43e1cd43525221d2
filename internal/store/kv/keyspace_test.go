package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// scanPage reads the next page of a scan as a server does: briefly, if that leads anywhere.
func scanPage(t *testing.T, m *kv.ShardState, r engine.Reader, database uint8, o *keyspace.ScanOptions) keyspace.KeyPage {
	t.Helper()
	for _, brief := range []bool{true, false} {
		reply := read(m, r, in(database, o.ScanRange(katakv.SlotCount-1, brief)))
		page, err := keyspace.DecodeKeyPage(&reply)
		if err != nil {
			t.Fatalf("%v: %s", err, text(reply))
		}
		if page.Next > o.Cursor {
			return page
		}
	}
	t.Fatalf("the scan stands still at %d", o.Cursor)
	return keyspace.KeyPage{}
}

// TestScanFindsWhatStays scans while other keys come and go: in slots with few keys, in one with many, and in a database of one slot.
func TestScanFindsWhatStays(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	const stay, come = 9000, 300
	key := func(kind string, i int) string { return []string{"{tag}", "", "{tag}"}[i%3] + kind + fmt.Sprint(i) }
	for _, database := range []uint8{0, 3} {
		batch := make([]command.Operation, stay)
		for i := range batch {
			batch[i] = in(database, set(key("stays", i), ""))
		}
		apply(t, w, m, batch...)
		for _, count := range []int{10, 1000} {
			found, returned, pages := map[string]bool{}, 0, 0
			o := keyspace.ScanOptions{Count: count}
			for ; o.Cursor < keyspace.ScanEnd; pages++ {
				page := scanPage(t, m, e, database, &o)
				if most := max(2*count, stay/8); int(page.Count) > most {
					t.Errorf("database %d, count %d: a page of %d keys", database, count, page.Count)
				}
				for key := range page.Keys.All() {
					found[string(key)] = true
					returned++
				}
				o.Cursor = page.Next
				if pages%8 == 0 {
					apply(t, w, m, in(database, set(key("comes", rng.IntN(come)), "")), in(database, do("del", key("comes", rng.IntN(come)))))
				}
			}
			for i := range stay {
				if !found[key("stays", i)] {
					t.Fatalf("database %d, count %d: %q is missing", database, count, key("stays", i))
				}
			}
			if returned > stay+come || pages > stay/count+50 {
				t.Errorf("database %d, count %d: %d keys on %d pages", database, count, returned, pages)
			}
		}
	}
}

// expiring returns the operation that makes a key expire.
func expiring(key, value string, at int64) command.Operation {
	return command.Operation{Args: [][]byte{[]byte("set"), []byte(key)}, Spec: &command.Spec{
		Name: "set", Flags: command.SpecWrite, FirstKey: 1, LastKey: 1, Step: 1,
		Exec: func(tx command.Tx, args [][]byte) command.Reply {
			tx.Set(args[1], []byte(value), at)
			return command.OKReply()
		},
	}}
}

// What has expired is in no answer on many keys, before it is deleted.
func TestExpiredKeysAreNotListed(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	applyAt(t, w, m, noon, expiring("{t}1", "x", noon+10), set("{t}2", "x"))
	data, _ := evaluate(t, kv.NewEvaluator(e, m), m.Meta().Applied+1, noon+10, set("{t}3", "x"))
	at := slot.Of([]byte("t"))
	only := slot.Range{First: at, Last: at}
	list, count, scan := keyspace.ListRange(only, []byte("*"), 100, 100), keyspace.CountRange(only), (&keyspace.ScanOptions{Count: 9}).ScanRange(16383, true)
	for _, tt := range []struct {
		op   command.Operation
		want string
	}{
		{list, `2 "\x04{t}1\x04{t}2"`}, {count, "2 "}, {scan, "2 "}, {scanFrom(at, "", ""), `"{t}1"`},
	} {
		if got := text(read(m, e, tt.op)); !strings.Contains(got, tt.want) {
			t.Errorf("%s before: got %s, want %s", tt.op.Spec.Name, got, tt.want)
		}
	}
	applyEntry(t, w, m, data)
	applyAt(t, w, m, noon+20, expiring("{t}1", "x", noon+30))
	// Nobody deletes it in what follows: the clock alone moves on.
	m.Meta().Time = noon + 30
	for _, tt := range []struct {
		op   command.Operation
		want string
	}{
		{list, `2 "\x04{t}2\x04{t}3"`}, {count, "2 "}, {scan, "2 "}, {scanFrom(at, "", ""), `"" "{t}2"`},
	} {
		if got := text(read(m, e, tt.op)); !strings.Contains(got, tt.want) {
			t.Errorf("%s after: got %s, want %s", tt.op.Spec.Name, got, tt.want)
		}
	}
}

// A deletion of everything leaves what is remembered of requests, and nothing else.
func TestFlushLeavesRequestsAlone(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	long := strings.Repeat("x", 100_000)
	for _, database := range []uint8{0, 3, slot.Single} {
		applyAt(t, w, m, noon, idempotent("id", time.Hour, in(database, set("a", long))), in(database, expiring("b", long, noon+1000)))
	}
	left := func() (prefixes string) {
		for prefix := byte('A'); prefix <= 'z'; prefix++ {
			if err := e.Scan(engine.Span{Start: []byte{prefix}, End: []byte{prefix + 1}}, func(_, _ []byte) bool {
				prefixes += string(prefix)
				return false
			}); err != nil {
				t.Fatal(err)
			}
		}
		return prefixes
	}
	if got := left(); got != "CDEKXcdekmx" {
		t.Fatalf("before: %s", got)
	}
	apply(t, w, m, keyspace.FlushRange(slot.All, false))
	if got := left(); got != "CDEKXdem" {
		t.Errorf("without database 0: %s", got)
	}
	apply(t, w, m, in(3, do("flushdb")))
	if got := text(read(m, e, in(slot.Single, do("dbsize")))); got != "2" {
		t.Errorf("the other database has %s keys", got)
	}
	apply(t, w, m, keyspace.FlushRange(slot.All, true))
	if got := left(); got != "DEdem" {
		t.Errorf("in the end: %s", got)
	}
}
