package harness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// trafficClients keep a small machine busy, one request at a time each.
const trafficClients = 16

// Traffic is clients that read keys of a bulk and replace their values, through the plain ports of some nodes. Each has keys
// of its own, so it knows what it must read, and so does whoever reads the bulk afterwards.
type Traffic struct {
	clients []*trafficClient
	stop    chan struct{}
	group   sync.WaitGroup
}

// met is what clients met for a while.
type met struct {
	times  bench.Histogram // of requests that succeeded
	failed []error         // of those that did not, and of reads that gave something else
}

type trafficClient struct {
	keys  *Bulk
	first int // of its keys; the others follow at distances of trafficClients
	addr  string
	rng   *rand.Rand
	mu    struct {
		sync.Mutex
		met met
	}
}

// StartTraffic lets clients work until halt. The bulk has been written.
func StartTraffic(keys *Bulk, nodes ...*localcluster.Node) *Traffic {
	keys.rewritten = make([]int, keys.Count)
	tr := &Traffic{stop: make(chan struct{})}
	for i := range trafficClients {
		c := &trafficClient{keys: keys, first: i, addr: nodes[i%len(nodes)].Plain, rng: rand.New(rand.NewPCG(keys.Seed, uint64(i)))}
		tr.clients = append(tr.clients, c)
		tr.group.Go(func() { c.run(tr.stop) })
	}
	return tr
}

// Halt lets every client finish its request. It may be called again.
func (tr *Traffic) Halt() {
	if tr.stop != nil {
		close(tr.stop)
		tr.group.Wait()
		tr.stop = nil
	}
}

// Take returns what all clients met since the last call.
func (tr *Traffic) Take() *met {
	sum := &met{}
	for _, c := range tr.clients {
		c.mu.Lock()
		sum.times.Merge(&c.mu.met.times)
		sum.failed = append(sum.failed, c.mu.met.failed...)
		c.mu.met = met{}
		c.mu.Unlock()
	}
	return sum
}

func (c *trafficClient) run(stop <-chan struct{}) {
	ctx := context.Background() // a request is never cut off: it ends by itself
	var conn *client.Conn
	for {
		select {
		case <-stop:
			if conn != nil {
				_ = conn.Close()
			}
			return
		default:
		}
		began := time.Now()
		var err error
		if conn == nil {
			conn, err = client.Dial(ctx, c.addr, client.Options{})
		}
		if err == nil {
			err = c.request(ctx, conn)
		}
		c.recordResult(time.Since(began), err)
		if conn != nil && conn.Err() != nil {
			conn = nil
		}
		if err != nil {
			clock.SleepUnless(stop, failover.RetryPause)
		}
	}
}

// request reads or replaces one of the client's keys.
func (c *trafficClient) request(ctx context.Context, conn *client.Conn) error {
	i := c.first + trafficClients*c.rng.IntN(c.keys.Count/trafficClients)
	if c.rng.IntN(2) == 0 {
		c.keys.rewritten[i]++
		_, err := conn.Do(ctx, "SET", c.keys.Key(i), c.keys.Value(i))
		return err
	}
	value, err := conn.Do(ctx, "GET", c.keys.Key(i))
	if err == nil && string(value.Bytes) != string(c.keys.Value(i)) {
		err = fmt.Errorf("%s read from %s differs from what was written: %v", c.keys.Key(i), c.addr, value)
	}
	return err
}

func (c *trafficClient) recordResult(took time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.mu.met.failed = append(c.mu.met.failed, err)
		return
	}
	c.mu.met.times.Record(took, 1)
}

// Report tells what clients met in a part of a test; nothing may have failed.
func (m *met) Report(t *testing.T, part string) {
	t.Helper()
	Figure(t, part+": requests", float64(m.times.Count()), "")
	Figure(t, part+": p99", milliseconds(m.times.Quantile(0.99)), "ms")
	Figure(t, part+": failed requests", float64(len(m.failed)), "")
	if len(m.failed) > 0 {
		t.Errorf("%s: %d requests failed, such as: %v", part, len(m.failed), m.failed[0])
	}
}
