package kv_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// scanOf returns the scan for a usual first page of a range.
func scanOf(database uint8, r keyrange.Range, order keyrange.Order) *internode.Scan {
	return &internode.Scan{
		Slots: r.Slots(database), Bounds: r.Bounds(), Order: order,
		Count: internode.PageRecords, Bytes: internode.PageBytes, ValuesBelow: katakv.MaxValueBytes,
	}
}

// scanFrom returns a scan as the previous release sends it.
func scanFrom(s katakv.Slot, prefix, start string) command.Operation {
	return internode.PreviousScan(0, s, []byte(prefix), []byte(start))
}

func prefixed(prefix string) keyrange.Range { return keyrange.Range{Prefix: []byte(prefix)} }

// readPage reads one page, and checks that it is within its limits.
func readPage(t *testing.T, m *kv.ShardState, r engine.Reader, database uint8, scan *internode.Scan) (internode.Page, []keyrange.Record) {
	t.Helper()
	reply := read(m, r, scan.Operation(database))
	page, err := internode.DecodePage(&reply)
	if err != nil {
		t.Fatalf("%v: %s", err, text(reply))
	}
	records, err := page.Records()
	size := 0
	for i := range records {
		size += len(records[i].Key) + len(records[i].Value)
	}
	if err != nil || len(records) > scan.Count || len(records) > 1 && size > scan.Bytes {
		t.Fatalf("page of %d records and %d bytes: %v", len(records), size, err)
	}
	return page, records
}

// scanAll reads pages to the end of m's slots. A scan that stands still ends the test by its timeout.
func scanAll(t *testing.T, m *kv.ShardState, r engine.Reader, database uint8, scan internode.Scan) (all []keyrange.Record, pages int) {
	t.Helper()
	scan.Slots.First = max(scan.Slots.First, m.Meta().Slots.First)
	for {
		page, records := readPage(t, m, r, database, &scan)
		all, pages = append(all, records...), pages+1
		switch {
		case scan.Order == keyrange.Stored && page.Next <= int(min(scan.Slots.Last, m.Meta().Slots.Last)):
			scan.Slots.First, scan.Start = katakv.Slot(page.Next), page.Start
		case scan.Order != keyrange.Stored && page.More:
			scan.Bounds = scan.After(records[len(records)-1].Key, scan.Order)
		default:
			return all, pages
		}
	}
}

func keysOfRecords(records []keyrange.Record) (keys []string) {
	for i := range records {
		keys = append(keys, string(records[i].Key))
	}
	return keys
}

// TestScanModel fills a shard with keys of few prefixes, and compares random ranges with a sorted list.
func TestScanModel(t *testing.T) {
	pebbled := openPebble(t, vfs.NewCrashableMem())
	defer pebbled.Close()
	for name, e := range map[string]engine.Engine{"memory": engine.NewMemory(), "pebble": pebbled} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 9))
			m := makeReplica(t, e, 1, &slot.Range{First: 3000, Last: 12000})
			other := makeReplica(t, e, 2, &slot.Range{First: 12001, Last: 16383})
			w := kv.NewWriter(e)
			prefixes := []string{"", "a", "user:", "user:1", "{tag}", "{tag}user:", "{b}", "\xff\xff", "\x00"}
			draw := func() string { return prefixes[rng.IntN(len(prefixes))] + fmt.Sprint(rng.IntN(2000)) }
			written := map[uint8]map[string]bool{0: {}, 5: {}}
			for i := range 6000 {
				key, database := draw(), []uint8{0, 0, 0, 5}[i%4]
				switch at := slot.In(database, []byte(key)); {
				case other.Meta().Slots.Contains(at):
					apply(t, w, other, set(key, "of another shard"))
				case !m.Meta().Slots.Contains(at):
				case written[database][key]:
					apply(t, w, m, in(database, do("del", key)))
					delete(written[database], key)
				default:
					apply(t, w, m, in(database, set(key, "value of "+key)))
					written[database][key] = true
				}
				if i == 4000 { // the rest stays in the memtables
					if err := e.Flush(); err != nil {
						t.Fatal(err)
					}
				}
			}
			for range 120 {
				r := prefixed(prefixes[rng.IntN(len(prefixes))])
				if rng.IntN(2) == 0 {
					r.From = append(bytes.Clone(r.Prefix), byte('0'+rng.IntN(4)))
				}
				if rng.IntN(2) == 0 {
					r.To = append(bytes.Clone(r.Prefix), byte('5'+rng.IntN(5)))
				}
				database, order := []uint8{0, 0, 5}[rng.IntN(3)], keyrange.Order(rng.IntN(3))
				scan := scanOf(database, r, order)
				scan.Count, scan.Bytes = 20+rng.IntN(400), 500+rng.IntN(20000)
				records, _ := scanAll(t, m, e, database, *scan)
				got, want := keysOfRecords(records), slices.Sorted(maps.Keys(written[database]))
				want = slices.DeleteFunc(want, func(key string) bool { return !r.Bounds().Contains([]byte(key)) })
				switch {
				case order == keyrange.Descending:
					slices.Reverse(want)
				case order == keyrange.Stored && database == 0:
					slices.SortStableFunc(want, func(a, b string) int { return cmp.Compare(slot.Of([]byte(a)), slot.Of([]byte(b))) })
				case order == keyrange.Stored:
					slices.Sort(got)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("%q of database %d in order %d: got %d keys, want %d", r, database, order, len(got), len(want))
				}
				for _, record := range records {
					if string(record.Value) != "value of "+string(record.Key) {
						t.Fatalf("%q has the value %q", record.Key, record.Value)
					}
				}
			}
		})
	}
}

func TestPageCostsWhatItReturns(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	var batch []command.Operation
	for i := range 4000 {
		batch = append(batch, set(fmt.Sprintf("{%d}%04d", i%4, i), "v"))
	}
	apply(t, w, m, batch...)
	middle := keyrange.Range{From: []byte("{1}1000"), To: []byte("{1}3000")}
	for _, order := range []keyrange.Order{keyrange.Ascending, keyrange.Descending} {
		for _, tt := range []struct {
			r    keyrange.Range
			most int
		}{{prefixed("{1}"), 11}, {middle, 11}, {prefixed(""), 4 * 50}} {
			counter, scan := &visitCounter{Reader: e}, scanOf(0, tt.r, order)
			scan.Count = 10
			page, records := readPage(t, m, counter, 0, scan)
			if len(records) != 10 || !page.More || counter.visits > tt.most {
				t.Errorf("%q in order %d: %d records took %d visits, want at most %d", tt.r, order, len(records), counter.visits, tt.most)
			}
		}
	}
}

// TestPagesAreBounded lists values that are larger than a page.
func TestPagesAreBounded(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	large := strings.Repeat("x", 300<<10)
	for i := range 3 {
		apply(t, w, m, set(fmt.Sprintf("{t}%d", i), large))
		apply(t, w, m, set(fmt.Sprintf("{t}%d+", i), "small"))
	}
	records, pages := scanAll(t, m, e, 0, *scanOf(0, prefixed("{t}"), keyrange.Stored))
	if len(records) != 6 || pages != 6 {
		t.Errorf("got %d records on %d pages", len(records), pages)
	}
	if !bytes.Equal(records[4].Value, []byte(large)) {
		t.Error("a large value is not what was written")
	}
	var batch []command.Operation
	for i := range 3000 {
		batch = append(batch, set(fmt.Sprintf("{t}tiny%d", i), ""))
	}
	apply(t, w, m, batch...)
	if records, pages := scanAll(t, m, e, 0, *scanOf(0, prefixed("{t}tiny"), keyrange.Ascending)); len(records) != 3000 || pages != 3 {
		t.Errorf("got %d records on %d pages", len(records), pages)
	}
}

func TestLargeDatabaseIsNotSorted(t *testing.T) {
	kv.SetMaxSortedKeys(t, 2)
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	apply(t, w, m, in(3, set("a", "")), in(3, set("b", "")), in(3, set("c", "")))
	got := read(m, e, scanOf(3, prefixed("a"), keyrange.Ascending).Operation(3))
	if got.Err == nil || got.Err.Code != katakv.CodeTooLarge || !strings.Contains(got.Err.Message, "order=stored") {
		t.Errorf("got %s", text(got))
	}
	if records, _ := scanAll(t, m, e, 3, *scanOf(3, prefixed(""), keyrange.Stored)); len(records) != 3 {
		t.Errorf("got %d records in stored order, want 3", len(records))
	}
}

func TestScanBesideWritesIsRefused(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	scan := scanOf(0, prefixed(""), keyrange.Stored).Operation(0)
	if r := apply(t, w, m, set("k", "v"), scan)[1]; r.Kind != command.ReplyError || r.Err.Code != katakv.CodeUnsupported {
		t.Errorf("got %s", text(r))
	}
}

func TestRangeDeletionSeesUnappliedWrites(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	apply(t, w, m, set("{t}a", ""), set("{t}b1", ""), set("{t}b2", ""), set("{t}c", ""))
	replies := apply(t, w, m, do("del", "{t}b1"), do("hset", "{t}b3", "f", "v"), kata.DeleteRange(prefixed("{t}b"), false), set("{t}b4", ""))
	records, _ := scanAll(t, m, e, 0, *scanOf(0, prefixed("{t}"), keyrange.Ascending))
	if got := keysOfRecords(records); replies[2].Int != 2 || !slices.Equal(got, []string{"{t}a", "{t}b4", "{t}c"}) {
		t.Errorf("got %s, and the keys %q", text(replies[2]), got)
	}
}

func TestLargeRangeIsNotDeleted(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	var pairs [][]byte
	for i := range kata.MaxDeletedKeys + 1 {
		pairs = append(pairs, fmt.Appendf(nil, "{t}%d", i), nil)
	}
	apply(t, w, m, command.New("mset", pairs...))
	got := apply(t, w, m, kata.DeleteRange(prefixed("{t}"), false))[0]
	if got.Err == nil || got.Err.Code != katakv.CodeTooLarge {
		t.Errorf("got %s", text(got))
	}
	allButFirst := keyrange.Range{Prefix: []byte("{t}"), From: []byte("{t}1")}
	if got := apply(t, w, m, kata.DeleteRange(allButFirst, false))[0]; got.Int != kata.MaxDeletedKeys {
		t.Errorf("got %s, want that all keys but one are deleted", text(got))
	}
}

// BenchmarkPage reads 100 records of a shard with a million keys in all slots, and with 1,000 under a hash tag.
func BenchmarkPage(b *testing.B) {
	e := openPebble(b, vfs.NewCrashableMem())
	defer e.Close()
	m, w := makeReplica(b, e, 1, every()), kv.NewWriter(e)
	for round := range 1000 {
		pairs := [][]byte{fmt.Appendf(nil, "{t}%d", round), make([]byte, 100)}
		for i := range 1000 {
			pairs = append(pairs, fmt.Appendf(nil, "a%d", 1000*round+i), []byte("v"))
		}
		apply(b, w, m, command.New("mset", pairs...))
	}
	if err := e.Flush(); err != nil {
		b.Fatal(err)
	}
	for _, prefix := range []string{"{t}", "a", "a5", "absent"} {
		for order, name := range []string{"ascending", "descending", "stored"} {
			scan := scanOf(0, prefixed(prefix), keyrange.Order(order))
			scan.Count = 100
			b.Run(prefix+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					read(m, e, scan.Operation(0))
				}
			})
		}
	}
}
