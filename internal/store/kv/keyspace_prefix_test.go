package kv_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// TestPrefixListingsEqualFilteredOnes compares KEYS and SCAN with a filter over all keys. The keys lie in Pebble, in the
// memtable and in unapplied writes, and the shard has only some of the requested slots, as after a split.
func TestPrefixListingsEqualFilteredOnes(t *testing.T) {
	e, err := pebble.Open(t.TempDir(), pebble.Options{Fatal: func(err error) { panic(err) }})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	owned, long := slot.Range{Last: 999}, strings.Repeat("m", 300)
	m, w, rng := makeReplica(t, e, 1, &owned), kv.NewWriter(e), rand.New(rand.NewPCG(3, 4))
	tag := "{0}"
	for i := 0; !owned.Contains(slot.Of([]byte(tag))); i++ {
		tag = fmt.Sprintf("{%d}", i)
	}
	stems := []string{"", "a", "a*", `a\`, "ab", "b[", "\x00", "\xff\xff", tag, "a" + tag, "{}", long + "x", long + "y"}
	writes := func(n int) (ops []command.Operation) {
		for len(ops) < n {
			key := stems[rng.IntN(len(stems))] + fmt.Sprint(rng.IntN(30_000))
			if owned.Contains(slot.Of([]byte(key))) && (!strings.Contains(key, tag) || rng.IntN(5) == 0) {
				choices := []command.Operation{set(key, ""), set(key, ""), do("del", key), expiring(key, "", noon+1)}
				ops = append(ops, choices[rng.IntN(len(choices))])
			}
		}
		return ops
	}
	applyAt(t, w, m, noon, writes(12_000)...)
	if err := e.Flush(); err != nil {
		t.Fatal(err)
	}
	applyAt(t, w, m, noon, append(writes(8000), set(tag, ""))...)
	m.Meta().Time = noon + 1
	unapplied := append(writes(500), keyspace.FlushRange(slot.Range{First: 100, Last: 200}, false))
	unapplied = append(unapplied, writes(500)...)
	snapshot := e.NewSnapshot()
	defer func() { _ = snapshot.Close() }()

	for name, run := range map[string]func(command.Operation) command.Reply{
		"engine":   func(op command.Operation) command.Reply { return read(m, e, op) },
		"snapshot": func(op command.Operation) command.Reply { return read(m, snapshot, op) },
		"unapplied writes": func(op command.Operation) command.Reply {
			_, replies := evaluate(t, kv.NewEvaluator(e, m), m.Meta().Applied+1, noon+1, append(unapplied, op)...)
			return replies[len(unapplied)]
		},
	} {
		all, _ := keysOfPage(t, run(listAll("*")))
		for _, pattern := range []string{
			"a*", `a\**`, `a\\*`, `\a\b1?`, `a\`, "a[b*]2*", `b\[*7`, "1*", "\x00*", "\xff*", "\xff\xff\xff*", "none*",
			tag, tag + "*", "a" + tag + "1*", "{*", "{}*", long + "y*", "",
		} {
			want := slices.DeleteFunc(slices.Clone(all), func(key string) bool {
				return !syntax.Matches([]byte(pattern), []byte(key))
			})
			if got, next := keysOfPage(t, run(listAll(pattern))); !slices.Equal(got, want) || next != 1000 {
				t.Errorf("%s: KEYS %q: got %d keys up to slot %d, want %d", name, pattern, len(got), next, len(want))
			}
			if got := scanMatching(t, run, pattern, owned); !slices.Equal(got, want) {
				t.Errorf("%s: SCAN MATCH %q: got %d keys, want %d", name, pattern, len(got), len(want))
			}
		}
	}

	counter := &recordCounter{Reader: e}
	found, _ := keysOfPage(t, read(m, counter, listAll("none*")))
	if len(found) > 0 || counter.records > 2*owned.Len() {
		t.Errorf("an absent prefix: found %q, and read %d records in %d slots", found, counter.records, owned.Len())
	}
}

// recordCounter counts the records that ascending scans read.
type recordCounter struct {
	engine.Reader
	records int
}

func (c *recordCounter) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return c.Reader.Scan(span, func(key, value []byte) bool { c.records++; return visit(key, value) })
}

func listAll(pattern string) command.Operation {
	return keyspace.ListRange(slot.All, []byte(pattern), keyspace.MaxListedBytes, math.MaxInt)
}

// keysOfPage returns the keys of a page, sorted, and where the next page begins.
func keysOfPage(t *testing.T, reply command.Reply) (keys []string, next uint64) {
	t.Helper()
	page, err := keyspace.DecodeKeyPage(&reply)
	if err != nil {
		t.Fatalf("%v: %s", err, text(reply))
	}
	for key := range page.Keys.All() {
		keys = append(keys, string(key))
	}
	slices.Sort(keys)
	return keys, page.Next
}

// scanMatching returns the keys of all pages of a scan, sorted.
func scanMatching(t *testing.T, run func(command.Operation) command.Reply, pattern string, owned slot.Range) (all []string) {
	t.Helper()
	o := keyspace.ScanOptions{Count: 500, Pattern: []byte(pattern)}
	for keyspace.ScanSlot(o.Cursor) <= owned.Last {
		keys, next := keysOfPage(t, run(o.ScanRange(slot.All.Last, true)))
		if next == o.Cursor {
			keys, next = keysOfPage(t, run(o.ScanRange(slot.All.Last, false)))
		}
		if next <= o.Cursor {
			t.Fatalf("SCAN MATCH %q makes no progress at %d", pattern, o.Cursor)
		}
		all, o.Cursor = append(all, keys...), next
	}
	slices.Sort(all)
	return all
}
