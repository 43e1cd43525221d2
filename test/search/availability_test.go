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
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// fillDocuments creates the index of countSeeded, and writes documents. Their prefix is not that of a [history].
func fillDocuments(t *testing.T, n *localcluster.Node, documents int) {
	rotate(t, 0, n).want("OK", "FT.CREATE other PREFIX 1 bulk: SCHEMA t TAG")
	numbers := make([]int, documents)
	for i := range numbers {
		numbers[i] = i
	}
	err := harness.ExchangeAll(n.Plain, numbers, func(conn *client.Conn, part []int) ([]int, error) {
		for _, i := range part {
			if err := conn.Send("HSET", fmt.Sprint("bulk:", i), "t", "a"); err != nil {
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
			writer.send("HSET bulk:%d t a,v%d", i*7919%s.documents, i) // the count is the same whatever the outcome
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
	// This memory keeps 32 MiB of log entries, and the disk 256 MiB more. Beyond that a node gets a snapshot.
	const ballastMiB = 310
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: harness.Sized(2, 0), ServeArgs: []string{"--memory", "384MiB"}})
	s := &steadySearches{t: t, documents: harness.Sized(16_000, 200_000)}
	fillDocuments(t, c.Nodes[0], s.documents)
	h := newHistory(t) // its two indexes are so small that one step could rebuild them
	h.start(c)

	s.during(c.Nodes[0], func() {
		harness.Join(t, c)
		wantCopies(t, harness.Join(t, c))
		wantCopies(t, c.Nodes[1])
		wantNoRebuilds(t, c)
	})
	h.stop()
	h.start(c) // on all three nodes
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
			harness.WaitReady(t, c) // readiness does not include the indexes
			harness.Change(t, c, "status", "--wait")
			if harness.Metric(t, n, "katakv_search_index_copies_total") == 0 {
				t.Errorf("status --wait has returned before node %d had copied its index", n.ID)
			}
			h.advance()
			wantNoRebuilds(t, c)
		})
	}
	s.during(c.Nodes[1], func() {
		fourth := harness.Join(t, c)
		harness.Change(t, c, "drain", "n1", "--wait")
		wantCopies(t, fourth)
		h.advance()
		wantNoRebuilds(t, c)
	})
	h.verify(c)
	require.Figure(t, "longest search", float64(s.longest.Milliseconds()), "ms")
}

// Without other replicas, a move must wait until its target has the index.
func TestSoleReplicaMovesWithItsIndex(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Replicas: 1})
	s := &steadySearches{t: t, documents: 12_000}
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

func TestSearchFindsAndRepairsADamagedSegment(t *testing.T) {
	const documents = 100
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Replicas: 1})
	n, r := c.Nodes[0], rotate(t, 0, c.Nodes...)
	fillDocuments(t, n, documents)
	r.want(documents, countSeeded)
	if err := errors.Join(n.Terminate(), n.Start()); err != nil { // so that all segments are in files
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	r = rotate(t, 0, n)
	harness.Eventually(t, func() error { // a merge may replace the files before the search
		r.want(documents, countSeeded)
		files, _ := filepath.Glob(filepath.Join(n.Data, "state", "search", "*.seg"))
		for _, name := range files {
			overwriteMiddle(name)
		}
		if r.want(documents, countSeeded); harness.Metric(t, n, "katakv_search_indexes_damaged_total") == 0 {
			return errors.New("no search has found the damage")
		}
		return nil
	})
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
