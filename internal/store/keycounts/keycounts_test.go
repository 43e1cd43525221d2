package keycounts

import (
	"fmt"
	"sort"
	"strings"
	"testing"
)

// numbered is a Scan of n keys with a common prefix.
func numbered(prefix string, n int) Scan {
	name := func(i int) []byte { return append([]byte(prefix), byte(i>>16), byte(i>>8), byte(i)) }
	return func(start, end string, visit func(*Record) bool) bool {
		var r Record
		for i := sort.Search(n, func(i int) bool { return string(name(i)) >= start }); i < n; i++ {
			if r.Key = name(i); end != "" && string(r.Key) >= end {
				break
			}
			r.Name, r.Position = r.Key, float64(i)/float64(n)
			if !visit(&r) {
				break
			}
		}
		return true
	}
}

func TestLargeShardHasBoundedTable(t *testing.T) {
	const keys = maxCells*minCellKeys + 1000
	var x Index
	x.View().Count(0, numbered("k", keys))
	x.Written([]byte("k\x01\x02\x03"))
	got, _ := x.View().Count(0, numbered("k", keys))
	if cells := len(x.latest.Load().cells); got.Keys != keys || got.Read != 2*minCellKeys || cells > maxCells {
		t.Errorf("got %+v and %d cells", got, cells)
	}
}

func TestKeysThatDifferOnlyAfterTheBound(t *testing.T) {
	var x Index
	prefix := strings.Repeat("p", maxBoundBytes-2)
	x.View().Count(0, numbered(prefix, 1023))
	x.Written([]byte(prefix + "\x00\x03\xff"))
	if got, _ := x.View().Count(0, numbered(prefix, 1024)); got.Keys != 1024 || got.Read != 256 {
		t.Errorf("got %+v, want 1024 keys of which 256 were read", got)
	}
}

func TestJournalIsBounded(t *testing.T) {
	var x Index
	x.View().Count(0, numbered("k", 10))
	for range minJournalBytes {
		x.Written([]byte("hot"))
	}
	if x.overflowed {
		t.Fatal("one hot key has filled the journal")
	}
	overflow(t, &x)
	x.Written([]byte("cold"))
	if len(x.journal.keys) > 0 {
		t.Fatal("a full journal is continued")
	}
}

// inOneSlot is a Scan of n keys that share a hash tag, so that the first ones say nothing about the others.
func inOneSlot(n int) Scan {
	return func(start, end string, visit func(*Record) bool) bool {
		return numbered("k", n)(start, end, func(r *Record) bool {
			r.Position = 0
			return visit(r)
		})
	}
}

// overflow writes keys until the journal is full.
func overflow(t *testing.T, x *Index) {
	t.Helper()
	for i := 0; !x.overflowed; i++ {
		x.Written(fmt.Appendf(nil, "%0200d", i))
		if len(x.journal.keys) > minJournalBytes+maxCells*journalBytesPerCell+maxBoundBytes {
			t.Fatal("the journal grows without bound")
		}
	}
}

func TestEstimateAfterAFullJournal(t *testing.T) {
	for _, tt := range []struct {
		name          string
		before, after Scan
		low, high     int64
	}{
		{"a large count stands in", inOneSlot(50_000), inOneSlot(60_000), 50_000, 50_000},
		{"a small count does not", numbered("k", 10), numbered("k", 60_000), 59_000, 61_000},
		{"few keys are counted", inOneSlot(50_000), inOneSlot(7), 7, 7},
	} {
		var x Index
		x.View().Count(0, tt.before)
		overflow(t, &x)
		got, _ := x.View().Estimate(0, tt.after)
		if got.Keys < tt.low || got.Keys > tt.high {
			t.Errorf("%s: got %+v, want %d to %d keys", tt.name, got, tt.low, tt.high)
		}
	}
}

// A count that is running when the journal overflows serves as an estimate, but no exact count starts from it.
func TestCountThatIsOvertakenByWrites(t *testing.T) {
	var x Index
	running := x.View()
	overflow(t, &x)
	running.Count(0, inOneSlot(50_000))
	x.Written([]byte("k\x00\xc3\x50"))
	estimate, _ := x.View().Estimate(0, inOneSlot(60_000))
	count, _ := x.View().Count(0, inOneSlot(60_000))
	again, _ := x.View().Count(0, inOneSlot(60_000))
	if estimate.Keys != 50_000 || !estimate.Estimated || count.Read != 60_000 || again.Read != 0 {
		t.Errorf("got the estimate %+v, and the counts %+v and %+v", estimate, count, again)
	}
}
