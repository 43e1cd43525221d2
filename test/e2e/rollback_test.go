package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestRollbacks runs its parts on one node with one shard, and on three nodes with several.
func TestRollbacks(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]localcluster.Options{"one node": {Nodes: 1, Shards: 1}, "cluster": {Shards: 4}} {
		t.Run(name, func(t *testing.T) {
			nodes := harness.Start(t, options)
			t.Run("no trace", func(t *testing.T) { testRollbacksLeaveNoTrace(t, nodes) })
			t.Run("retries", func(t *testing.T) { testRetriesAfterRollbacks(t, nodes) })
			t.Run("neighbors", func(t *testing.T) { testRollbacksSpareOthers(t, nodes) })
			t.Run("command line", func(t *testing.T) { testConditionFlags(t, nodes.Nodes[0]) })
		})
	}
}

// keysInQuarters returns a key with a prefix in each quarter of the slots.
func keysInQuarters(prefix string) (keys [4]string) {
	for i, found := 0, 0; found < len(keys); i++ {
		key := prefix + strconv.Itoa(i)
		if at := int(slot.Of([]byte(key))) * len(keys) / katakv.SlotCount; keys[at] == "" {
			keys[at] = key
			found++
		}
	}
	return keys
}

// keysOnEachRoute returns sets of keys in one slot, and in several shards if there are any.
func keysOnEachRoute(prefix string) [][4]string {
	tag := "{" + prefix + "}"
	return [][4]string{{tag + "0", tag + "1", tag + "2", tag + "3"}, keysInQuarters(prefix)}
}

// runOverHTTP sends commands as one transaction, and repeats that while it is refused for now.
func runOverHTTP(t *testing.T, n *localcluster.Node, commands [][]any) harness.HTTPAnswer {
	t.Helper()
	var steps []map[string][]any
	for _, command := range commands {
		steps = append(steps, map[string][]any{"run": command})
	}
	body, _ := json.Marshal(map[string]any{"do": steps}) // strings and numbers can always be encoded
	for {
		answer, err := harness.HTTPDo(http.MethodPost, n.HTTP, "/v1/kv", body)
		if err != nil {
			t.Error(err)
		}
		if answer.Status != http.StatusServiceUnavailable {
			return answer
		}
	}
}

func batchOf(commands [][]any) *client.Batch {
	b := new(client.Batch)
	for _, command := range commands {
		b.Do(command...)
	}
	return b
}

// wantRollback checks that a transaction has failed at a command, or at a condition if command is zero.
func wantRollback(t *testing.T, done bool, err error, command int, key string) {
	t.Helper()
	failure, ok := errors.AsType[*client.RollbackError](err)
	if done || !ok || !errors.Is(err, client.ErrNotApplied) || failure.Command != command || failure.Key != key {
		t.Errorf("got %v, %v, want a rollback at command %d and key %s", done, err, command, key)
	}
}

// failingCommands returns commands that fail on keys[3], which is a word. Between them they take each way to a commit:
// one shard, a participant on each shard, and the executor, from the start or after a shard has tried a script.
func failingCommands(keys [4]string) [][]any {
	const publish = "redis.call('publish', 'news', 'undone') "
	return [][]any{
		{"INCR", keys[3]},
		{"LMOVE", keys[3], keys[1], "LEFT", "LEFT"},
		{"EVAL", publish + "redis.call('del', KEYS[1]) return redis.error_reply('NO way')", 1, keys[3]},
		{"EVAL", publish + "redis.call('set', 'undeclared', 1) return redis.call('incr', KEYS[1])", 1, keys[3]},
		{"KATA", "SET", keys[3], "new", "IF", "ABSENT"},
	}
}

func testRollbacksLeaveNoTrace(t *testing.T, nodes *localcluster.Cluster) {
	first, last := nodes.Nodes[0], nodes.Nodes[len(nodes.Nodes)-1]
	c, conn := open(t, ports(nodes, clusterPort)), harness.Dial(t, first.Plain)
	harness.Change(t, nodes, "set", "feed=true")
	harness.Do(t, conn, "CONFIG", "SET", "notify-keyspace-events", "KA")
	for _, keys := range keysOnEachRoute("trace") {
		harness.DoIdempotent(t, conn, "SET", keys[3], "word")
		var start struct{ Position string }
		if err := json.Unmarshal(ask(t, 200, "GET", last.HTTP, "/v1/changes?follow=false", nil).Body, &start); err != nil {
			t.Fatal(err)
		}
		firstMessages := map[string]string{"news": "kept", "__keyspace@0__:" + keys[0]: "append", "__keyspace@0__:" + keys[1]: "lpush"}
		subscribers, blocked := make(map[string]*client.Conn), dialPatiently(t, last)
		for channel := range firstMessages {
			subscribers[channel] = harness.Dial(t, last.Plain)
			harness.Do(t, subscribers[channel], "SUBSCRIBE", channel)
		}
		if err := errors.Join(blocked.Send("BLPOP", keys[1], 0), blocked.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
		harness.Eventually(t, func() error {
			if info := harness.Do(t, harness.Dial(t, last.Plain), "INFO", "clients").Text(); !strings.Contains(info, "blocked_clients:1") {
				return errors.New("the client is not blocked yet")
			}
			return nil
		})

		for _, failing := range failingCommands(keys) {
			commands := [][]any{{"SET", keys[0], "undone"}, {"RPUSH", keys[1], "undone"}, failing, {"SET", keys[2], "undone"}}
			answer := runOverHTTP(t, first, commands)
			if want := fmt.Sprintf(`"outcome":"not-applied","operation":3,"key":%q`, keys[3]); answer.Status/100 != 4 ||
				!strings.Contains(string(answer.Body), want) {
				t.Errorf("%v: got %d %s", failing, answer.Status, answer.Body)
			}
			done, err := c.Transact(t.Context(), batchOf(commands))
			wantRollback(t, done, err, 3, keys[3])
		}
		// Beside a KATA command, a script runs in a participant.
		done, err := c.Transact(t.Context(), batchOf([][]any{{"KATA", "SET", keys[0], "undone"}, failingCommands(keys)[2]}))
		wantRollback(t, done, err, 2, keys[3])
		if n := harness.Do(t, conn, "EXISTS", keys[0], keys[1], keys[2], "undeclared").Int; n != 0 {
			t.Fatalf("%d keys were written", n)
		}
		harness.WantGet(t, first.Plain, keys[3], "word")

		// Events, messages and changes keep their order, so those of rolled-back writes would come before these.
		harness.Do(t, conn, "APPEND", keys[0], "kept")
		harness.Do(t, conn, "LPUSH", keys[1], "kept")
		harness.Do(t, conn, "PUBLISH", "news", "kept")
		if popped, err := blocked.Receive(t.Context()); err != nil || popped.Elems[1].Text() != "kept" {
			t.Errorf("the blocked client got %v, %v", popped, err)
		}
		for channel, message := range firstMessages {
			wantPushed(t, subscribers[channel], fmt.Sprintf("[message %s %s]", channel, message))
		}
		harness.Eventually(t, func() error {
			changes := string(ask(t, 200, "GET", last.HTTP, "/v1/changes?follow=false&values=true&after="+start.Position, nil).Body)
			if strings.Contains(changes, "undone") || strings.Contains(changes, "undeclared") {
				t.Fatalf("the change feed has %s", changes)
			}
			if !strings.Contains(changes, "kept") {
				return fmt.Errorf("the change feed has only %s", changes)
			}
			return nil
		})
	}
	harness.Do(t, conn, "CONFIG", "SET", "notify-keyspace-events", "")
}

func testRetriesAfterRollbacks(t *testing.T, nodes *localcluster.Cluster) {
	// Only on a plain port may a script on one slot use undeclared keys.
	c, conn := open(t, ports(nodes, plainPort)), harness.Dial(t, nodes.Nodes[0].Plain)
	for _, keys := range keysOnEachRoute("retry") {
		// With the cause gone, a delayed attempt would commit if its rollback were not stored.
		for i, failing := range failingCommands(keys) {
			harness.DoIdempotent(t, conn, "SET", keys[3], "word")
			once := c.With(client.RequestID(fmt.Sprint("late", i, keys[0])))
			for range 2 {
				done, err := once.Transact(t.Context(), batchOf([][]any{{"INCR", keys[0]}, failing}))
				wantRollback(t, done, err, 2, keys[3])
				harness.DoIdempotent(t, conn, "DEL", keys[3])
			}
		}
		// An optimistic transfer keeps its id until it commits, and then never commits again.
		credits := [][]any{
			{"INCR", keys[2]},
			{"EVAL", "return redis.call('incr', KEYS[1])", 1, keys[2]},
			{"EVAL", "redis.call('get', 'undeclared') return redis.call('incr', KEYS[1])", 1, keys[2]},
		}
		for i, credit := range credits {
			once := c.With(client.RequestID(fmt.Sprint("transfer", i, keys[0])))
			for attempt, stale := range []bool{true, true, false, false, true} {
				record, err := c.GetRecord(t.Context(), keys[0])
				if stale {
					record.Revision = katakv.NewRevision(1, attempt)
				}
				b := batchOf([][]any{{"DECR", keys[0]}, credit})
				b.Require(keys[2], client.IfAtMost(int64(i)))
				done, failure := once.Transact(t.Context(), b, client.Unchanged{Key: keys[0], Revision: record.Revision})
				if err != nil || failure != nil || done != (attempt >= 2) {
					t.Errorf("%v, attempt %d: got %v, %v, %v", credit, attempt, done, failure, err)
				}
			}
			harness.WantGet(t, nodes.Nodes[0].Plain, keys[0], strconv.Itoa(-i-1))
			harness.WantGet(t, nodes.Nodes[0].Plain, keys[2], strconv.Itoa(i+1))

			b := batchOf([][]any{{"DECR", keys[0]}, credit})
			b.Require(keys[0], client.IfPresent())
			b.Require(keys[2], client.IfValue([]byte("other")))
			done, err := c.Transact(t.Context(), b)
			if wantRollback(t, done, err, 0, keys[2]); !errors.Is(err, client.ErrConditionFailed) {
				t.Errorf("got %v, want a failed condition", err)
			}
		}
	}
}

// testRollbacksSpareOthers sends transactions without request ids through one node, which merges those on a common
// key, groups the others, and runs scripts in one lane. Every other one fails.
func testRollbacksSpareOthers(t *testing.T, nodes *localcluster.Cluster) {
	const clients, rounds = 18, 20
	n, common := nodes.Nodes[0], keysInQuarters("common")
	conn := harness.Dial(t, n.Plain)
	var group sync.WaitGroup
	var mayCommit, committed [clients]atomic.Int64
	counterOf := func(i int) string { return keysInQuarters(fmt.Sprint("own", i, ":"))[0] }
	for i := range clients {
		own := keysInQuarters(fmt.Sprint("own", i, ":"))
		harness.DoIdempotent(t, conn, "SET", own[3], "word")
		shared := [][]any{
			{"INCR", own[1]}, {"INCR", common[1]}, {"EVAL", "return redis.call('incr', KEYS[1])", 1, common[2]},
		}[i%3]
		group.Go(func() {
			for round := range rounds {
				last, want := own[2], http.StatusOK
				if (i+round)%2 == 0 {
					last, want = own[3], http.StatusBadRequest
				}
				answer := runOverHTTP(t, n, [][]any{{"INCR", own[0]}, shared, {"INCR", last}})
				namesOwnKey := strings.Contains(string(answer.Body), fmt.Sprintf(`"operation":3,"key":%q`, last))
				switch {
				case answer.Status == http.StatusGatewayTimeout: // on a busy machine
					mayCommit[i].Add(1)
				case answer.Status != want || want != http.StatusOK && !namesOwnKey:
					t.Errorf("client %d: got %d %s, want %d", i, answer.Status, answer.Body, want)
				case want == http.StatusOK:
					committed[i].Add(1)
				}
			}
		})
	}
	group.Wait()
	for i := range clients {
		got, _ := strconv.ParseInt(harness.Do(t, conn, "GET", counterOf(i)).Text(), 10, 64)
		if least := committed[i].Load(); got < least || got > min(least+mayCommit[i].Load(), rounds/2) {
			t.Errorf("client %d has committed %d transactions, but its counter is %d", i, least, got)
		}
	}
}

func testConditionFlags(t *testing.T, n *localcluster.Node) {
	for _, tt := range []struct {
		line string
		code int
		want string
	}{
		{"put order new --if-absent", 0, "OK"},
		{"put order paid --if-value old", 1, `--if-value does not hold for the key "order"`},
		{"put order paid --if-value new --if-key payment --if-present", 1, `--if-present does not hold for the key "payment"`},
		{"put order paid --if-not-value paid --if-key payment --if-absent --ttl 1h", 0, "OK"},
		{"incr order --if-present", 1, "not an integer"},
		{"incr stock 5 --if-at-most 0", 0, "5"},
		{"incr stock --if-at-least 6", 1, `--if-at-least does not hold for the key "stock"`},
		{"del order stock --if-value paid", 1, `the key "stock"`},
		{"del order --if-revision 1-0", 1, "--if-revision does not hold"},
		{"del order --if-value paid --if-key stock", 2, "must follow"},
		{"del order --if-at-least x", 2, "integer"},
		{"del --prefix order --if-value old", 2, "no conditions"},
		{"del order --if-value paid", 0, "1"},
	} {
		r := harness.RunKatakv(t, append(strings.Fields(tt.line), "--addr", n.Plain)...)
		if r.Code != tt.code || !strings.Contains(r.Stdout+r.Stderr, tt.want) {
			t.Errorf("%s: got %+v, want exit code %d and %q", tt.line, r, tt.code, tt.want)
		}
	}
}
