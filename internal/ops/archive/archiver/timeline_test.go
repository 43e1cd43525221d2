package archiver_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
)

// TestRollbacks returns to random earlier snapshots, also from the middle of an object and of abandoned timelines. In
// the end the last state of every timeline can be restored, and no object was replaced by other data.
func TestRollbacks(t *testing.T) {
	warm(t)
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			rng, store := rand.New(rand.NewPCG(seed, 1)), archivetest.New()
			a, l := archive.New(store, 1, nil), newLeader(t)
			objects := map[string][]byte{}
			var snapshots, ends []*leader
			for round := range 5 {
				l.elect(katakv.TimelineID(rng.Uint64()))
				stop := l.start(a)
				for i := range 20 + rng.IntN(300) {
					l.write(fmt.Sprint("key", rng.IntN(20)), fmt.Sprint(round, i))
					if i == 10 || rng.IntN(50) == 0 {
						snapshots = append(snapshots, l.snapshot())
					}
					time.Sleep(time.Duration(rng.IntN(700)) * time.Millisecond)
				}
				time.Sleep(3 * time.Second)
				stop()
				for _, name := range store.Names() {
					data, err := store.Get(t.Context(), name)
					must(t, err)
					if before, known := objects[name]; known && !bytes.Equal(before, data) {
						t.Errorf("%s was overwritten", name)
					}
					objects[name] = data
				}
				ends, l = append(ends, l), snapshots[rng.IntN(len(snapshots))].snapshot()
			}
			for _, end := range ends {
				end.check(a)
			}
			if t.Failed() {
				t.Fatalf("seed %d", seed)
			}
		})
	}
}

// TestLostObjects deletes objects while the shard is idle.
func TestLostObjects(t *testing.T) {
	warm(t)
	for substring, within := range map[string]time.Duration{
		"shard-3/": time.Minute, "/copy/": time.Minute, "/changes/": time.Minute,
		"/timelines/": 11 * time.Minute, "0001/000000": 11 * time.Minute, "00090.": 11 * time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			l, store := newLeader(t), archivetest.New()
			l.elect(1)
			a := archive.New(store, 1, nil)
			w := l.archiver(a)
			defer l.run(w)()
			time.Sleep(time.Second / 2)
			for i := range 100 {
				l.write(fmt.Sprint("key", i), "x")
				time.Sleep(time.Second)
			}
			if p := w.Progress(); p.Problem != "" || p.Losses != 0 {
				t.Fatalf("before the loss: %+v", p)
			}
			deleted := time.Now()
			if remove(t, store, substring) == 0 {
				t.Fatalf("no object has %q in its name: %v", substring, store.Names())
			}
			for w.Progress().Losses == 0 {
				if time.Sleep(time.Second); time.Since(deleted) > within {
					t.Fatalf("%s: the loss is not noticed", substring)
				}
			}
			time.Sleep(10 * time.Second)
			if p := w.Progress(); !strings.Contains(p.Problem, "disappeared") || p.Transient {
				t.Errorf("%s: soon after the loss: %+v", substring, p)
			}
			l.check(a)
			time.Sleep(time.Hour)
			if p := w.Progress(); p.Problem != "" || p.Losses != 1 || time.Since(p.Complete) > 3*time.Second {
				t.Errorf("%s: after the repair: %+v", substring, p)
			}
		})
	}
}

// remove deletes the objects that have substring in their names, and returns their number.
func remove(t *testing.T, store *archivetest.Memory, substring string) (n int) {
	t.Helper()
	for _, name := range store.Names() {
		if strings.Contains(name, substring) {
			must(t, store.Delete(t.Context(), name))
			n++
		}
	}
	return n
}

// TestRequests counts the requests of a busy minute, in which the archiver's looks are a little late, and of an idle hour.
func TestRequests(t *testing.T) {
	warm(t)
	synctest.Test(t, func(t *testing.T) {
		l, store, rng := newLeader(t), archivetest.New(), rand.New(rand.NewPCG(1, 2))
		l.slow = func() { time.Sleep(time.Duration(rng.IntN(50)) * time.Millisecond) }
		l.elect(1)
		calls := map[string]int{}
		store.Refuse = func(call, _ string) error { calls[call]++; return nil }
		take := func() (taken map[string]int) {
			store.Do(func() { taken, calls = calls, map[string]int{} })
			return taken
		}
		defer l.start(archive.New(store, 1, nil))()
		time.Sleep(5 * time.Second)
		take()
		for i := range 500 {
			l.write("key", fmt.Sprint(i))
			time.Sleep(time.Second / 10)
		}
		if puts := take()["put"]; puts < 49 || puts > 51 {
			t.Errorf("%d objects in 50 seconds", puts)
		}
		time.Sleep(time.Minute)
		take()
		time.Sleep(time.Hour)
		if got := take(); got["put"] > 0 || got["get"] > 130 || got["list"] > 130 {
			t.Errorf("an idle hour takes %v", got)
		}
	})
}
