package watching_test

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/testbed/require"
)

const ampleMemory = 1 << 30

// client keeps a copy of what it watches.
type client struct {
	*watching.Watcher
	bounds keyrange.Bounds
	copied map[string]keyrange.Record
	// highest has the highest revision that it has seen of each key, or one more once it has seen that deleted.
	highest map[string]katakv.Revision
}

func (c *cluster) watch(t *testing.T, keys keyrange.Range) *client {
	t.Helper()
	w, err := c.hub.Watch(watching.Query{Range: keys}, access.Default())
	if err != nil {
		t.Fatal(err)
	}
	return &client{Watcher: w, bounds: keys.Bounds(), highest: map[string]katakv.Revision{}}
}

func prefix(text string) keyrange.Range { return keyrange.Range{Prefix: []byte(text)} }

// next applies one page.
func (c *client) next(t *testing.T) (watching.Page, *katakv.Error) {
	t.Helper()
	page, err := c.Next(t.Context(), func() (*access.User, *katakv.Error) { return access.Default(), nil })
	c.Release()
	if page.Reset {
		c.copied = map[string]keyrange.Record{}
	}
	for _, r := range page.Records {
		key := string(r.Key)
		switch {
		case r.Revision == 0 && c.copied[key].Revision != 0:
			c.highest[key]++
			delete(c.copied, key)
		case r.Revision == 0:
		case r.Revision < c.highest[key]:
			t.Errorf("%s went back to %v", key, r.Revision)
		default:
			c.copied[key], c.highest[key] = r, r.Revision
		}
	}
	return page, err
}

// follow applies pages until the watch has been silent for a heartbeat, or has ended.
func (c *client) follow(t *testing.T) *katakv.Error {
	t.Helper()
	for {
		page, err := c.next(t)
		if page.IsEmpty() {
			return err
		}
	}
}

func (c *client) checkCopy(t *testing.T, of *cluster) {
	t.Helper()
	var want map[string]keyrange.Record
	of.change(func() { want = maps.Clone(of.records) })
	maps.DeleteFunc(want, func(_ string, r keyrange.Record) bool { return !c.bounds.Contains(r.Key) })
	isSame := func(a, b keyrange.Record) bool { return a.Revision == b.Revision && bytes.Equal(a.Value, b.Value) }
	if !maps.EqualFunc(c.copied, want, isSame) {
		t.Errorf("the copy of %q has %d keys, and differs from the %d of the cluster", c.bounds, len(c.copied), len(want))
	}
}

// TestCopiesConverge loses reports and delays reads, while watchers come and go.
func TestCopiesConverge(t *testing.T) {
	ranges := []keyrange.Range{
		prefix(""), prefix("a"), prefix("{t}"), {From: []byte("a1"), To: []byte("b2")}, keyrange.OfKey([]byte("b1")),
	}
	for _, seed := range require.Seeds(t, 200) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, rng, delays := newCluster(t, ampleMemory), rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
				c.delay = func() time.Duration { return time.Duration(delays.IntN(1<<delays.IntN(8))) * time.Millisecond }
				ended := make(chan *client)
				const clients = 6
				for range clients {
					keys, start := ranges[rng.IntN(len(ranges))], time.Duration(rng.IntN(500))*time.Millisecond
					time.AfterFunc(start, func() {
						w := c.watch(t, keys)
						err := w.follow(t)
						if err != nil {
							t.Error(err)
						}
						ended <- w
					})
				}
				for range 100 {
					key := fmt.Sprint([]string{"a", "b", "{t}"}[rng.IntN(3)], rng.IntN(3))
					values := [][]byte{nil, nil, {}, []byte("small"), bytes.Repeat([]byte{byte(rng.Int())}, 5000)}
					c.write(key, values[rng.IntN(len(values))], rng.IntN(5) > 0)
					synctest.Sleep(time.Duration(rng.IntN(10)) * time.Millisecond)
				}
				c.heartbeat()
				for range clients {
					w := <-ended
					w.checkCopy(t, c)
					w.Close()
				}
				if got := c.memory.Used(); got != 0 {
					t.Errorf("%d bytes stay reserved", got)
				}
			})
		})
	}
}

func TestFirstRecordsIncludeUnreportedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, ampleMemory)
		c.write("deleted", []byte("old"), true)
		_ = c.watch(t, prefix("")).follow(t)
		c.write("deleted", nil, false)
		c.write("added", []byte("new"), false)
		late := c.watch(t, prefix(""))
		page, err := late.next(t)
		if err != nil || !page.Synced {
			t.Fatalf("got %+v, %v", page, err)
		}
		late.checkCopy(t, c)
	})
}

func TestAChangeIsReadOnceForAllWatchers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, ampleMemory)
		clients := []*client{c.watch(t, prefix("k")), c.watch(t, prefix("k")), c.watch(t, keyrange.OfKey([]byte("key")))}
		for _, w := range clients {
			_ = w.follow(t)
		}
		c.change(func() { c.reads = 0 })
		c.write("unwatched", []byte("value"), true)
		c.write("key", []byte("value"), true)
		for _, w := range clients {
			_ = w.follow(t)
			w.checkCopy(t, c)
		}
		if c.reads != 1 {
			t.Errorf("got %d reads, want 1", c.reads)
		}
	})
}

func TestABurstBeyondTheQueuesIsFoundByListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, ampleMemory)
		w := c.watch(t, prefix("{t}"))
		_ = w.follow(t)
		for i := range 10_000 {
			c.write(fmt.Sprint("{t}", i), []byte("value"), true)
		}
		_ = w.follow(t)
		w.checkCopy(t, c)
	})
}

func TestAnExpiryNeedsNoReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := newCluster(t, math.MaxInt), time.Now()
		w := c.watch(t, prefix(""))
		_, _ = w.next(t)
		for _, ttl := range []time.Duration{time.Hour, 2 * time.Second, time.Second} {
			key := ttl.String()
			c.write(key, []byte("value"), false)
			c.change(func() {
				r := c.records[key]
				r.ExpireAt = began.Add(ttl).UnixMilli()
				c.records[key] = r
			})
			c.heartbeat()
			_, _ = w.next(t)
		}
		for _, ttl := range []time.Duration{time.Second, 2 * time.Second} {
			_, _ = w.next(t)
			_, isThere := w.copied[ttl.String()]
			if late := time.Since(began) - ttl; isThere || late > 20*time.Millisecond {
				t.Errorf("%v after the end of a TTL of %v, the copy has %d keys", late, ttl, len(w.copied))
			}
		}
	})
}

func TestOnlyALongOutageEndsAWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, down := newCluster(t, ampleMemory), katakv.Errorf(katakv.CodeClusterDown, "no leader")
		w := c.watch(t, prefix("k"))
		_ = w.follow(t)
		c.change(func() { c.failure = down })
		c.write("key", []byte("value"), true)
		time.AfterFunc(time.Second, func() { c.change(func() { c.failure = nil }) })
		err := w.follow(t)
		if err != nil {
			t.Fatalf("after an election: %v", err)
		}
		w.checkCopy(t, c)

		c.change(func() { c.failure = down })
		c.table.Tick(time.Hour) // the leaders are silent
		err = w.follow(t)
		if err != down {
			t.Errorf("after a partition: got %v, want %v", err, down)
		}
	})
}

func TestAHugeRangeDoesNotEndOtherWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4<<20)
		for i := range 200 {
			c.write(fmt.Sprint("huge:", i), make([]byte, 10_000), true)
		}
		small := c.watch(t, prefix("small:"))
		err := c.watch(t, prefix("huge:")).follow(t)
		if err == nil || err.Code != katakv.CodeTooLarge {
			t.Errorf("got %v, want a refusal", err)
		}
		c.write("small:1", []byte("value"), true)
		err = small.follow(t)
		if err != nil {
			t.Fatal(err)
		}
		small.checkCopy(t, c)
	})
}
