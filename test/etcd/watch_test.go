package etcd

import (
	"context"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/node/tracking"
)

const (
	watchers = 5000
	// changes is how many writes a round of the latency has.
	changes = 200
	// reportsLinger is how long leaders go on reporting their writes after the last watch.
	reportsLinger = 4 * tracking.Silence
)

func ownKey(watcher int) string { return "watched:" + strconv.Itoa(watcher) }

func sharedKey(int) string { return "watched" }

// startWatchers returns once all watchers have started. Each sends to arrivals when its key changes.
func startWatchers(t *testing.T, c goClient, keyOf func(int) string) (arrivals <-chan struct{}, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	changed := make(chan struct{}, watchers)
	var starting, running sync.WaitGroup
	for i := range watchers {
		starting.Add(1)
		running.Go(func() {
			started := sync.OnceFunc(starting.Done)
			defer started()
			err := c.watch(ctx, keyOf(i), started, func() { changed <- struct{}{} })
			if ctx.Err() == nil {
				t.Error(err)
			}
		})
	}
	starting.Wait()
	return changed, func() {
		cancel()
		running.Wait()
	}
}

// latency returns the median time in milliseconds from the start of a write until some number of watchers have it.
func latency(t *testing.T, writer goClient, keyOf func(int) string, arrivals <-chan struct{}, receivers int) float64 {
	t.Helper()
	var times []float64
	for i := range max(changes/receivers, fullRounds) {
		began, written := time.Now(), make(chan error, 1)
		go func() {
			_, err := writer.put(t.Context(), keyOf(i))
			written <- err
		}()
		for range receivers {
			<-arrivals
		}
		times = append(times, time.Since(began).Seconds()*1000)
		err := <-written
		if err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// TestWatchLatencyBesideEtcd has all watchers on the first node of each store.
func TestWatchLatencyBesideEtcd(t *testing.T) {
	count := rounds(t)
	ours, theirs := startKataKV(t), startEtcd(t)
	ourWriter, theirWriter := ours.open(t, false), theirs.open(t, false)
	for _, row := range []struct {
		name      string
		keyOf     func(int) string
		receivers int
	}{{"a key each", ownKey, 1}, {"one key for all", sharedKey, watchers}} {
		ourArrivals, stopOurs := startWatchers(t, ours.open(t, true), row.keyOf)
		theirArrivals, stopTheirs := startWatchers(t, theirs.open(t, true), row.keyOf)
		var our, their []float64
		for range count {
			our = append(our, latency(t, ourWriter, row.keyOf, ourArrivals, row.receivers))
			their = append(their, latency(t, theirWriter, row.keyOf, theirArrivals, row.receivers))
		}
		t.Logf("%s: KataKV %s ms, etcd %s ms", row.name, summary("%.2f", our), summary("%.2f", their))
		stopOurs()
		stopTheirs()
	}
}

// TestCostOfWatchers measures what idle watchers on the first node cost that node, and the writes of other keys.
func TestCostOfWatchers(t *testing.T) {
	rounds(t)
	s := startKataKV(t)
	writer, reader := s.open(t, false), s.open(t, true)
	fill(t, writer)
	pid := s.cluster.Nodes[0].PID()
	without := idleShare(t, pid)
	_, stop := startWatchers(t, reader, ownKey)
	t.Logf("idle: %.1f %% of a CPU with watchers, %.1f %% without", idleShare(t, pid), without)
	stop()
	compare(t, "unrelated writes with watchers", func() float64 {
		_, stop := startWatchers(t, reader, ownKey)
		defer stop()
		return throughput(t, putLoad(writer))
	}, func() float64 {
		<-time.After(reportsLinger)
		return throughput(t, putLoad(writer))
	})
}

// idleShare returns the percentage of a CPU that a process takes during two heartbeats of watches.
func idleShare(t *testing.T, pid int) float64 {
	t.Helper()
	const period = 2 * keyrange.WatchHeartbeat
	before := cpuTime(t, pid)
	<-time.After(period)
	return 100 * float64(cpuTime(t, pid)-before) / float64(period)
}

func cpuTime(t *testing.T, pid int) time.Duration {
	t.Helper()
	total, err := bench.ProcessorTime(os.DirFS("/proc"), pid)
	if err != nil {
		t.Fatal(err)
	}
	return total
}
