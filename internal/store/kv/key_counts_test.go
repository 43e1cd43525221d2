package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/kv"
)

// beginKeyCount prepares a count as a leader does. The function finishes it, and compares it with a walk over all keys.
func beginKeyCount(t *testing.T, e engine.Engine, m *kv.ShardState, db uint8, now int64) func() keycounts.Result {
	slots := slot.All
	if db != 0 {
		slots = slot.Range{First: slot.In(db, nil), Last: slot.In(db, nil)}
	}
	op, view, cached, plain := in(db, keyspace.KeyCountsRange(slots)), e.NewSnapshot(), m.FrozenAt(now), m.FrozenAt(now)
	m.ShareKeyCounts(cached, []command.Operation{op})
	return func() keycounts.Result {
		t.Helper()
		defer view.Close()
		a, b := read(cached, view, op), read(plain, view, op)
		got, next, err := keyspace.DecodeKeyCounts(&a)
		want, wantNext, _ := keyspace.DecodeKeyCounts(&b)
		if err != nil || next != wantNext || got.Totals != want.Totals || !slices.Equal(got.Big, want.Big) {
			t.Fatalf("database %d: got %+v up to slot %d (%v), want %+v up to %d", db, got, next, err, want, wantNext)
		}
		return got
	}
}

func TestKeyCountsEqualAWalk(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	now, long := int64(noon), strings.Repeat("x", 100_000)
	var open []func() keycounts.Result
	for round := range 1000 {
		db, writes := uint8(3*rng.IntN(2)), 2
		if round%300 < 6 {
			writes = 800
		}
		var ops []command.Operation
		for range writes {
			key, ttl := fmt.Sprint([]string{"", "{b}"}[rng.IntN(2)], rng.IntN(1500)), fmt.Sprint(1+rng.IntN(3000))
			switch n := rng.IntN(200); {
			case n == 0:
				ops = append(ops, in(db, set(key, long+key)))
			case n < 5:
				ops = append(ops, in(db, set(command.StagingPrefix+key, "")))
			case n < 15:
				ops = append(ops, in(db, do("hsetex", key, "px", ttl, "fields", "1", ttl, "v")))
			case n < 30:
				ops = append(ops, in(db, do("set", key, "v", "px", ttl)))
			case n < 70:
				ops = append(ops, in(db, do("del", key)))
			default:
				ops = append(ops, in(db, set(key, "v")))
			}
		}
		if round%300 == 290 {
			ops = append(ops, in(uint8(round/300*3), keyspace.FlushRange(slot.All, round > 600)))
		}
		now += rng.Int64N(40)
		applyAt(t, w, m, now, ops...)
		if round == 700 {
			applyEntry(t, w, m, splitAt(9000, m.Meta().Replica).Entry(every()))
		}
		open = append(open, beginKeyCount(t, e, m, db, now+rng.Int64N(100)))
		for len(open) > rng.IntN(4) { // counts finish in any order
			i := rng.IntN(len(open))
			open[i]()
			open = slices.Delete(open, i, i+1)
		}
	}
}

func TestKeyCountsReadOnlyWhatChanged(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	for _, db := range []uint8{0, 3} {
		ops := make([]command.Operation, 10_000)
		for i := range ops {
			ops[i] = in(db, set(fmt.Sprint(i), "v"))
		}
		applyAt(t, w, m, noon, ops...)
		beginKeyCount(t, e, m, db, noon)()
		applyAt(t, w, m, noon, in(db, do("set", "new", "v", "px", "500")))
		for _, step := range []struct {
			after, mostRead int64
			want            keycounts.Totals
		}{
			{0, 129, keycounts.Totals{Keys: 10_001, Expires: 1, TTL: 500}},
			{100, 0, keycounts.Totals{Keys: 10_001, Expires: 1, TTL: 400}},
			{500, 129, keycounts.Totals{Keys: 10_000}},
		} {
			if got := beginKeyCount(t, e, m, db, noon+step.after)(); got.Totals != step.want || got.Read > step.mostRead {
				t.Errorf("database %d: got %+v, want %+v", db, got, step)
			}
		}
	}
}
