package search

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// rotation sends each command through the next node.
type rotation struct {
	t     *testing.T
	conns []*client.Conn
	sent  int
}

func rotate(t *testing.T, database int, nodes ...*localcluster.Node) *rotation {
	r := &rotation{t: t}
	for _, n := range nodes {
		r.conns = append(r.conns, harness.Dial(t, n.Plain))
		harness.Do(t, r.conns[len(r.conns)-1], "SELECT", database)
	}
	return r
}

// send returns the reply, or the error, as text. The elements of an array are sorted.
func (r *rotation) send(format string, values ...any) string {
	var args []any
	for word := range strings.FieldsSeq(fmt.Sprintf(format, values...)) {
		args = append(args, word)
	}
	r.sent++
	v, err := r.conns[r.sent%len(r.conns)].Do(r.t.Context(), args...)
	if err != nil {
		return err.Error()
	}
	if len(v.Elems) == 0 {
		return v.Text()
	}
	var texts []string
	for _, e := range v.Elems {
		texts = append(texts, e.Text())
	}
	slices.Sort(texts)
	return strings.Join(texts, " ")
}

// check compares the reply with want. After a "~", want is a part of the reply, in lower case.
func (r *rotation) check(want any, format string, values ...any) error {
	got := r.send(format, values...)
	if part, cut := strings.CutPrefix(fmt.Sprint(want), "~"); got == part || cut && strings.Contains(strings.ToLower(got), part) {
		return nil
	}
	return fmt.Errorf("%.200s: got %.300q, want %v", fmt.Sprintf(format, values...), got, want)
}

func (r *rotation) want(want any, format string, values ...any) {
	r.t.Helper()
	if err := r.check(want, format, values...); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rotation) await(want any, format string, values ...any) {
	r.t.Helper()
	harness.Eventually(r.t, func() error { return r.check(want, format, values...) })
}

// seed creates the index idx with the alias other, and documents.
func (r *rotation) seed(documents int) {
	r.t.Helper()
	r.want("OK", "FT.CREATE idx PREFIX 1 doc: SCHEMA t TAG")
	r.want("OK", "FT.ALIASADD other idx")
	for i := range documents {
		r.want(1, "HSET doc:%d t a", i)
	}
}

const countSeeded = "FT.SEARCH other @t:{a} LIMIT 0 0"

func awaitIndexCount(t *testing.T, want float64, nodes ...*localcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		harness.Eventually(t, func() error {
			got, building := harness.Metric(t, n, "katakv_search_indexes"), harness.Metric(t, n, "katakv_search_indexes_building")
			if got != want || building != 0 {
				return fmt.Errorf("node %d has %v indexes and builds %v, want %v", n.ID, got, building, want)
			}
			return nil
		})
	}
}

func TestEveryNodeActsOnDefinitionsAtOnce(t *testing.T) {
	r := rotate(t, 0, harness.Borrow(t).Nodes...)
	r.want(2, "HSET doc:1 t a n 5")
	for range 9 { // an iteration's number of commands is no multiple of the number of nodes
		r.seed(0)
		r.want("~index already exists", "FT.CREATE idx SCHEMA t TAG")
		r.want(1, countSeeded)
		r.want("OK", "FT.ALTER idx SCHEMA ADD n NUMERIC")
		r.want(1, "FT.SEARCH other * FILTER n 5 5 LIMIT 0 0")
		r.want("OK", "FT.CREATE empty PREFIX 1 none: SCHEMA t TAG")
		r.want("OK", "FT.ALIASUPDATE other empty")
		r.want(0, countSeeded)
		r.want("OK", "FT.DROPINDEX empty")
		r.want("~no such index", countSeeded)
		r.want("idx", "FT._LIST")
		r.want("OK", "FT.DROPINDEX idx")
	}
}

func TestIndexesBelongToDatabases(t *testing.T) {
	c := harness.Borrow(t)
	zero, three, four := rotate(t, 0, c.Nodes...), rotate(t, 3, c.Nodes...), rotate(t, 4, c.Nodes[0])
	zero.seed(20)
	three.seed(2)
	four.want("~no such index", countSeeded)
	four.want(0, "DBSIZE")
	four.seed(4)
	three.want("doc:0 doc:1", "KEYS *")

	zero.want("OK", "SWAPDB 3 4")
	three.want(4, countSeeded)
	four.want(2, countSeeded)

	three.want("OK", "FLUSHDB")
	three.want("~no such index", countSeeded)
	four.want("OK", "MULTI")
	four.want("QUEUED", "FLUSHDB")
	four.want("OK", "EXEC")
	four.want("~no such index", countSeeded)
	zero.want(20, countSeeded)
	three.want("OK", "FLUSHALL")
	zero.want("~no such index", countSeeded)
	awaitIndexCount(t, 0, c.Nodes...)
}

func TestManyIndexesFromAllNodes(t *testing.T) {
	c, each := harness.Borrow(t), harness.Sized(40, 1000)
	var clients sync.WaitGroup
	for _, n := range c.Nodes {
		r := rotate(t, 0, n)
		clients.Go(func() {
			for i := range each {
				if err := r.check("OK", "FT.CREATE %[1]d-%[2]d PREFIX 1 %[1]d-%[2]d: SCHEMA t TAG", n.ID, i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	r := rotate(t, 0, c.Nodes...)
	r.want(1, "HSET 2-7:x t a")
	r.want("1 2-7:x", "FT.SEARCH 2-7 * NOCONTENT")
	awaitIndexCount(t, float64(each*len(c.Nodes)), c.Nodes...)
}

func TestSearchesAndReadsAgreeOnExpiry(t *testing.T) {
	r := rotate(t, 0, harness.Borrow(t).Nodes...)
	r.seed(0)
	for i := range 24 {
		r.want(2, "HSET doc:%d t a u b", i)
		r.want(1, []string{"PEXPIRE doc:%d 20", "HPEXPIRE doc:%d 20 FIELDS 1 t"}[i/12], i)
		reads := []string{countSeeded, fmt.Sprintf("HEXISTS doc:%d t", i)}
		r.await(0, "%s", reads[i%2])
		r.want(0, "%s", reads[1-i%2])
	}
	// No read of the key moves its shard's clock here. The timer is in another shard, and expires later.
	for range 6 {
		r.want(1, "HSET doc:x t a")
		r.want(1, "PEXPIRE doc:x 10")
		r.want("OK", "SET timer 1 PX 30")
		r.await(0, "EXISTS timer")
		r.want(0, countSeeded)
	}
}

// Each client counts the documents of its cross-shard transactions, which are acknowledged before they are applied.
func TestSearchesSeeTransactionsWhileTheClusterChanges(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 3})
	harness.SpreadLeaders(t, c)
	rotate(t, 0, c.Nodes...).seed(0)
	var checked atomic.Int64
	var done atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer done.Store(true)
	for id := range 3 {
		writer, reader := rotate(t, 0, c.Nodes[id%2]), rotate(t, 0, c.Nodes[:2]...)
		clients.Go(func() {
			for version := 0; !done.Load(); version++ {
				writer.send("MULTI")
				for i := range 8 {
					writer.send("HSET doc:%d:%d t c%[1]dv%[3]d", id, i, version)
				}
				if reply := writer.send("EXEC"); strings.Trim(reply, "01 ") != "" {
					t.Logf("EXEC: %s", reply)
					id += 3 // its outcome may be unknown
					continue
				}
				if err := reader.check(8, "FT.SEARCH idx @t:{c%dv%d} LIMIT 0 0", id, version); err != nil {
					t.Error(err)
				}
				checked.Add(1)
			}
		})
	}
	for _, change := range []func(){
		func() { harness.Change(t, c, "split", "s3") }, // it has the definitions
		func() { harness.Change(t, c, "split", "s1") },
		func() { awaitIndexCount(t, 1, harness.Join(t, c)); harness.Settled(t, c.Nodes[0]) },
		func() { _ = c.Nodes[3].Pause() },
		func() { _ = c.Nodes[3].Resume(); harness.Settled(t, c.Nodes[0]) },
		func() { _ = c.Nodes[2].Kill() },
	} {
		change()
		harness.WaitForMore(t, 100, "searches", &checked)
	}
}

// Only one node has the definitions, and no search tells the others.
func TestIdleNodesLearnOfDefinitions(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 3, Replicas: 1})
	shards := harness.View(t, c.Nodes[0]).Shards
	holder := int(shards[len(shards)-1].Leader) - 1
	r, other := rotate(t, 0, c.Nodes[holder]), c.Nodes[(holder+1)%len(c.Nodes)]
	r.seed(10)
	awaitIndexCount(t, 1, c.Nodes...)
	if err := other.Terminate(); err != nil {
		t.Fatal(err)
	}
	r.want("OK", "FT.DROPINDEX idx")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	awaitIndexCount(t, 0, c.Nodes...)
}

// Database 3 is one shard, so two of the three nodes get its answer over the network.
func TestLargeAnswersBetweenNodes(t *testing.T) {
	if !require.Full() {
		t.Skip("writes 70 MiB: only in a full run")
	}
	c := harness.Start(t, localcluster.Options{Shards: 1, Replicas: 1})
	r, value := rotate(t, 3, c.Nodes...), strings.Repeat("v", 1<<20)
	r.seed(0)
	for i := range 70 {
		harness.Do(t, r.conns[0], "HSET", fmt.Sprint("doc:", i), "t", "a", "v", value)
	}
	complete := 0
	for _, conn := range r.conns {
		if got := harness.Do(t, conn, "FT.SEARCH", "idx", "*", "LIMIT", 0, 20); len(got.Elems) != 41 {
			t.Errorf("got %d elements", len(got.Elems))
		}
		for command, want := range map[string]int{"FT.AGGREGATE idx * LOAD 1 @v": 71, "FT.SEARCH idx * LIMIT 0 70": 141} {
			if got, err := conn.Do(t.Context(), dialogArgs(command)...); len(got.Elems) == want {
				complete++
			} else if !strings.Contains(fmt.Sprint(err), "60 MiB from one shard that another node leads") {
				t.Errorf("%s: got %d elements and %v", command, len(got.Elems), err)
			}
		}
	}
	if complete != 2 {
		t.Errorf("got %d complete results, want the two of the shard's leader", complete)
	}
	r.want(70, countSeeded)
}

func TestSearchesContinueAfterAlter(t *testing.T) {
	const documents = 4000
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	r := rotate(t, 1, c.Nodes...)
	r.seed(0)
	const fill = "for i = ARGV[1], ARGV[1] + 999 do redis.call('HSET', 'doc:' .. i, 't', 'a', 'w', ARGV[2]) end return 0"
	for first := 0; first < documents; first += 1000 {
		harness.Do(t, r.conns[0], "EVAL", fill, 0, first, strings.Repeat("some words ", 300))
	}
	r.want(documents, countSeeded)
	r.want("OK", "FT.ALTER idx SCHEMA ADD w TEXT")
	r.want("OK", "FT.ALTER idx SCHEMA ADD n NUMERIC")
	r.want("idx", "FT._LIST")
	for i := range 20 {
		r.want(1, "DEL doc:%d", i)
		r.want(documents-1-i, countSeeded)
	}
	r.want(documents-20, "FT.SEARCH idx words LIMIT 0 0")
	awaitIndexCount(t, 1, c.Nodes...) // the previous definition is dropped
}
