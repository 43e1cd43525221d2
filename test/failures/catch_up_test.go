package failures

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const (
	// A busyCluster is written to in pipelines of busyPipeline values, by busyWriters connections.
	busyValueBytes, busyPipeline, busyWriters = 4000, 8, 8
	// healingPatience only detects a cluster that never heals.
	healingPatience = 15 * time.Minute
)

// busyCluster is three nodes with one shard, whose values are overwritten steadily.
type busyCluster struct {
	*localcluster.Cluster
	t    *testing.T
	keys int
	// entry is the node that the writers use.
	entry           atomic.Pointer[localcluster.Node]
	written, failed atomic.Int64
	lastError       atomic.Pointer[error]
}

// startBusyCluster loads values that do not compress, and returns how many bytes a second the cluster took.
func startBusyCluster(t *testing.T, dataBytes int, args ...string) (b *busyCluster, bytesPerSecond float64) {
	t.Helper()
	b = &busyCluster{t: t, keys: dataBytes / busyValueBytes}
	rejoin := func(n *localcluster.Node, cmd *exec.Cmd) error {
		_, err := os.Stat(n.Data)
		if b.Cluster != nil && os.IsNotExist(err) {
			cmd.Args = append(cmd.Args, "--join", b.entry.Load().Peer)
		}
		return nil
	}
	b.Cluster = harness.Start(t, localcluster.Options{Shards: 1, ServeArgs: args, Wrap: rejoin})
	b.entry.Store(b.Nodes[0])
	var loaders sync.WaitGroup
	began := time.Now()
	for i := range busyWriters {
		loaders.Go(func() {
			w := b.newWriter(i)
			defer w.close()
			for first := i * busyPipeline; first < b.keys && t.Context().Err() == nil; {
				if w.write(t.Context(), first) {
					first += busyWriters * busyPipeline
				}
			}
		})
	}
	loaders.Wait()
	bytesPerSecond = float64(dataBytes) / time.Since(began).Seconds()
	b.awaitRedundancy()
	return b, bytesPerSecond
}

// busyWriter is one connection, which follows [busyCluster.entry].
type busyWriter struct {
	cluster *busyCluster
	random  *rand.ChaCha8
	node    *localcluster.Node
	conn    *client.Conn
}

func (b *busyCluster) newWriter(number int) *busyWriter {
	return &busyWriter{cluster: b, random: rand.NewChaCha8([32]byte{byte(number)})}
}

func (w *busyWriter) close() {
	if w.conn != nil {
		_ = w.conn.Close() // all replies were read
		w.conn = nil
	}
}

// write sets busyPipeline keys, and reports whether all were acknowledged.
func (w *busyWriter) write(ctx context.Context, first int) bool {
	b := w.cluster
	err := w.send(ctx, first)
	if err != nil {
		w.close()
		b.failed.Add(1)
		b.lastError.Store(&err)
		return false
	}
	b.written.Add(busyPipeline * busyValueBytes)
	return true
}

func (w *busyWriter) send(ctx context.Context, first int) (err error) {
	entry := w.cluster.entry.Load()
	if w.conn == nil || w.node != entry {
		w.close()
		w.node = entry
		w.conn, err = client.Dial(ctx, entry.Plain, client.Options{})
	}
	value := make([]byte, busyValueBytes)
	for i := 0; i < busyPipeline && err == nil; i++ {
		_, _ = w.random.Read(value) // never fails
		err = w.conn.Send("SET", fmt.Sprint("key:", first+i), value)
	}
	if err == nil {
		err = w.conn.Flush(ctx)
	}
	for i := 0; i < busyPipeline && err == nil; i++ {
		_, err = w.conn.Receive(ctx)
	}
	return err
}

// keepWriting overwrites random keys at a rate, until stop is called.
func (b *busyCluster) keepWriting(bytesPerSecond float64) (stop func()) {
	var writers sync.WaitGroup
	var stopped atomic.Bool
	interval := time.Duration(float64(busyWriters*busyPipeline*busyValueBytes) / bytesPerSecond * float64(time.Second))
	for i := range busyWriters {
		writers.Go(func() {
			w, ticks := b.newWriter(i), time.NewTicker(interval)
			defer w.close()
			defer ticks.Stop()
			for !stopped.Load() {
				<-ticks.C
				w.write(b.t.Context(), int(w.random.Uint64()%uint64(b.keys)))
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		writers.Wait()
	}
	b.t.Cleanup(stop)
	return stop
}

// awaitWritten returns once so many more bytes are acknowledged.
func (b *busyCluster) awaitWritten(bytes float64) {
	b.t.Helper()
	want := b.written.Load() + int64(bytes)
	require.Eventually(b.t, healingPatience, func() error {
		if got := b.written.Load(); got < want {
			return fmt.Errorf("%d bytes are written, want %d", got, want)
		}
		return nil
	})
}

// awaitRedundancy waits until another node may be stopped.
func (b *busyCluster) awaitRedundancy() {
	b.t.Helper()
	require.Eventually(b.t, healingPatience, func() error {
		view := harness.View(b.t, b.entry.Load())
		blockers := view.RestartBlockers()
		if len(blockers) > 0 || len(view.Nodes) != len(b.Nodes) {
			return fmt.Errorf("%d nodes, %v", len(view.Nodes), blockers)
		}
		return nil
	})
}

// wantNoFailure runs a step, during which no write may fail.
func (b *busyCluster) wantNoFailure(step func()) {
	b.t.Helper()
	before := b.failed.Load()
	step()
	if got := b.failed.Load() - before; got > 0 {
		b.t.Errorf("%d pipelines failed, the last with: %v", got, *b.lastError.Load())
	}
}

// nodeOfShard returns a node that leads the data shard, or one that does not.
func (b *busyCluster) nodeOfShard(leads bool) *localcluster.Node {
	view := harness.View(b.t, b.entry.Load())
	leader := slices.IndexFunc(view.Nodes, func(n adminapi.NodeRow) bool { return n.ID == view.Shards[1].Leader })
	if leader < 0 {
		b.t.Fatal("the shard has no leader")
	}
	return b.Nodes[slices.IndexFunc(b.Nodes, func(n *localcluster.Node) bool {
		return (n.Plain == view.Nodes[leader].Addresses.Plain) == leads
	})]
}

// avoid moves the writers to a node that is none of these.
func (b *busyCluster) avoid(nodes ...*localcluster.Node) {
	if slices.Contains(nodes, b.entry.Load()) {
		b.entry.Store(b.Nodes[slices.IndexFunc(b.Nodes, func(n *localcluster.Node) bool { return !slices.Contains(nodes, n) })])
	}
}

func (b *busyCluster) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// wipe starts a follower again with an empty volume, and returns once the copy to it is under way.
func (b *busyCluster) wipe(n *localcluster.Node) {
	b.t.Helper()
	b.must(n.Kill())
	b.must(os.RemoveAll(n.Data))
	b.must(n.Start())
	b.awaitCopy()
}

// awaitCopy waits until the status shows the remaining time of a copy.
func (b *busyCluster) awaitCopy() {
	b.t.Helper()
	harness.Eventually(b.t, func() error {
		c := harness.View(b.t, b.entry.Load()).Shards[1].Copy
		if c == nil || c.SentBytes == 0 || c.RemainingSeconds == 0 {
			return fmt.Errorf("the progress is %+v", c)
		}
		return nil
	})
}

func (b *busyCluster) sum(metric string) (sum float64) {
	for _, n := range b.Nodes {
		if n.Running() {
			sum += harness.Metric(b.t, n, metric)
		}
	}
	return sum
}

// TestBusyClusterHeals wipes a member and kills the leader during the copy, and then restarts all nodes in turn. Clients
// write all the time, many times the log that fits in memory.
func TestBusyClusterHeals(t *testing.T) {
	dataBytes, pause := 48<<20, 3*time.Second
	args := []string{"--memory", "96MiB", "--copy-rate", "6MiB"}
	if require.Full() {
		dataBytes, pause, args = 5e9, time.Minute, []string{"--memory", "512MiB"}
	}
	b, sustained := startBusyCluster(t, dataBytes, args...)
	rate := min(sustained/2, float64(harness.Sized(2e6, 1e12)))
	harness.Figure(t, "writes", rate/1e6, "MB/s")
	stop := b.keepWriting(rate)

	wiped, leader := b.nodeOfShard(false), b.nodeOfShard(true)
	b.avoid(wiped, leader)
	b.wipe(wiped)
	if status := harness.RunKatakv(t, "status", "--addr", b.entry.Load().HTTP); !strings.Contains(status.Stdout, "Copying s1 to n4: ") {
		t.Errorf("the status shows no progress:\n%s", status.Stdout)
	}
	leader = b.nodeOfShard(true)
	harness.WaitForLog(t, leader, "copying to a replica")
	b.avoid(wiped, leader)
	b.must(leader.Restart())
	began, written := time.Now(), b.written.Load()
	b.awaitWritten(rate)
	b.wantNoFailure(b.awaitRedundancy)
	harness.Figure(t, "rebuild after the leader's death", time.Since(began).Seconds(), "s")
	harness.Figure(t, "writes meanwhile", float64(b.written.Load()-written)/1e6/time.Since(began).Seconds(), "MB/s")

	for _, n := range b.Nodes {
		b.avoid(n)
		b.awaitWritten(rate / 2)
		b.checkPeakMemory(n)
		b.must(n.Terminate())
		copied := b.sum("katakv_copied_bytes_total")
		b.awaitWritten(rate * pause.Seconds())
		if b.sum("katakv_retained_log_bytes") == 0 {
			t.Error("no log is retained")
		}
		began = time.Now()
		b.must(n.Start())
		b.wantNoFailure(b.awaitRedundancy)
		harness.Figure(t, fmt.Sprintf("catching up of node %d after %v", n.ID, pause), time.Since(began).Seconds(), "s")
		if b.sum("katakv_copied_bytes_total") != copied {
			t.Errorf("node %d got a snapshot", n.ID)
		}
	}
	stop()
	for _, n := range b.Nodes {
		b.checkPeakMemory(n)
	}
	harness.SameChecksums(t, b.Cluster)
	harness.Eventually(t, func() error {
		if got := b.sum("katakv_retained_log_bytes"); got > 0 {
			return fmt.Errorf("%v bytes are still retained", got)
		}
		return nil
	})
}

// checkPeakMemory applies at full size, where the writes during a copy are several times the memory.
func (b *busyCluster) checkPeakMemory(n *localcluster.Node) {
	b.t.Helper()
	if !require.Full() {
		return
	}
	peakMiB := harness.Memory(b.t, n, "VmHWM") >> 20
	harness.Figure(b.t, fmt.Sprint("peak memory of node ", n.ID), float64(peakMiB), "MiB")
	if peakMiB > 512 {
		b.t.Errorf("node %d used %d MiB, want at most 512", n.ID, peakMiB)
	}
}

// A voter that receives a snapshot keeps its leader in office, but acknowledges no write.
func TestQuorumThatAwaitsASnapshotIsReported(t *testing.T) {
	t.Parallel()
	b, _ := startBusyCluster(t, 16<<20, "--memory", "96MiB", "--copy-rate", "1MiB")
	behind := b.Nodes[2]
	b.must(behind.Kill())
	stop := b.keepWriting(8e6)
	b.awaitWritten(8e6) // several memtables, so that a start does not recover them from the log
	stop()
	for _, n := range b.Nodes[:2] { // they forget the entries that it lacks
		b.must(n.Terminate())
	}
	harness.StartAll(t, b.Cluster)
	b.must(b.entry.Load().WaitAnswering(t.Context()))
	b.awaitCopy()
	leader := b.nodeOfShard(true)
	other := b.Nodes[slices.IndexFunc(b.Nodes, func(n *localcluster.Node) bool { return n != leader && n != behind })]
	b.must(other.Kill())
	harness.Eventually(t, func() error {
		status := harness.RunKatakv(t, "status", "--addr", leader.HTTP)
		if status.Code != 1 || !strings.Contains(status.Stdout, "still receiving its snapshot") {
			return fmt.Errorf("got %+v", status)
		}
		return nil
	})
}

// TestCatchUpSpeed rebuilds a member with 2 GB, idle and under 5 MB/s of writes, and stops one for 30 s.
func TestCatchUpSpeed(t *testing.T) {
	require.Measurement(t)
	const rate = 5e6
	b, _ := startBusyCluster(t, 2e9, "--memory", "512MiB")
	timed := func(name string, step func(*localcluster.Node) (began time.Time)) {
		n := b.nodeOfShard(false)
		b.avoid(n)
		began := step(n)
		b.awaitRedundancy()
		harness.Figure(t, name, time.Since(began).Seconds(), "s")
	}
	rebuild := func(n *localcluster.Node) time.Time {
		began := time.Now()
		b.wipe(n)
		return began
	}
	for range 3 {
		timed("rebuild, idle", rebuild)
		stop := b.keepWriting(rate)
		timed("rebuild at 5 MB/s", rebuild)
		timed("catching up after 30 s", func(n *localcluster.Node) time.Time {
			b.must(n.Kill())
			b.awaitWritten(30 * rate)
			b.must(n.Start())
			return time.Now()
		})
		stop()
	}
}
