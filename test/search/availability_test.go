package search

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/require"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// fillDocuments writes documents for the index of [rotation.seed].
func fillDocuments(t *testing.T, n *localcluster.Node, documents int) {
	numbers := make([]int, documents)
	for i := range numbers {
		numbers[i] = i
	}
	err := harness.ExchangeAll(n.Plain, numbers, func(conn *client.Conn, part []int) ([]int, error) {
		for _, i := range part {
			if err := conn.Send("HSET", fmt.Sprint("doc:", i), "t", "a"); err != nil {
				return part, err
			}
		}
		return harness.Receive(conn, part, nil)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// steadySearches changes documents and counts them, through a node that the test keeps running.
type steadySearches struct {
	t         *testing.T
	documents int
	searches  atomic.Int64
	longest   time.Duration
}

// during runs the clients while change does.
func (s *steadySearches) during(through *localcluster.Node, change func()) {
	var done atomic.Bool
	var clients sync.WaitGroup
	writer, reader := rotate(s.t, 0, through), rotate(s.t, 0, through)
	clients.Go(func() {
		for i := 0; !done.Load(); i++ {
			writer.send("HSET doc:%d t a,v%d", i*7919%s.documents, i) // the count is the same whatever the outcome
		}
	})
	clients.Go(func() {
		for ; !done.Load(); s.searches.Add(1) {
			began := time.Now()
			if err := reader.check(s.documents, countSeeded); err != nil {
				s.t.Error(err)
			}
			s.longest = max(s.longest, time.Since(began))
			time.Sleep(10 * time.Millisecond) // real time: paced load
		}
	})
	defer clients.Wait()
	defer done.Store(true)
	change()
	harness.WaitForMore(s.t, 20, "searches", &s.searches)
}

func wantCopies(t *testing.T, n *localcluster.Node) {
	t.Helper()
	harness.Eventually(t, func() error {
		if harness.Metric(t, n, "katakv_search_index_copies_total") == 0 {
			return fmt.Errorf("node %d has copied no index", n.ID)
		}
		return nil
	})
}

func wantNoRebuilds(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	harness.Settled(t, c.Nodes[0])
	for _, n := range c.Nodes {
		if rebuilds := harness.Metric(t, n, "katakv_search_index_rebuilds_total"); rebuilds > 0 {
			t.Errorf("node %d has rebuilt %v indexes", n.ID, rebuilds)
		}
	}
}

func TestIndexesAreCopiedThroughGrowthRestartsAndADrain(t *testing.T) {
	// This memory keeps 32 MiB of log entries. Each shard needs more documents than one step of a backfill takes.
	const ballastMiB = 40
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: harness.Sized(2, 0), ServeArgs: []string{"--memory", "384MiB"}})
	s := &steadySearches{t: t, documents: harness.Sized(16_000, 200_000)}
	rotate(t, 0, c.Nodes...).seed(0)
	fillDocuments(t, c.Nodes[0], s.documents)

	s.during(c.Nodes[0], func() {
		harness.Join(t, c)
		wantCopies(t, harness.Join(t, c))
		wantCopies(t, c.Nodes[1])
		wantNoRebuilds(t, c)
	})
	for i, n := range c.Nodes {
		other := c.Nodes[(i+1)%len(c.Nodes)]
		s.during(other, func() {
			if err := n.Terminate(); err != nil {
				t.Fatal(err)
			}
			conn, ballast := harness.Dial(t, other.Plain), strings.Repeat("x", 1<<20-1)
			for i := range ballastMiB {
				harness.DoIdempotent(t, conn, "SET", "ballast", ballast[i:])
			}
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
			harness.WaitReady(t, c)
			wantNoRebuilds(t, c)
			if harness.Metric(t, n, "katakv_search_index_copies_total") == 0 {
				t.Errorf("status --wait has returned before node %d had copied its index", n.ID)
			}
		})
	}
	s.during(c.Nodes[1], func() {
		fourth := harness.Join(t, c)
		harness.Change(t, c, "drain", "n1", "--wait")
		wantCopies(t, fourth)
		wantNoRebuilds(t, c)
	})
	require.Figure(t, "longest search", float64(s.longest.Milliseconds()), "ms")
}

// Without other replicas, a move must wait until its target has the index.
func TestSoleReplicaMovesWithItsIndex(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Replicas: 1})
	s := &steadySearches{t: t, documents: 12_000}
	rotate(t, 0, c.Nodes...).seed(0)
	fillDocuments(t, c.Nodes[0], s.documents)
	target := harness.Join(t, c)
	s.during(target, func() { harness.Change(t, c, "drain", "n1", "--wait") })
	wantCopies(t, target)
	wantNoRebuilds(t, c)
}

func TestAuditFindsAndRepairsADamagedSegment(t *testing.T) {
	const documents = 12_000
	c := harness.Start(t, localcluster.Options{Shards: 1})
	r, damaged := rotate(t, 0, c.Nodes...), c.Nodes[1]
	r.seed(0)
	fillDocuments(t, c.Nodes[0], documents)
	harness.Eventually(t, func() error { // a merge may replace the file before the audit
		files, _ := filepath.Glob(filepath.Join(damaged.Data, "state", "search", "*.seg"))
		for _, name := range files {
			overwriteMiddle(name)
		}
		audit := harness.RunKatakv(t, "audit", "s1", "--addr", c.Nodes[0].HTTP)
		if audit.Code != 1 || !strings.Contains(audit.Stdout, "DAMAGED search indexes on n2\n") {
			return errors.New(audit.Stdout + audit.Stderr)
		}
		return nil
	})
	wantCopies(t, damaged)
	wantNoRebuilds(t, c)
	harness.Change(t, c, "audit", "s1")
	r.want(documents, countSeeded)
}

// overwriteMiddle damages a file in place, unless it has been deleted.
func overwriteMiddle(name string) {
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil {
		_, _ = file.WriteAt([]byte("damage"), info.Size()/2)
	}
}
