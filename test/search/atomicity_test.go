package search

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// Documents move between shards, and amounts between documents, without a pause. Every search must find each document
// once, and the same sum.
func TestSearchesSeeWholeTransactions(t *testing.T) {
	const movers, accounts = 3, 4
	c := harness.Start(t, localcluster.Options{Shards: 4})
	harness.SpreadLeaders(t, c)
	r := rotate(t, 0, c.Nodes...)
	r.want("OK", "FT.CREATE idx PREFIX 1 doc: SCHEMA w TEXT t TAG n NUMERIC "+
		"v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
	for id := range movers {
		r.want(4, "HSET doc:m%d:0 w word t m%[1]d n 1 v AAAA", id)
	}
	for id := range accounts {
		r.want(4, "HSET doc:a%d w word t a n 10 v AAAA", id)
	}

	var done, failed atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer done.Store(true)
	var counters []*atomic.Int64
	repeat := func(step func(r *rotation, round int) error) {
		r, count := rotate(t, 0, c.Nodes[len(counters)%len(c.Nodes)]), new(atomic.Int64)
		counters = append(counters, count)
		clients.Go(func() {
			for round := 0; !done.Load(); round++ {
				err := step(r, round)
				count.Add(1)
				if err != nil && !failed.Swap(true) {
					t.Error(err)
				}
			}
		})
	}
	for id := range movers {
		repeat(func(r *rotation, round int) error {
			return untilAccepted(func() error {
				return r.check("OK", "KATA ONCE m%d-%d RENAME doc:m%[1]d:%[2]d doc:m%[1]d:%[3]d", id, round, round+1)
			})
		})
	}
	repeat(func(r *rotation, round int) error {
		r.send("MULTI")
		r.send("HINCRBY doc:a%d n 7", round%accounts)
		r.send("HINCRBY doc:a%d n -7", (round+1)%accounts)
		r.send("EXEC") // the sum is the same whatever the outcome
		return nil
	})
	for command, want := range map[string]string{
		"FT.SEARCH idx word LIMIT 0 0":                        "(7)",
		"FT.AGGREGATE idx * GROUPBY 0 REDUCE SUM 1 @n AS sum": "(1 (sum 43))",
		"FT.TAGVALS idx t":                                    "(a m0 m1 m2)",
		"FT.HYBRID idx SEARCH word VSIM @v AAAA LOAD 1 @n GROUPBY 0 REDUCE SUM 1 @n AS sum": "(sum 43)",
	} {
		repeat(func(r *rotation, _ int) error {
			reply, err := r.conns[0].Do(t.Context(), dialogArgs(command)...)
			got := replyLine(reply)
			if err == nil && !strings.Contains(got, want) {
				return fmt.Errorf("%s: got %s, want %s", command, got, want)
			}
			return err
		})
	}
	repeat(func(*rotation, int) error {
		a, err := harness.HTTPDo("POST", c.Nodes[0].HTTP, "/v1/search", []byte(`{"index":"idx","return":["n"]}`))
		if err == nil && strings.Count(string(a.Body), `"key"`) != movers+accounts {
			return fmt.Errorf("HTTP: got %s", a.Body)
		}
		return err
	})

	for _, change := range [][]string{nil, {"split", "s1"}, {"lead", "s2", "n1"}, {"lead", "s2", "n2"}} {
		if change != nil {
			harness.Change(t, c, change...)
		}
		harness.WaitForMore(t, 4, "requests", counters...)
	}
}

// untilAccepted repeats an idempotent write while a change of the cluster makes it fail.
func untilAccepted(write func() error) error {
	for {
		err := write()
		text := fmt.Sprint(err)
		isTransient := strings.Contains(text, "TRYAGAIN") || strings.Contains(text, "UNKNOWN")
		if !isTransient {
			return err
		}
	}
}
