package failures_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const (
	queueJobBytes = 300
	queueRate     = 2000 // operations per second
)

func queueJob(n int64) string { return fmt.Sprintf("%0*d", queueJobBytes, n) }

func fillQueue(t *testing.T, addr string, jobs int) {
	t.Helper()
	conn := harness.Dial(t, addr)
	for n := int64(0); n < int64(jobs); {
		push := []any{"LPUSH", "queue"}
		for range 1000 {
			push, n = append(push, queueJob(-n)), n+1
		}
		harness.Do(t, conn, push...)
	}
}

// startQueueLoad pushes and pops jobs in turn, at up to queueRate. done counts the acknowledged operations.
func startQueueLoad(t *testing.T, addr string) (done *atomic.Int64, stop func()) {
	t.Helper()
	const clients = 16
	var running sync.WaitGroup
	var sent atomic.Int64
	ctx, cancel := context.WithCancel(t.Context())
	done, began := new(atomic.Int64), time.Now()
	for range clients {
		conn := harness.Dial(t, addr)
		running.Go(func() {
			for ctx.Err() == nil {
				n, args := sent.Add(1), []any{"RPOP", "queue"}
				if n%2 == 1 {
					args = []any{"LPUSH", "queue", queueJob(n)}
				}
				time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / queueRate))) // real time: paces the load
				if _, err := conn.Do(t.Context(), args...); err == nil {
					done.Add(1)
				}
			}
		})
	}
	t.Cleanup(running.Wait)
	return done, func() { cancel(); running.Wait() }
}

// TestStandbyUnderQueueLoad measures lag, traffic and the primary's CPU time. Rounds alternate between a primary with a
// standby and an equal cluster with default settings.
func TestStandbyUnderQueueLoad(t *testing.T) {
	require.Measurement(t)
	const jobs, rounds, roundTime = 200_000, 5, 6 * time.Second
	alone, primary, other := startRegion(t, 3, 0, 0), startRegion(t, 3, 0, 0), startRegion(t, 3, 0, 0)
	fillQueue(t, alone.plain(), jobs)
	fillQueue(t, primary.plain(), jobs)
	primary.insist(t, "set", "feed=true")
	other.insist(t, "set", "follow="+primary.link.URL)
	var lags, rates, traffic, ratios []float64
	load := func(r region, sample func()) (operations, cpuEach float64) {
		awaitFollowed(t, other.Cluster, time.Now())
		before := cpuSeconds(t, r.Cluster)
		done, stop := startQueueLoad(t, r.plain())
		for end := time.Now().Add(roundTime); time.Now().Before(end); time.Sleep(100 * time.Millisecond) { // real time: the benchmark's sampling interval
			sample()
		}
		stop()
		return float64(done.Load()), (cpuSeconds(t, r.Cluster) - before) / float64(done.Load())
	}
	lag := func() float64 { return time.Since(harness.View(t, other.Nodes[0]).FollowedUntil).Seconds() }
	for range rounds {
		_, without := load(alone, func() { lag() })
		before := primary.link.Bytes.Load()
		operations, with := load(primary, func() { lags = append(lags, lag()) })
		awaitFollowed(t, other.Cluster, time.Now())
		traffic = append(traffic, float64(primary.link.Bytes.Load()-before)/(operations/2))
		rates, ratios = append(rates, operations/roundTime.Seconds()), append(ratios, without/with)
	}
	report := func(name string, values []float64) {
		slices.Sort(values)
		t.Logf("FIGURE %s: %.2f (%.2f to %.2f)", name, values[len(values)/2], values[0], values[len(values)-1])
	}
	report("ops/s", rates)
	report("lag in seconds", lags)
	report("bytes for a push and a pop", traffic)
	report("operations per CPU second, relative to no standby", ratios)
	wantSameReplies(t, other.plain(), primary.plain(), []any{"LLEN", "queue"}, []any{"LRANGE", "queue", 0, 50_000})
}

func cpuSeconds(t *testing.T, c *localcluster.Cluster) (sum float64) {
	t.Helper()
	for _, n := range c.Nodes {
		sum += harness.Metric(t, n, "process_cpu_seconds_total")
	}
	return sum
}

func wantSameReplies(t *testing.T, copied, original string, commands ...[]any) {
	t.Helper()
	a, b := harness.Dial(t, copied), harness.Dial(t, original)
	for _, args := range commands {
		got, want := fmt.Sprint(harness.Do(t, a, args...)), fmt.Sprint(harness.Do(t, b, args...))
		if got != want {
			t.Errorf("%v: got %.500s, want %.500s", args, strings.ReplaceAll(got, "0000", ""), strings.ReplaceAll(want, "0000", ""))
		}
	}
}
