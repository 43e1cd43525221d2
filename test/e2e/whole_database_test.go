package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// repeaters are clients that each send one pipeline after the other, until the test ends.
type repeaters struct {
	t       *testing.T
	cluster *localcluster.Cluster
	rounds  []*atomic.Int64
	stopped atomic.Bool
	running sync.WaitGroup
}

func newRepeaters(t *testing.T, c *localcluster.Cluster) *repeaters {
	r := &repeaters{t: t, cluster: c}
	t.Cleanup(r.stop)
	return r
}

// start adds a client on the next node. check, unless nil, gets the last reply of each round. No reply may be an error.
func (r *repeaters) start(pipeline func(round int) [][]any, check func(client.Value) error) {
	conn := harness.Dial(r.t, r.cluster.Nodes[len(r.rounds)%len(r.cluster.Nodes)].Plain)
	rounds := new(atomic.Int64)
	r.rounds = append(r.rounds, rounds)
	r.running.Go(func() {
		for !r.stopped.Load() {
			commands := pipeline(int(rounds.Load()))
			last, err := lastReply(r.t, conn, commands)
			if r.t.Context().Err() != nil {
				return
			}
			if err == nil && check != nil {
				err = check(last)
			}
			if err != nil && !r.stopped.Swap(true) {
				r.t.Errorf("%v: %v", commands, err)
			}
			rounds.Add(1)
		}
		rounds.Add(1 << 32) // ends await
	})
}

// await waits until each client has made more rounds.
func (r *repeaters) await(rounds int64) {
	if !r.stopped.Load() {
		harness.WaitForMore(r.t, rounds, "rounds", r.rounds...)
	}
}

func (r *repeaters) stop() {
	r.stopped.Store(true)
	r.running.Wait()
}

func lastReply(t *testing.T, conn *client.Conn, commands [][]any) (last client.Value, err error) {
	for _, args := range commands {
		err = conn.Send(args...)
		if err != nil {
			return last, err
		}
	}
	err = conn.Flush(t.Context())
	for i := 0; i < len(commands) && err == nil; i++ {
		last, err = conn.Receive(t.Context())
	}
	return last, err
}

func samePipeline(commands ...[]any) func(int) [][]any {
	return func(int) [][]any { return commands }
}

// TestFlushIsAtomic flushes through all nodes at once, while transactions each fill the same number of new keys.
func TestFlushIsAtomic(t *testing.T) {
	const keysPerWriter = 8
	clients := newRepeaters(t, harness.Borrow(t))
	for writer := range 6 {
		transaction := [][]any{{"MULTI"}}
		for k := range keysPerWriter {
			transaction = append(transaction, []any{"INCR", fmt.Sprintf("count:%d:%d", writer, k)})
		}
		clients.start(samePipeline(append(transaction, []any{"EXEC"})...), func(reply client.Value) error {
			for _, count := range reply.Elems {
				if count.Int != reply.Elems[0].Int {
					return fmt.Errorf("got the counts %d and %d, want equal ones", reply.Elems[0].Int, count.Int)
				}
			}
			return nil
		})
	}
	for _, flush := range []string{"FLUSHDB", "FLUSHALL", "FLUSHDB", "FLUSHALL"} {
		clients.start(samePipeline([]any{flush}, []any{"DEBUG", "SLEEP", "0.01"}), nil)
	}
	clients.await(20)
	clients.stop()
}

// TestFlushLocksNothingDuringAnOutage checks that a flush which cannot reach one shard logs no participant on another.
func TestFlushLocksNothingDuringAnOutage(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3, Replicas: 1, ServeArgs: []string{"--request-timeout", "1s"}})
	home := masters(t, c)[c.Nodes[0].Cluster]
	key, conn := slot.Range{First: home, Last: home}.Key("kept"), harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "SET", key, "x")
	appliedIndex := func() int64 {
		if harness.Do(t, conn, "GET", key).IsNull() {
			t.Fatal("the flush has deleted a key")
		}
		return harness.Do(t, conn, "KATA", "LAST").Elems[0].Elems[3].Int
	}
	check(t, c.Nodes[2].Kill())
	harness.Eventually(t, func() error { // a shard also logs entries of its own
		before := appliedIndex()
		_, err := conn.Do(t.Context(), "FLUSHALL")
		if err == nil || !strings.Contains(err.Error(), "CLUSTERDOWN") {
			return fmt.Errorf("got %w, want CLUSTERDOWN", err)
		}
		if after := appliedIndex(); after != before {
			return fmt.Errorf("the log has grown from %d to %d", before, after)
		}
		return nil
	})
}

// TestSlowListingSurvivesLeaderMoves reads a listing that exceeds the sockets' buffers only after all leaders have moved.
func TestSlowListingSurvivesLeaderMoves(t *testing.T) {
	t.Parallel()
	const keys = 200
	c := harness.Start(t, localcluster.Options{Nodes: 2, Replicas: 2, Shards: clusterPortShards})
	leadAll(t, c, c.Nodes[0])
	(&harness.Bulk{Count: keys, ValueBytes: 64 << 10, Prefix: "key:"}).Write(t, c.Nodes[0])
	answer, err := http.Get("http://" + c.Nodes[0].HTTP + "/v1/kv")
	check(t, err)
	defer answer.Body.Close()
	leadAll(t, c, c.Nodes[1])
	body, err := io.ReadAll(answer.Body)
	check(t, err)
	lines := slices.Collect(bytes.Lines(body))
	last := string(lines[len(lines)-1])
	if len(lines) != keys+1 || !strings.Contains(last, `"end":true`) || !strings.Contains(last, `"snapshotLost":true`) {
		t.Errorf("got %d records and %.300s, want %d and an end without the snapshot", len(lines)-1, last, keys)
	}
}

// movingKeys is how many keys startMovers keeps in database 0.
const movingKeys = 4

// startMovers starts clients that move keys between shards atomically, and one whose keys keep expiring in database 1.
func startMovers(t *testing.T, clients *repeaters) {
	conn := harness.Dial(t, clients.cluster.Nodes[0].Plain)
	for mover := range movingKeys {
		name := func(round int) string { return fmt.Sprintf("moving:%d:%d", mover, round) }
		harness.Do(t, conn, "SET", name(0), "x")
		clients.start(func(round int) [][]any {
			if mover%2 == 0 {
				return [][]any{{"RENAME", name(round), name(round + 1)}}
			}
			return [][]any{{"MULTI"}, {"DEL", name(round)}, {"SET", name(round + 1), "x"}, {"EXEC"}}
		}, nil)
	}
	clients.start(func(round int) [][]any { return [][]any{{"KATA", "IN", 1, "SET", round, "x", "PX", 50}} }, nil)
}

func wantCount(count func(client.Value) int, least, most int) func(client.Value) error {
	return func(reply client.Value) error {
		got := count(reply)
		if got < least || got > most {
			return fmt.Errorf("got %d keys, want %d to %d", got, least, most)
		}
		return nil
	}
}

func integerOf(reply client.Value) int { return int(reply.Int) }
func lengthOf(reply client.Value) int  { return len(reply.Elems) }

func TestListingsSeeOneSnapshot(t *testing.T) {
	c := harness.Borrow(t)
	clients := newRepeaters(t, c)
	startMovers(t, clients)
	scanned := func(reply client.Value) int { return lengthOf(reply.Elems[1]) }
	reported := func(reply client.Value) (keys int) {
		_, line, _ := strings.Cut(reply.Text(), "db0:keys=")
		_, _ = fmt.Sscanf(line, "%d", &keys) // a missing line leaves zero
		return keys
	}
	clients.start(samePipeline([]any{"DBSIZE"}), wantCount(integerOf, movingKeys, movingKeys))
	clients.start(samePipeline([]any{"KEYS", "moving:*"}), wantCount(lengthOf, movingKeys, movingKeys))
	clients.start(samePipeline([]any{"SCAN", 0, "COUNT", 100}), wantCount(scanned, movingKeys, movingKeys))
	clients.start(samePipeline([]any{"INFO", "keyspace"}), wantCount(reported, movingKeys, movingKeys))
	for round := range 20 {
		answer, err := harness.HTTPDo(http.MethodGet, c.Nodes[1].HTTP, []string{"/v1/kv", "/v1/kv?limit=9"}[round%2], nil)
		if err != nil || bytes.Count(answer.Body, []byte("moving:")) != movingKeys {
			t.Fatalf("got the listing %s (%v), want %d keys", answer.Body, err, movingKeys)
		}
	}
	clients.await(20)
	clients.stop()
}

// TestListingsSeeWritesInOrder has a client that always creates its next key before it deletes the last one.
func TestListingsSeeWritesInOrder(t *testing.T) {
	c := harness.Borrow(t)
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", 0, "x")
	clients := newRepeaters(t, c)
	clients.start(func(round int) [][]any { return [][]any{{"SET", round + 1, "x"}, {"DEL", round}} }, nil)
	found := func(reply client.Value) int { return min(len(reply.Bytes), 1) }
	clients.start(samePipeline([]any{"RANDOMKEY"}), wantCount(found, 1, 1))
	clients.start(samePipeline([]any{"KEYS", "*"}), wantCount(lengthOf, 1, 2))
	clients.await(50)
	clients.stop()
}

func TestListingsInTransactionsAreIsolated(t *testing.T) {
	clients := newRepeaters(t, harness.Borrow(t))
	startMovers(t, clients)
	last := func(count func(client.Value) int) func(client.Value) int {
		return func(reply client.Value) int { return count(reply.Elems[len(reply.Elems)-1]) }
	}
	clients.start(samePipeline([]any{"MULTI"}, []any{"DBSIZE"}, []any{"EXEC"}),
		wantCount(last(integerOf), movingKeys, movingKeys+1))
	clients.start(samePipeline([]any{"EVAL_RO", "return redis.call('keys', 'moving:*')", 0}),
		wantCount(lengthOf, movingKeys, movingKeys))
	const readListed = "return redis.call('mget', unpack(redis.call('keys', 'moving:*')))"
	present := func(reply client.Value) int { return len(slices.DeleteFunc(reply.Elems, client.Value.IsNull)) }
	clients.start(samePipeline([]any{"EVAL_RO", readListed, 0}), wantCount(present, movingKeys, movingKeys))
	// Each of these clients creates its key only if no other has one.
	const claim = `redis.call('del', KEYS[1])
		local owners = #redis.call('keys', 'owner:*')
		if owners == 0 and ARGV[1] == '0' then redis.call('set', KEYS[1], 'x') end
		return owners + redis.call('exists', KEYS[1])`
	for owner := range 3 {
		clients.start(func(round int) [][]any {
			return [][]any{{"EVAL", claim, 1, fmt.Sprint("owner:", owner), round % 2}}
		}, wantCount(integerOf, 0, 1))
	}
	clients.await(10)
	clients.stop()
}

// A shard that has many other keys answers a listing in several steps.
func TestListingsOfOneShardSeeOneSnapshot(t *testing.T) {
	const others = 3000
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	fill := []any{"MSET"}
	for i := range others {
		fill = append(fill, i, "x")
	}
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), fill...)
	clients := newRepeaters(t, c)
	startMovers(t, clients)
	scanned := func(reply client.Value) int { return lengthOf(reply.Elems[1]) }
	scan := []any{"SCAN", 0, "MATCH", "moving:*", "COUNT", 2 * others}
	clients.start(samePipeline(scan), wantCount(scanned, movingKeys, movingKeys))
	for range 50 {
		answer, err := harness.HTTPDo(http.MethodGet, c.Nodes[0].HTTP, "/v1/kv?prefix=moving:", nil)
		if err != nil || bytes.Count(answer.Body, []byte("moving:")) != movingKeys {
			t.Fatalf("got the listing %s (%v), want %d keys", answer.Body, err, movingKeys)
		}
	}
	clients.await(100)
	clients.stop()
}
