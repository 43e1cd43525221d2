package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// watchedTransactions run in one shard, read only, span shards, and run on a workspace.
var watchedTransactions = []string{"INCR {k}n", "GET {k}n", "INCR a; INCR b", "SET a 1; RENAME a b"}

// TestWatchAbsentKey watches an absent key while a client of another node writes.
func TestWatchAbsentKey(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	for database := range 2 {
		watcher, other := dialPush(t, c.Nodes[0].Plain, database), dialPush(t, c.Nodes[1].Plain, database)
		for writes, aborts := range map[string]bool{
			"SET k 1; DEL k":                    true,
			"MULTI; SADD k 1; SREM k 1; EXEC":   true,
			"SET k 1 PX 1":                      true,
			"SET k 1; RENAME k {k}2":            true,
			"MULTI; SET k 1; RENAME k a; EXEC":  true,
			"MSET k 1 a 1; DEL k a":             true,
			"SET k 1; FLUSHDB":                  true,
			"MULTI; SET k 1; FLUSHALL; EXEC":    true,
			"SET {k}2 1; DEL {k}2 k; LPOP k":    false,
			"SET {k}2 1; FLUSHDB; FLUSHALL":     false,
			"MULTI; SET k 1; DISCARD; EXISTS k": false,
		} {
			for _, commands := range watchedTransactions {
				watcher.run("WATCH k")
				other.run(writes)
				awaitAbsent(t, other, "k")
				wantExec(t, watcher, commands, aborts, fmt.Sprintf("database %d, after %s", database, writes))
			}
		}
	}

	watcher, other := dialPush(t, c.Nodes[0].Plain, 0), dialPush(t, c.Nodes[1].Plain, 0)
	watcher.run("WATCH k")
	other.run("SET k 1; DEL k")
	at := slot.Of([]byte("k"))
	for _, s := range harness.View(t, c.Nodes[0]).Shards {
		if s.Slots != nil && s.Slots.Contains(at) {
			harness.Change(t, c, "split", s.ID.String(), fmt.Sprint(int(at)))
		}
	}
	harness.Settled(t, c.Nodes[0])
	wantExec(t, watcher, "INCR {k}n", true, "after a split")
}

// TestWatchExpiringField watches a hash. A field expires without a new revision of its key.
func TestWatchExpiringField(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	watcher, other := dialPush(t, c.Nodes[0].Plain, 0), dialPush(t, c.Nodes[1].Plain, 0)
	for _, commands := range watchedTransactions {
		watcher.run("DEL k; HSETEX k EX 3600 FIELDS 1 late 1; WATCH k")
		wantExec(t, watcher, commands, false, "no field has expired")

		harness.Eventually(t, func() error {
			live := watcher.run("UNWATCH; HSETEX k PX 200 FIELDS 1 brief 1; WATCH k; HEXISTS k brief")
			if live.Int == 0 {
				return errors.New("the field may have expired before WATCH")
			}
			return nil
		})
		harness.Eventually(t, func() error {
			live := other.run("HEXISTS k brief")
			if live.Int != 0 {
				return errors.New("the field has not expired")
			}
			return nil
		})
		wantExec(t, watcher, commands, true, "a field has expired")
	}
}

// TestWatchAbsentKeyAcrossFailover kills the leader between WATCH and EXEC.
func TestWatchAbsentKeyAcrossFailover(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 1})
	leader := 0
	for _, s := range harness.View(t, c.Nodes[0]).Shards {
		if s.Slots != nil {
			leader = int(s.Leader) - 1
		}
	}
	addr := c.Nodes[(leader+1)%3].Plain
	changed, unchanged, other := dialPush(t, addr, 1), dialPush(t, addr, 1), dialPush(t, addr, 1)
	changed.run("WATCH k")
	unchanged.run("WATCH free")
	other.run("SET k 1; DEL k")
	if err := c.Nodes[leader].Kill(); err != nil {
		t.Fatal(err)
	}
	awaitAbsent(t, other, "k")
	wantExec(t, changed, "INCR n", true, "a key that has existed")
	wantExec(t, unchanged, "INCR n", false, "a key that has not")
}

func awaitAbsent(t *testing.T, c *pushConn, key string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if reply := c.run("EXISTS " + key); reply.Kind != resp.KindInt || reply.Int != 0 {
			return fmt.Errorf("EXISTS %s: %+v", key, reply)
		}
		return nil
	})
}

func wantExec(t *testing.T, c *pushConn, commands string, aborts bool, when string) {
	t.Helper()
	want := resp.KindArray
	if aborts {
		want = resp.KindNull
	}
	if got := c.run("MULTI; " + commands + "; EXEC"); got.Kind != want {
		t.Errorf("%s: EXEC of %s: got %v %s, want %v", when, commands, got.Kind, got.Bytes, want)
	}
}

// TestLimitationsAbortTransactions checks transactions that succeed in Redis. Each must either succeed here too, or be
// refused as a whole: no single command may fail for a reason that Redis does not have.
func TestLimitationsAbortTransactions(t *testing.T) {
	t.Parallel()
	c := dialPush(t, harness.Start(t, localcluster.Options{Nodes: 1, Shards: 3}).Nodes[0].Plain, 0)
	for _, limited := range []string{
		"DBSIZE", "RANDOMKEY", "KEYS *", "SCAN 0", "COPY a {a}2 DB 1", "MOVE a 1", "SWAPDB 1 2",
		"RPUSH {a}list 1 2 3 4 5; SORT {a}list BY w*",
		"EVAL redis.call('select',1)_redis.call('get',KEYS[1]) 1 a",
		"EVAL redis.call('flushdb') 1 a", "FLUSHDB; RENAME a b",
	} {
		for _, writes := range []string{"SET a 2", "SET a 2; SET b 2", "SET a 2; COPY a b"} {
			reply := c.run("MULTI; " + writes + "; " + limited + "; EXEC")
			if left := c.run("EXISTS a b").Int; reply.Kind != resp.KindArray && (reply.Kind != resp.KindError || left != 0) {
				t.Errorf("%s; %s: got %v %s, and %d keys were written", writes, limited, reply.Kind, reply.Bytes, left)
			}
			for i, result := range reply.Elems {
				if result.Kind == resp.KindError {
					t.Errorf("%s; %s: command %d failed alone: %s", writes, limited, i+1, result.Bytes)
				}
			}
			c.run("FLUSHALL")
		}
	}
}

// TestFlushInTransactionIsAtomic replaces all keys again and again, while another client reads them.
func TestFlushInTransactionIsAtomic(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	writer, reader := dialPush(t, c.Nodes[0].Plain, 0), dialPush(t, c.Nodes[1].Plain, 0)
	keys := []string{"a", "b", "c"} // one in each shard
	writer.run("SET c 1")
	for i := range 30 {
		sent := writer.send("MULTI; FLUSHDB; SET " + keys[i%3] + " 1; EXEC")
		for range 5 {
			if reply := reader.run("EXISTS " + strings.Join(keys, " ")); reply.Kind == resp.KindInt && reply.Int != 1 {
				t.Fatalf("round %d: %d keys exist, want 1", i, reply.Int)
			}
		}
		for range sent {
			if _, err := writer.next(); err != nil {
				t.Fatal(err)
			}
		}
	}
	harness.SameChecksums(t, c)
}
