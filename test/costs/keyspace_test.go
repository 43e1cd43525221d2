package costs_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/testbed/require"
)

// wantDBSize checks the number of keys, and that counting them has visited at most so many records.
func (s *shard) wantDBSize(keys int, records int64) {
	s.t.Helper()
	var got int64
	spent := s.measure(func() { got = s.try(words("dbsize")).Int })
	if got != int64(keys) || spent.records > records {
		s.t.Errorf("got %d keys for %d records, want %d for at most %d", got, spent.records, keys, records)
	}
}

// DBSIZE reads a cell of about 128 keys for each write since the last count, whenever the node has restarted.
func TestCountsFollowTheWrites(t *testing.T) {
	const recordsPerWrite = 300
	s, rng, size := newShard(t), rand.New(rand.NewPCG(require.Seed(t), 0)), largeSize
	exists := make(map[int]bool)
	for i := range size {
		exists[i] = true
	}
	s.each(keys.add[0], newDataSet(size).all)
	s.wantDBSize(size, int64(size)+1)
	for range 100 {
		writes := rng.IntN(30)
		for range writes {
			if i := rng.IntN(2 * size); rng.IntN(2) == 0 {
				exists[i] = true
				s.write("set key:%s 1", number(i))
			} else {
				delete(exists, i)
				s.write("del key:%s", number(i))
			}
			if rng.IntN(20) == 0 {
				s.restart()
			}
		}
		// Counts that were too small to be saved are repeated after a restart.
		s.wantDBSize(len(exists), int64(writes+2)*recordsPerWrite)
	}
	s.commit(keyspace.FlushRange(slot.All, false))
	s.restart()
	s.wantDBSize(0, 2*int64(size))
}

func (s *shard) estimate(database uint8) (keycounts.Result, cost) {
	s.t.Helper()
	d, slots := s.database, slot.All
	if database != 0 {
		d.Number, slots = database, slot.Range{First: slot.In(database, nil), Last: slot.In(database, nil)}
	}
	var result keycounts.Result
	spent := s.measure(func() {
		var err error
		result, _, err = keyspace.DecodeKeyCounts(&d.Forward(keyspace.EstimateRange(slots))[0].Reply)
		check(s.t, err)
	})
	return result, spent
}

// INFO reads few records. Its count is exact if it can be, and close if nothing was ever counted.
func TestEstimatesAreBrief(t *testing.T) {
	s, all := newShard(t), newDataSet(largeSize).all
	want := func(database uint8, low, high int64, estimated bool) {
		t.Helper()
		got, spent := s.estimate(database)
		if got.Keys < low || got.Keys > high || got.Estimated != estimated || spent.records > 2100 {
			t.Errorf("got %+v for %+v, want %d to %d keys, estimated: %v", got, spent, low, high, estimated)
		}
	}
	want(0, 0, 0, false)
	s.write("set one 1")
	want(0, 1, 1, false)
	s.write("del one")
	want(0, 0, 0, false)
	s.each(keys.add[0], all)
	want(0, largeSize*8/10, largeSize*12/10, true)
	s.wantDBSize(largeSize, 2*largeSize)
	s.write("set one 1")
	want(0, largeSize+1, largeSize+1, false)
	s.each(keys.add[1], all[:1000])
	s.each(fill{"", "set other:# 1"}, all[:1000])
	want(0, largeSize+1, largeSize+1, true)
	for _, i := range all {
		op := s.parse("set key:" + number(i) + " 1")
		op.DB = 3
		s.commit(op)
	}
	want(3, largeSize*8/10, largeSize*12/10, true)
}

// scanAll returns how often a scan has returned each key, and its most expensive page. between runs after each page.
func (s *shard) scanAll(options string, between func(page []string)) (seen map[string]int, most cost) {
	seen = make(map[string]int)
	for cursor := "0"; ; {
		var page []string
		spent := s.measure(func() {
			reply := s.try(words("scan " + cursor + " " + options))
			cursor = string(reply.Elems[0].Bytes)
			for _, key := range reply.Elems[1].Elems {
				page = append(page, string(key.Bytes))
				seen[string(key.Bytes)]++
			}
		})
		most.records = max(most.records, spent.records)
		if cursor == "0" {
			return seen, most
		}
		between(page)
	}
}

func TestScanOfALargeSlot(t *testing.T) {
	s, d := newShard(t), newDataSet(largeSize)
	s.each(keys.add[0], d.kept)
	s.each(keys.add[1], d.all)
	for _, tt := range []struct {
		name, options string
		between       func([]string)
		keys          int
		records       int64
	}{
		{"on one node", "count 100", func([]string) {}, largeSize + survivors, 5000},
		{"with a prefix", "match {tag}101*", func([]string) {}, 10_000, 5000},
		{"with few matches", "match *77", func([]string) {}, 300, 7000},
		{"on another node each time", "count 100", func([]string) { s.forgetCursors() }, largeSize + survivors, 2 * largeSize},
	} {
		seen, most := s.scanAll(tt.options, tt.between)
		if len(seen) != tt.keys || most.records > tt.records {
			t.Errorf("%s: got %d keys, and %+v for one page; want %d keys", tt.name, len(seen), most, tt.keys)
		}
		for key, times := range seen {
			if times != 1 {
				t.Fatalf("%s: got %s %d times", tt.name, key, times)
			}
		}
	}
}

// No key is missed if neither the node nor the shard has the key of the cursor, or a script gets the cursor.
func TestScanWhoseCursorIsLost(t *testing.T) {
	s, d := newShard(t), newDataSet(smallSize)
	s.each(keys.add[1], d.all)
	lost := false
	seen, _ := s.scanAll("count 100", func(page []string) {
		if !lost && len(page) > 0 {
			lost = true
			s.write("del {tag}%s", number(len(page)))
			s.forgetCursors()
		}
	})
	if len(seen) != smallSize-1 || seen["{tag}"+number(0)] != 2 {
		t.Errorf("got %d keys, and the first one %d times", len(seen), seen["{tag}"+number(0)])
	}
	cursor := string(s.try(words("scan 0 match {tag}*")).Elems[0].Bytes)
	reply := s.try(words("eval return(redis.call('scan',ARGV[1],'match','{tag}*','count',5000)) 1 {tag} " + cursor))
	if got := len(reply.Elems[1].Elems); got != smallSize-1 {
		t.Errorf("a script got %d keys", got)
	}
}

func TestRandomKeyFindsALargeSlot(t *testing.T) {
	s, d := newShard(t), newDataSet(largeSize)
	s.each(keys.add[0], d.all[:largeSize/10])
	s.each(keys.add[1], d.all)
	if key := s.try(words("randomkey")).Bytes; len(key) == 0 || !s.countWanted {
		t.Fatalf("without a count: got %q, and a count was started: %v", key, s.countWanted)
	}
	s.try(words("dbsize"))
	const draws = 2000
	tagged, distinct := 0, make(map[string]bool)
	for range draws {
		key := string(s.try(words("randomkey")).Bytes)
		distinct[key] = true
		if strings.HasPrefix(key, "{tag}") {
			tagged++
		}
	}
	if tagged < draws*85/100 || tagged > draws*96/100 || len(distinct) < draws*9/10 {
		t.Errorf("%d of %d keys have the tag, want 91 %%; %d are distinct", tagged, draws, len(distinct))
	}
}

// Until a large slot is counted, RANDOMKEY draws from its first keys.
func TestRandomKeyVariesWithoutACount(t *testing.T) {
	s := newShard(t)
	s.each(keys.add[1], newDataSet(largeSize).all)
	const draws = 50
	distinct := make(map[string]bool)
	for range draws {
		distinct[string(s.try(words("randomkey")).Bytes)] = true
	}
	if len(distinct) < draws*3/4 {
		t.Errorf("%d of %d keys are distinct", len(distinct), draws)
	}
}
