package failures

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// Two nodes are frozen in turn under large writes. Each is then sent at most 1.5 times the bytes that were written, also
// if all of them went to one shard.
func TestCatchUpSendsWhatWasMissed(t *testing.T) {
	c := harness.StartFaulty(t, localcluster.Options{})
	harness.SpreadLeaders(t, c) // each frozen node must lead some shards
	stored := &harness.Bulk{Count: 4000, ValueBytes: largeValueBytes, Prefix: "{hot}stored:"}
	stored.Write(t, c.Nodes[0]) // makes a snapshot of that shard much larger than what a node misses
	for i, prefix := range []string{"spread:", "{hot}"} {
		frozen := c.Nodes[1+i]
		waitBalanced(t, c, frozen)
		harness.SameChecksums(t, c)
		before := bytesSentTo(t, c, frozen)

		if err := frozen.Pause(); err != nil {
			t.Fatal(err)
		}
		harness.WaitForFailover(t, c, frozen)
		w := startLargeWrites(t, c.Nodes[0].Plain, prefix)
		harness.WaitForMore(t, int64(harness.Sized(1200, 2500)), "writes", &w.acknowledged)
		w.longest.Store(0)
		if err := frozen.Resume(); err != nil {
			t.Fatal(err)
		}
		harness.WaitForMore(t, int64(harness.Sized(100, 500)), "writes", &w.acknowledged)
		w.halt()
		harness.SameChecksums(t, c)

		sent, written := bytesSentTo(t, c, frozen)-before, float64(w.attempted.Load()*largeValueBytes)
		t.Logf("%s: %.1f MB sent for %.1f MB written; the slowest write during the catch-up took %v",
			prefix, sent/1e6, written/1e6, time.Duration(w.longest.Load()))
		if sent > 1.5*written {
			t.Errorf("node %d was sent %.0f bytes, want at most 1.5 times the %.0f written", frozen.ID, sent, written)
		}
	}
}

// TestFailoverTimeAfterPauses measures a failover that depends on the vote of a node that was recently paused twice.
func TestFailoverTimeAfterPauses(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	harness.SpreadLeaders(t, c) // each frozen node must lead some shards
	paused, victim := c.Nodes[1], c.Nodes[2]
	waitBalanced(t, c, victim)
	for _, pause := range []time.Duration{300 * time.Millisecond, 2 * time.Second} {
		if err := paused.Pause(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(pause) // real time: the length of the pause is the input
		if err := paused.Resume(); err != nil {
			t.Fatal(err)
		}
		waitBalanced(t, c, paused)
	}
	time.Sleep(5 * time.Second) // real time: the fault must come while the pauses are remembered
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "pauses")
	ws.Avoid(victim.Plain)
	ws.Start()
	gap := failoverFault{strike: (*localcluster.Node).Pause}.befall(t, ws, victim)
	if err := victim.Resume(); err != nil {
		t.Fatal(err)
	}
	ws.Halt()
	ws.Check(t)
	harness.Figure(t, "no writes when a node freezes after another was paused", 1000*gap.Seconds(), "ms")
}

// bytesSentTo returns how many bytes the other nodes have sent to a node, over all their connections.
func bytesSentTo(t *testing.T, c *localcluster.Cluster, to *localcluster.Node) (sum float64) {
	t.Helper()
	for _, n := range c.Nodes {
		if n == to {
			continue
		}
		for _, class := range []string{"control", "log", "bulk"} {
			sum += harness.Metric(t, n, fmt.Sprintf(`katakv_peer_bytes_sent_total{class=%q,peer="n%d"}`, class, to.ID))
		}
	}
	return sum
}

const (
	largeValueBytes = 6000
	// largeWriters, each with a write per largeWriteInterval, write 2.4 MB a second.
	largeWriters       = 8
	largeWriteInterval = 20 * time.Millisecond
)

// largeWrites are clients that write large values to new keys at a steady rate.
type largeWrites struct {
	attempted, acknowledged atomic.Int64
	longest                 atomic.Int64 // nanoseconds of the slowest write
	halt                    func()
}

func startLargeWrites(t *testing.T, addr, prefix string) *largeWrites {
	t.Helper()
	var group sync.WaitGroup
	stop := make(chan struct{})
	w := &largeWrites{halt: sync.OnceFunc(func() {
		close(stop)
		group.Wait()
	})}
	keys := &harness.Bulk{ValueBytes: largeValueBytes, Prefix: prefix}
	for range largeWriters {
		conn := harness.Dial(t, addr)
		group.Go(func() {
			ticker := time.NewTicker(largeWriteInterval)
			defer ticker.Stop()
			for {
				select {
				case <-stop:
					return
				case <-ticker.C:
					w.write(t, conn, keys)
				}
			}
		})
	}
	t.Cleanup(w.halt)
	return w
}

// write sets a new key. It may fail while a shard changes its leader.
func (w *largeWrites) write(t *testing.T, conn *client.Conn, keys *harness.Bulk) {
	i, began := int(w.attempted.Add(1)), time.Now()
	if _, err := conn.Do(t.Context(), "SET", keys.Key(i), keys.Value(i)); err == nil {
		w.acknowledged.Add(1)
	}
	for took := int64(time.Since(began)); ; {
		if longest := w.longest.Load(); took <= longest || w.longest.CompareAndSwap(longest, took) {
			return
		}
	}
}
