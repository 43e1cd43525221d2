package kv_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// changeHistory applies an entry that changes the history of m.
func changeHistory(t testing.TB, w *kv.Writer, m *kv.ShardState, from katakv.Index) {
	t.Helper()
	applyEntry(t, w, m, history.ControlEntry(m.Meta().Slots, from, 5))
}

type change struct {
	index   katakv.Index
	payload string
}

// changes reads the history of a shard.
func changes(t testing.TB, r engine.Reader, shard katakv.ShardID, from katakv.Index) []change {
	t.Helper()
	var all []change
	for {
		next, err := history.Read(r, shard, from, 100, func(index katakv.Index, payload []byte) bool {
			all = append(all, change{index, string(payload)})
			return true
		})
		switch {
		case err != nil:
			t.Fatalf("read from %d: %v", from, err)
		case next == from:
			return all
		}
		from = next
	}
}

func TestHistoryHoldsEveryChange(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	apply(t, w, m, set("before", "1"))
	changeHistory(t, w, m, 1)
	from := m.Meta().Applied + 1
	var want []change
	for i := range 9 {
		index := m.Meta().Applied + 1
		data, _ := evaluate(t, kv.NewEvaluator(e, m), index, noon, set("a", fmt.Sprint(i)))
		switch i % 3 {
		case 0:
			applyEntry(t, w, m, nil) // one of Raft's own
			continue
		case 1: // made for other slots: it has no effect
			other := splitAt(9000, 1).Entry(&slot.Range{First: 1, Last: 2})
			if effective, err := w.Apply(m, index, 1, other); effective || err != nil {
				t.Fatalf("effective %v, %v", effective, err)
			}
			continue
		}
		applyEntry(t, w, m, data)
		want = append(want, change{index, string(data)})
	}
	applyEntry(t, w, m, nil)
	if got := changes(t, e, 1, from); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
	if got := changes(t, e, 1, want[1].index); !reflect.DeepEqual(got, want[1:]) {
		t.Errorf("from the second on: got %v\nwant %v", got, want[1:])
	}
	next, err := history.Read(e, 1, from, 1<<20, func(katakv.Index, []byte) bool { return false })
	if err != nil || next != want[0].index+1 {
		t.Errorf("a reader that stops after one: next %d, %v; want %d", next, err, want[0].index+1)
	}
	if next, err = history.Read(e, 1, 1000, 1, nil); err != nil || next != 1000 {
		t.Errorf("a reader that is ahead of the replica: next %d, %v", next, err)
	}
}

func TestHistoryIsTrimmed(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	gone := func(from, want katakv.Index) {
		t.Helper()
		next, err := history.Read(e, 1, from, 1<<20, func(katakv.Index, []byte) bool { return true })
		if !errors.Is(err, history.ErrTrimmed) || next != want {
			t.Errorf("read from %d: got %d, %v; want %d and ErrHistoryGone", from, next, err, want)
		}
	}
	gone(5, 0)
	changeHistory(t, w, m, 1)
	first := m.Meta().Applied + 1
	gone(first-1, first)
	size := uint64(0)
	for range 10 {
		data, _ := evaluate(t, kv.NewEvaluator(e, m), m.Meta().Applied+1, noon, set("a", "b"))
		size = uint64(len(data))
		applyEntry(t, w, m, data)
	}
	if from, err := history.Fit(e, 1, m.Meta(), 4*size+1); err != nil || from != first+6 {
		t.Errorf("4 of 10 entries fit: got %d, %v; want %d", from, err, first+6)
	}
	changeHistory(t, w, m, first+3)
	changeHistory(t, w, m, first) // from a leader that knew less
	gone(first+2, first+3)
	if got := changes(t, e, 1, first+3); len(got) != 7 || got[0].index != first+3 {
		t.Errorf("7 entries are left from %d on: got %v", first+3, got)
	}
	if index, bytes, err := history.Kept(e, 1, m.Meta().History, 0); index != first+3 || bytes != 7*size || err != nil {
		t.Errorf("kept: got %d bytes from %d on, %v", bytes, index, err)
	}
	changeHistory(t, w, m, 1000)
	if got := m.Meta().History.From; got != m.Meta().Applied+1 {
		t.Errorf("it begins at %d, which no entry has yet", got)
	}
	last := m.Meta().Applied + 1
	apply(t, w, m, set("a", "c"))
	applyEntry(t, w, m, history.ControlEntry(every(), 0, 4)) // from a leader with an older map
	if got := changes(t, e, 1, last); len(got) != 1 {
		t.Errorf("got %v, want one change", got)
	}
	changeHistory(t, w, m, 0)
	gone(last, 0)
	changeHistory(t, w, m, 1)
	gone(last, m.Meta().Applied+1)
	if index, _, err := history.Kept(e, 1, m.Meta().History, 0); index != 0 || err != nil {
		t.Errorf("entry %d has survived the end of the history, %v", index, err)
	}
}

// A history of many blocks is the same on a replica that never restarted and on one that does again and again.
func TestHistoryInBlocks(t *testing.T) {
	for name, open := range engines(t) {
		t.Run(name, func(t *testing.T) {
			steady, restarted := open(), open()
			w, m := kv.NewWriter(steady), makeReplica(t, steady, 1, every())
			makeReplica(t, restarted, 1, every())
			rng := rand.New(rand.NewPCG(1, 2))
			var want []change
			next := func(data []byte) {
				t.Helper()
				applyEntry(t, w, m, data)
				applyEntry(t, kv.NewWriter(restarted), openState(t, restarted, 1), data)
			}
			next(history.ControlEntry(every(), 1, 5))
			for i := range 310 {
				index := m.Meta().Applied + 1
				if i%60 == 59 {
					from := want[rng.IntN(len(want))].index
					if i > 200 {
						from = index
					}
					next(history.ControlEntry(every(), from, 5))
					want = slices.DeleteFunc(want, func(c change) bool { return c.index < from })
					continue
				}
				value := strings.Repeat("v", rng.IntN(2000)*(1+i%50/49*50)) // some do not fit into a block
				data, _ := evaluate(t, kv.NewEvaluator(steady, m), index, noon, set(fmt.Sprint(i), value))
				next(data)
				want = append(want, change{index, string(data)})
				if from := want[rng.IntN(len(want))].index; i%10 == 0 {
					if got := changes(t, steady, 1, from); !reflect.DeepEqual(got, want[len(want)-len(got):]) || got[0].index != from {
						t.Fatalf("after %d entries, the changes from index %d on are others", i, from)
					}
				}
			}
			if got := changes(t, restarted, 1, m.Meta().History.From); !reflect.DeepEqual(got, want) {
				t.Errorf("got %d changes, want %d", len(got), len(want))
			}
			a, err1 := snapshot.NewDigest(steady, 1)
			b, err2 := snapshot.NewDigest(restarted, 1)
			if err := errors.Join(err1, err2); err != nil || a != b {
				t.Errorf("got %+v and %+v, %v", a, b, err)
			}
		})
	}
}

// busyEngine calls meanwhile before each scan.
type busyEngine struct {
	engine.Engine
	meanwhile func()
}

func (b *busyEngine) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	b.meanwhile()
	return b.Engine.Scan(span, visit)
}

func TestHistoryChangesWhileItIsRead(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	changeHistory(t, w, m, 1)
	first := m.Meta().Applied + 1
	for range 3 {
		apply(t, w, m, set("a", "b"))
	}
	busy, seen := &busyEngine{Engine: e, meanwhile: func() { apply(t, w, m, set("a", "c")) }}, 0
	count := func(katakv.Index, []byte) bool { seen++; return true }
	if next, err := history.Read(busy, 1, first, 1<<20, count); next != first+3 || seen != 3 || err != nil {
		t.Errorf("got %d changes before %d, %v; want 3 before %d", seen, next, err, first+3)
	}
	busy.meanwhile = func() { changeHistory(t, w, m, first+2) }
	if next, err := history.Read(busy, 1, first, 1<<20, count); next != first+2 || !errors.Is(err, history.ErrTrimmed) {
		t.Errorf("trimmed meanwhile: got %d, %v; want %d and ErrHistoryGone", next, err, first+2)
	}
}

// copyOf reads a copy of shard 1.
func copyOf(t testing.TB, e engine.Engine) (chunks [][]byte) {
	t.Helper()
	s := e.NewSnapshot()
	r, err := snapshot.NewCopyReader(s, 1)
	for final := false; !final && err == nil; {
		var data []byte
		data, final, err = r.Next(1 << 10)
		chunks = append(chunks, data)
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return chunks
}

// A copy and the history since then are the whole state, also of a shard that was split on the way.
func TestReplayOfTheHistory(t *testing.T) {
	for name, open := range engines(t) {
		t.Run(name, func(t *testing.T) {
			e, scratch := open(), open()
			w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
			low, high, at := halves()
			changeHistory(t, w, m, 1)
			applyAt(t, w, m, noon, set(low, "1"), do("rpush", high, "a", "b"), idempotent("x", time.Hour, incrBy("n", 1)))
			replay, copied := kv.NewReplay(scratch), copyOf(t, e)
			if err := replay.Install(1, *every(), stream(copied)); err != nil {
				t.Fatal(err)
			}
			from := m.Meta().Applied
			applyEntry(t, w, m, nil)
			applyAt(t, w, m, noon+1, do("lpop", high), in(3, set(high, "9")), in(3, do("flushdb")), set(high, "3"))
			applyAt(t, w, m, noon+2, idempotent("y", time.Hour, incrBy(high+"n", 1)), do("pexpire", high, "5"))
			applyEntry(t, w, m, splitAt(at, m.Meta().Replica).Entry(every()))
			child := openState(t, e, 7)
			apply(t, w, m, set(low, "4"))
			applyAt(t, w, child, noon+9, set(high+"2", "5")) // and deletes what has expired
			changeHistory(t, w, m, from+1)

			for _, shard := range []katakv.ShardID{1, 7} {
				for _, c := range changes(t, e, shard, max(from, replay.Meta(shard).Applied)+1) {
					if _, err := replay.Apply(shard, c.index, []byte(c.payload)); err != nil {
						t.Fatal(err)
					}
				}
				last := openState(t, e, shard).Meta().Applied
				err := errors.Join(replay.Advance(shard, last), replay.Commit())
				want, err1 := snapshot.ContentDigest(e, shard)
				got, err2 := snapshot.ContentDigest(scratch, shard)
				if err := errors.Join(err, err1, err2); err != nil || got != want {
					t.Errorf("%v: got %+v, want %+v, %v", shard, got, want, err)
				}
				if replay.Meta(shard).History.On() {
					t.Errorf("%v: the replay keeps a history", shard)
				}
			}
		})
	}
}

// A new replica gets the history with the snapshot, and continues it as the others do.
func TestHistoryInSnapshots(t *testing.T) {
	for name, open := range engines(t) {
		t.Run(name, func(t *testing.T) {
			e, other := open(), open()
			w, m := kv.NewWriter(e), makeReplica(t, e, 1, half(1))
			changeHistory(t, w, m, 1)
			first := m.Meta().Applied + 1
			for i := range 5 {
				apply(t, w, m, set(m.Meta().Slots.Key(fmt.Sprint(i)), "value"))
			}
			if _, err := install(other, half(1), chunks(t, e, 100)); err != nil {
				t.Fatal(err)
			}
			n := openState(t, other, 1)
			data, _ := evaluate(t, kv.NewEvaluator(e, m), m.Meta().Applied+1, noon, set(m.Meta().Slots.Key("a"), "b"))
			applyEntry(t, w, m, data)
			applyEntry(t, kv.NewWriter(other), n, data)
			want, err1 := snapshot.NewDigest(e, 1)
			got, err2 := snapshot.NewDigest(other, 1)
			if err := errors.Join(err1, err2); err != nil || got != want {
				t.Errorf("got %+v, want %+v, %v", got, want, err)
			}
			if got := changes(t, other, 1, first); len(got) != 6 {
				t.Errorf("got %d changes, want 6", len(got))
			}
			if err := kv.Destroy(other, n); err != nil {
				t.Fatal(err)
			}
			if key, err := inventory.FirstKey(other, 1, half(1)); key != nil || err != nil {
				t.Errorf("the removed replica leaves key %x, %v", key, err)
			}
		})
	}
}

// What continues after the loss of a majority may lack the last changes, so it begins another history.
func TestRecoveryEndsTheHistory(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	changeHistory(t, w, m, 1)
	apply(t, w, m, set("a", "b"))
	last, b := m.Meta().Applied, e.NewBatch()
	seed := inventory.RecoverySeed{Shard: 1, Replica: 50, Slots: every(), Index: 1000, Term: 9, Configured: 7}
	if err := errors.Join(inventory.Reseed(e, b, &seed, *m.Meta()), e.Commit(b)); err != nil {
		t.Fatal(err)
	}
	m = openState(t, e, 1)
	for _, on := range []bool{false, true} {
		if on {
			changeHistory(t, w, m, 1)
		}
		if _, err := history.Read(e, 1, last, 1, nil); !errors.Is(err, history.ErrTrimmed) {
			t.Errorf("on %v: got %v, want ErrHistoryGone", on, err)
		}
	}
}
