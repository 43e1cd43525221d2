package beyond

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/bench/internal/traffic"
	"github.com/katakv/katakv/internal/lab/bench"
)

// hotInterval is the time between the requests of the hot client.
const hotInterval = 10 * time.Millisecond

// tally is what clients have observed.
type tally struct {
	latencies     bench.Histogram
	succeeded     int64
	failed        int64
	firstFailure  string
	argumentBytes int64 // of write commands
}

func (t *tally) count(failure string) {
	if failure == "" {
		t.succeeded++
		return
	}
	t.failed++
	t.firstFailure = cmp.Or(t.firstFailure, failure)
}

func (t *tally) add(other *tally) {
	t.latencies.Merge(&other.latencies)
	t.succeeded += other.succeeded
	t.failed += other.failed
	t.firstFailure = cmp.Or(t.firstFailure, other.firstFailure)
	t.argumentBytes += other.argumentBytes
}

// quota returns how many of the wanted operations a connection may send next. Zero ends the connection's work.
type quota func(wanted int) int

// forDuration allows all operations until the duration has passed since the first one.
func forDuration(duration time.Duration) quota {
	end := sync.OnceValue(func() time.Time { return time.Now().Add(duration) })
	return func(wanted int) int {
		if time.Now().After(end()) {
			return 0
		}
		return wanted
	}
}

// forOperations allows a total number of operations on all connections.
func forOperations(total int64) quota {
	var taken atomic.Int64
	return func(wanted int) int {
		left := total - taken.Add(int64(wanted)) + int64(wanted)
		return int(max(0, min(left, int64(wanted))))
	}
}

// clients runs workloads on one server.
type clients struct {
	addr  string
	space *keySpace
	seed  uint64 // changes with each workload, so that none repeats the cached keys of an earlier one
}

// outcome is the result of one workload.
type outcome struct {
	work, hot tally
	elapsed   time.Duration
}

// run runs a workload and the hot client until the quota is used up and all replies have arrived.
func (c *clients) run(ctx context.Context, w workload, allowed quota) (*outcome, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connect := func(work func(*traffic.Conn) error) {
		conn, err := traffic.Dial(ctx, c.addr)
		if err == nil {
			err = work(conn)
			conn.Close()
		}
		if err != nil {
			cancel(err)
		}
	}
	c.seed++
	tallies := make([]tally, connections)
	if w.depth > 0 {
		tallies = tallies[:pipeliningConnections]
	}
	var result outcome
	var workers, hot sync.WaitGroup
	finished := make(chan struct{})
	began := time.Now()
	hot.Go(func() { connect(func(conn *traffic.Conn) error { return probeHotKey(conn, finished, &result.hot) }) })
	for i := range tallies {
		g := newGenerator(c.space, c.seed, uint64(i))
		workers.Go(func() { connect(func(conn *traffic.Conn) error { return repeat(conn, g, w, allowed, &tallies[i]) }) })
	}
	workers.Wait()
	result.elapsed = time.Since(began)
	close(finished)
	hot.Wait()
	for i := range tallies {
		result.work.add(&tallies[i])
	}
	return &result, context.Cause(ctx)
}

// repeat sends pipelines of a workload's operation on one connection.
func repeat(c *traffic.Conn, g *generator, w workload, allowed quota, t *tally) error {
	for {
		operations := allowed(max(w.depth, 1))
		if operations == 0 {
			t.argumentBytes = g.ArgumentBytes
			return nil
		}
		g.Reset()
		for range operations {
			w.operation(g)
		}
		sent, err := c.Send(g.Pipeline)
		if err != nil {
			return err
		}
		for range operations {
			failure, err := c.Receive(g.Commands / operations)
			if err != nil {
				return err
			}
			t.latencies.Record(time.Since(sent), 1)
			t.count(failure)
		}
	}
}

// probeHotKey sends INCR and then GET of one key at each interval, and records the slower of the two.
func probeHotKey(c *traffic.Conn, finished <-chan struct{}, t *tally) error {
	commands := []*traffic.Pipeline{
		new(traffic.Pipeline).Read("INCR", 1).Text("hot"), new(traffic.Pipeline).Read("GET", 1).Text("hot"),
	}
	ticker := time.NewTicker(hotInterval)
	defer ticker.Stop()
	for {
		var slowest time.Duration
		for _, command := range commands {
			sent, err := c.Send(command)
			if err != nil {
				return err
			}
			failure, err := c.Receive(1)
			if err != nil {
				return err
			}
			slowest = max(slowest, time.Since(sent))
			t.count(failure)
		}
		t.latencies.Record(slowest, 1)
		select {
		case <-finished:
			return nil
		case <-ticker.C:
		}
	}
}
