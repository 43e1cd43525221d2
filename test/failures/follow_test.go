package failures_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestClusterFollowsAnother lets a cluster follow another one while clients write there, and while nodes of both die.
// Then it becomes the first one.
func TestClusterFollowsAnother(t *testing.T) {
	first, second := harness.Start(t, localcluster.Options{Nodes: 1}), harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	harness.Change(t, first, "set", "feed=true")
	writers := startRedisWriters(t, redisPlace{addr: first.Nodes[0].Plain, prefix: "{t}"})
	harness.Change(t, second, "set", "follow=katakv://"+first.Nodes[0].Plain)
	awaitFollowed(t, second, time.Now())
	checkTransactions(t, first.Nodes[0].Plain, second.Nodes[0].Plain)
	conn := harness.Dial(t, second.Nodes[0].Plain)
	var refused *client.ReplyError
	if _, err := conn.Do(t.Context(), "SET", "a", 1); !errors.As(err, &refused) || refused.Prefix != "READONLY" {
		t.Errorf("a write is answered by %v", err)
	}
	if info := harness.Do(t, conn, "INFO", "replication").Text(); !strings.Contains(info, "role:slave") {
		t.Errorf("INFO says %s", info)
	}
	for _, c := range []*localcluster.Cluster{first, second} {
		if err := c.Nodes[0].Kill(); err != nil {
			t.Fatal(err)
		}
		if err := c.Nodes[0].Start(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
		writers.waitFor(t, 300)
	}
	writers.stop()
	awaitFollowed(t, second, time.Now())
	wantSameData(t, second.Nodes[0].Plain, first.Nodes[0].Plain)

	harness.Change(t, second, "set", "follow=none")
	harness.Do(t, harness.Dial(t, second.Nodes[0].Plain), "SET", "a", 1)
}

// checkTransactions changes several keys together, again and again, and checks that who reads them in another cluster,
// which follows this one, never sees half of a transaction. Single changes of the same keys come between.
func checkTransactions(t *testing.T, first, second string) {
	const transactions, database = 300, 4 // the other writers swap and flush databases 2 and 3
	names := map[int][]string{0: {"{pair}a", "{pair}b", "{pair}c"}, database: {"a", "b", "c"}}
	var writers sync.WaitGroup
	defer writers.Wait()
	for n, keys := range names {
		conn := harness.Dial(t, first)
		harness.Do(t, conn, "SELECT", n)
		writers.Go(func() {
			for i := range transactions {
				for _, args := range [][]any{
					{"MULTI"},
					{"SET", keys[0], i},
					{"HSET", keys[1], "n", i},
					{"RPUSH", keys[2], i},
					{"LTRIM", keys[2], -3, -1},
					{"EXEC"},
					{"HSET", keys[1], "other", i},
				} {
					if _, err := conn.Do(t.Context(), args...); err != nil {
						t.Errorf("%v: %v", args, err)
						return
					}
				}
			}
		})
	}
	readers, seen := map[int]*client.Conn{}, map[string]bool{}
	for n := range names {
		readers[n] = harness.Dial(t, second)
		harness.Do(t, readers[n], "SELECT", n)
	}
	harness.Eventually(t, func() (err error) {
		for n, keys := range names {
			harness.Do(t, readers[n], "MULTI")
			harness.Do(t, readers[n], "GET", keys[0])
			harness.Do(t, readers[n], "HGET", keys[1], "n")
			harness.Do(t, readers[n], "LINDEX", keys[2], -1)
			values := harness.Do(t, readers[n], "EXEC").Elems
			text := values[0].Text()
			if text != values[1].Text() || text != values[2].Text() {
				t.Fatalf("database %d has half of a transaction: %v", n, values)
			}
			if seen[fmt.Sprint(n, " ", text)] = true; text != strconv.Itoa(transactions-1) {
				err = fmt.Errorf("database %d has only %s of %d transactions", n, text, transactions)
			}
		}
		return err
	})
	t.Logf("%d states seen", len(seen))
}

// awaitFollowed waits until a cluster has all that the one which it follows had at a time.
func awaitFollowed(t *testing.T, c *localcluster.Cluster, at time.Time) {
	t.Helper()
	harness.Eventually(t, func() error {
		answer, err := harness.HTTPDo("GET", c.Nodes[0].HTTP, "/v1/cluster", nil)
		if err != nil {
			return err
		}
		var view struct {
			FollowedUntil time.Time
			FollowProblem string
		}
		if err := json.Unmarshal(answer.Body, &view); err != nil {
			return err
		}
		if !view.FollowedUntil.After(at) {
			return fmt.Errorf("it has everything until %v: %s", view.FollowedUntil, view.FollowProblem)
		}
		return nil
	})
}
