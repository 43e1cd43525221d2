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
		if !x.Written([]byte("hot")) {
			t.Fatal("one hot key has filled the journal")
		}
	}
	for i := 0; x.Written(fmt.Append(nil, i)); i++ {
		if i > minJournalBytes {
			t.Fatal("the journal grows without bound")
		}
	}
}
