package failures

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestStalledSyncDelaysNoRead reads on the fast path and through the core, while the writes of many clients wait for
// the disk.
func TestStalledSyncDelaysNoRead(t *testing.T) {
	t.Parallel()
	require.Root(t)
	require.Available(t, faultfs.Available())
	dir := t.TempDir()
	disk := faultyDisk(t, filepath.Join(dir, "node-1", "data"))
	n := harness.Start(t, localcluster.Options{Dir: dir, Nodes: 1, Shards: 1, ServeArgs: []string{"--request-timeout", "1m"}}).Nodes[0]
	reader := harness.Dial(t, n.Plain)
	harness.Do(t, reader, "SET", "read", "v")

	disk.Set(faultfs.Faults{StallSyncs: true})
	var writers sync.WaitGroup
	const clients = 20
	for range clients {
		conn := harness.Dial(t, n.Plain)
		writers.Go(func() {
			if _, err := conn.Do(t.Context(), "INCR", "written"); err != nil {
				t.Error(err)
			}
		})
	}
	defer writers.Wait()
	defer disk.Clear()
	harness.Eventually(t, func() error {
		if disk.Counters().Stalled == 0 {
			return errors.New("no sync hangs")
		}
		return nil
	})
	for range 100 {
		for _, read := range [][]any{{"GET", "read"}, {"EVAL_RO", "return redis.call('GET', KEYS[1])", 1, "read"}} {
			if got := harness.Do(t, reader, read...).Text(); got != "v" {
				t.Fatalf("%v: got %q", read, got)
			}
		}
	}
	if got := harness.Do(t, reader, "EXISTS", "written").Int; got != 0 {
		t.Error("a write is visible before its sync")
	}
	disk.Clear()
	writers.Wait()
	harness.WantGet(t, n.Plain, "written", "20")
}

// TestStalledSharedSync stalls the sync that a pipeline's writes share. The pipeline must time out, and other clients
// must neither wait for it nor learn of its writes.
func TestStalledSharedSync(t *testing.T) {
	t.Parallel()
	require.Root(t)
	require.Available(t, faultfs.Available())
	dir := t.TempDir()
	disk := faultyDisk(t, filepath.Join(dir, "node-1", "data"))
	n := harness.Start(t, localcluster.Options{Dir: dir, Nodes: 1, Shards: 1}).Nodes[0]
	writer, reader := harness.Dial(t, n.Plain), harness.Dial(t, n.Plain)
	harness.Do(t, reader, "SET", "n", 1)

	disk.Set(faultfs.Faults{StallSyncs: true})
	defer disk.Clear()
	for _, args := range [][]any{{"INCR", "n"}, {"DBSIZE"}, {"SET", "new", 1}, {"SCAN", 0}, {"INCR", "n"}} {
		if err := writer.Send(args...); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := writer.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	for writer.Pending() > 0 {
		if got, err := writer.Receive(ctx); !errors.Is(err, &katakv.Error{Code: katakv.CodeUnknown}) || ctx.Err() != nil {
			t.Fatalf("got %v, %v, want UNKNOWN while the disk hangs", got, err)
		}
		if value, keys := harness.Do(t, reader, "GET", "n").Text(), harness.Do(t, reader, "DBSIZE").Int; value != "1" || keys != 1 {
			t.Fatalf("got the value %s and %d keys before the sync", value, keys)
		}
	}
	disk.Clear()
	if got := harness.Do(t, writer, "INCR", "n").Int; got != 4 {
		t.Errorf("got %d after the stall, want 4", got)
	}
}

// TestPipelinedPopOutlastsAStall has workers that acknowledge one job and fetch the next in one pipeline.
func TestPipelinedPopOutlastsAStall(t *testing.T) {
	t.Parallel()
	require.Root(t)
	require.Available(t, faultfs.Available())
	dir := t.TempDir()
	disk := faultyDisk(t, filepath.Join(dir, "node-1", "data"))
	n := harness.Start(t, localcluster.Options{Dir: dir, Nodes: 1, Shards: 1}).Nodes[0]
	jobs := []string{"small", strings.Repeat("large", 100_000), "overdue"}
	timeouts := []int{0, 0, 1} // the stall outlasts the last one
	workers := make([]*client.Conn, len(jobs))
	for queue, job := range jobs {
		workers[queue] = harness.Dial(t, n.Plain)
		harness.Do(t, workers[queue], "RPUSH", queue, job)
	}

	disk.Set(faultfs.Faults{StallSyncs: true})
	defer disk.Clear()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for queue, w := range workers {
		if err := errors.Join(w.Send("INCR", "done"), w.Send("BLPOP", queue, timeouts[queue]), w.Flush(ctx)); err != nil {
			t.Fatal(err)
		}
	}
	for _, w := range workers {
		if got, err := w.Receive(ctx); !errors.Is(err, &katakv.Error{Code: katakv.CodeUnknown}) || ctx.Err() != nil {
			t.Fatalf("got %v, %v, want UNKNOWN while the disk hangs", got, err)
		}
	}
	disk.Clear()
	for queue, w := range workers {
		if got, err := w.Receive(ctx); err != nil || got.Elems[1].Text() != jobs[queue] {
			t.Errorf("got %v, %v, want the job %.5s", got, err, jobs[queue])
		}
	}
}
