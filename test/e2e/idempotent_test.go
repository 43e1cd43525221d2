package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// idempotentCounters are how many clients count, each on a key of its own and all on a shared one.
const idempotentCounters = 8

// idempotentPatience is how long a client waits for its first attempts: shorter than an election, so that attempts overlap.
const idempotentPatience = 400 * time.Millisecond

// idempotentKills are how often a node is killed meanwhile.
const idempotentKills = 6

// idempotentCounter is a client that retries every INCR with its request id until it has an answer.
type idempotentCounter struct {
	number             int
	addrs              []string
	at                 int // the node that it asks
	conn               *client.Conn
	requests, attempts int
	shared             []int64 // what it was told of the shared key
}

// TestIdempotentThroughKilledLeaders kills nodes under clients that count, and the counters are exact in the end.
func TestIdempotentThroughKilledLeaders(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	var stop atomic.Bool
	var group sync.WaitGroup
	defer group.Wait()
	defer stop.Store(true)
	counters := make([]*idempotentCounter, idempotentCounters)
	acknowledged := make([]*atomic.Int64, idempotentCounters)
	for i := range counters {
		counter := &idempotentCounter{number: i, at: i}
		for _, n := range c.Nodes {
			counter.addrs = append(counter.addrs, n.Plain)
		}
		counters[i], acknowledged[i] = counter, new(atomic.Int64)
		group.Go(func() {
			for !stop.Load() && counter.count(t) {
				acknowledged[i].Add(1)
			}
		})
	}
	for i := range idempotentKills {
		killAndRestart(t, c, c.Nodes[i%len(c.Nodes)], acknowledged...)
	}
	stop.Store(true)
	group.Wait()
	requests, attempts := 0, 0
	var shared []int64
	for _, counter := range counters {
		harness.WantGet(t, c.Nodes[0].Plain, counter.key(), fmt.Sprint(counter.requests))
		requests, attempts = requests+counter.requests, attempts+counter.attempts
		shared = append(shared, counter.shared...)
	}
	harness.WantGet(t, c.Nodes[1].Plain, "once:all", fmt.Sprint(requests))
	slices.Sort(shared)
	if different := len(slices.Compact(shared)); different != requests {
		t.Errorf("%d requests were answered %d different counts", requests, different)
	}
	t.Logf("%d requests took %d attempts", 2*requests, attempts)
	if attempts <= 2*requests {
		t.Error("nothing was ever retried: the test shows nothing")
	}
	harness.SameChecksums(t, c)
}

func (o *idempotentCounter) key() string { return fmt.Sprintf("once:%d", o.number) }

// count adds one to both keys and reports whether the test goes on.
func (o *idempotentCounter) count(t *testing.T) bool {
	id := fmt.Sprintf("%d-%d", o.number, o.requests)
	own, ok := o.request(t, id, o.key())
	if !ok {
		return false
	}
	o.requests++
	if own != int64(o.requests) {
		t.Errorf("%s: increment %d was answered %d", o.key(), o.requests, own)
	}
	all, ok := o.request(t, id+"-all", "once:all")
	o.shared = append(o.shared, all)
	return ok
}

// request sends an INCR through one node after the other until it is answered.
func (o *idempotentCounter) request(t *testing.T, id, key string) (int64, bool) {
	for began := time.Now(); time.Since(began) < harness.Patience; {
		o.attempts++
		timeout := max(idempotentPatience, time.Since(began)/4) // grows until it suffices on a slow machine
		if value, err := o.try(t.Context(), timeout, id, key); err == nil {
			return value, true
		}
		if o.conn != nil {
			_ = o.conn.Close()
			o.conn = nil
		}
		o.at++
	}
	t.Errorf("%s: request %s has no answer after %v", key, id, harness.Patience)
	return 0, false
}

func (o *idempotentCounter) try(ctx context.Context, timeout time.Duration, id, key string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if o.conn == nil {
		conn, err := client.Dial(ctx, o.addrs[o.at%len(o.addrs)], client.Options{})
		if err != nil {
			return 0, err
		}
		o.conn = conn
	}
	value, err := o.conn.Do(ctx, "KATA", "ONCE", id, "INCR", key)
	if err != nil {
		return 0, err
	}
	return value.Int, nil
}

// TestRequestIDsByHand does what docs/reference/consistency.md shows, on both ports.
func TestRequestIDsByHand(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	for _, step := range []struct {
		port string
		args []string
		want string
	}{
		{c.Nodes[0].Plain, []string{"KATA", "ONCE", "order-17", "INCRBY", "stock", "-1"}, "-1"},
		{c.Nodes[1].Plain, []string{"KATA", "ONCE", "order-17", "INCRBY", "stock", "-1"}, "-1"},
		{c.Nodes[2].Cluster, []string{"-c", "KATA", "ONCE", "order-17", "INCRBY", "stock", "-1"}, "-1"},
		{c.Nodes[2].Plain, []string{"GET", "stock"}, "-1"},
		{
			c.Nodes[0].Plain,
			[]string{"KATA", "ONCE", "order-17", "INCRBY", "stock", "-2"},
			"ERR this request id was used for another command: nothing was changed; choose a new id for each command\n",
		},
		{c.Nodes[0].Plain, []string{"KATA", "ONCE", "m-1", "MSET", "a", "1", "b", "2", "c", "3"}, "OK"},
		{
			c.Nodes[0].Plain,
			[]string{"KATA", "ONCE", "m-1", "MSET", "a", "1", "b", "2", "c", "4"},
			"ERR this request id was used for another command: nothing was changed; choose a new id for each command\n",
		},
		{c.Nodes[0].Plain, []string{"KATA", "ONCE", "m-2", "DEL", "a", "b", "c", "d"}, "3"},
		{c.Nodes[0].Plain, []string{"SET", "b", "new"}, "OK"},
		{c.Nodes[1].Plain, []string{"KATA", "ONCE", "m-2", "DEL", "a", "b", "c", "d"}, "3"},
		{c.Nodes[1].Plain, []string{"GET", "b"}, "new"},
	} {
		if got := harness.RedisCLI(t, step.port, step.args...); got != step.want {
			t.Errorf("%v: got %q, want %q", step.args, got, step.want)
		}
	}
}
