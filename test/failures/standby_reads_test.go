package failures_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestStandbyReadsWholeTransactions writes one value to keys of all shards, by one MSET after the other. Every way of
// reading several keys on the standby must find equal values, while it applies several cuts.
func TestStandbyReadsWholeTransactions(t *testing.T) {
	t.Parallel()
	primary := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 3})
	standby := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 4})
	harness.Change(t, primary, "set", "feed=true")
	harness.Change(t, standby, "set", "follow=katakv://"+primary.Nodes[0].Plain)
	awaitFollowed(t, standby, time.Now())

	var keys []any
	for i := range 12 {
		keys = append(keys, fmt.Sprint("key:", i))
	}
	var clients sync.WaitGroup
	var stopped atomic.Bool
	defer clients.Wait()
	defer stopped.Store(true)
	writer := harness.Dial(t, primary.Nodes[0].Plain)
	clients.Go(func() {
		for round := 0; !stopped.Load(); round++ {
			time.Sleep(10 * time.Millisecond)                      // real time: paces the load
			mset := []any{"MSET", "ballast", make([]byte, 64<<10)} // a cut then takes several batches
			for _, key := range keys {
				mset = append(mset, key, round)
			}
			_, _ = writer.Do(t.Context(), mset...) // it is atomic even if it fails
		}
	})
	seen := map[string]*atomic.Int64{}
	for name, commands := range readsOfSeveralKeys(keys) {
		conn, cuts := harness.Dial(t, standby.Nodes[len(seen)%3].Plain), new(atomic.Int64)
		seen[name] = cuts
		clients.Go(func() {
			for last := ""; !stopped.Load() && !t.Failed(); {
				if values := readValues(t, conn, commands, len(keys)); values != nil && values[0] != last {
					last = values[0]
					cuts.Add(1)
				}
				time.Sleep(time.Millisecond) // real time: paces the load
			}
		})
	}
	harness.Eventually(t, func() error {
		for name, cuts := range seen {
			if cuts.Load() < 4 && !t.Failed() {
				return fmt.Errorf("%s has seen %d cuts", name, cuts.Load())
			}
		}
		return nil
	})
}

// readsOfSeveralKeys returns pipelines whose replies end with the values of the keys.
func readsOfSeveralKeys(keys []any) map[string][][]any {
	const (
		declared   = `local v = {} for i, key in ipairs(KEYS) do v[i] = redis.call('GET', key) end return v`
		undeclared = `local v = {} for i, key in ipairs(ARGV) do v[i] = redis.call('GET', key) end return v`
	)
	var gets [][]any
	for _, key := range keys {
		gets = append(gets, []any{"GET", key})
	}
	return map[string][][]any{
		"MGET":            {append([]any{"MGET"}, keys...)},
		"MULTI":           slices.Concat([][]any{{"MULTI"}}, gets, [][]any{{"EXEC"}}),
		"EVAL_RO":         {append([]any{"EVAL_RO", declared, len(keys)}, keys...)},
		"undeclared keys": {append([]any{"EVAL", undeclared, 0}, keys...)},
		"pipeline":        gets,
	}
}

// readValues sends a pipeline and checks that it finds equal values. It returns nil if the standby was too busy.
func readValues(t *testing.T, conn *client.Conn, commands [][]any, count int) (values []string) {
	var failure error
	for _, args := range commands {
		failure = errors.Join(failure, conn.Send(args...))
	}
	failure = errors.Join(failure, conn.Flush(t.Context()))
	for range commands {
		reply, err := conn.Receive(t.Context())
		if failure = errors.Join(failure, err); len(reply.Elems) == 0 {
			values = append(values, reply.Text())
		}
		for _, element := range reply.Elems {
			values = append(values, element.Text())
		}
	}
	if refused, ok := errors.AsType[*client.ReplyError](failure); ok &&
		slices.Contains([]string{"TRYAGAIN", "CLUSTERDOWN", "UNKNOWN"}, refused.Prefix) {
		return nil
	}
	if values = values[max(len(values)-count, 0):]; failure != nil || len(values) < count ||
		len(slices.Compact(slices.Clone(values))) > 1 {
		t.Errorf("%v reads %q: %v", commands[0][0], values, failure)
		return nil
	}
	return values
}

// TestStandbyFollowsDatabasesAndCatalog changes what is not a plain write to one key.
func TestStandbyFollowsDatabasesAndCatalog(t *testing.T) {
	t.Parallel()
	primary := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 3})
	standby := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	harness.Change(t, primary, "set", "feed=true")
	harness.Change(t, standby, "set", "follow=katakv://"+primary.Nodes[0].Plain)
	awaitFollowed(t, standby, time.Now())
	conn, long := harness.Dial(t, primary.Nodes[0].Plain), []any{"RPUSH", "list"}
	for i := range 5000 {
		long = append(long, i)
	}
	replicate := func(commands ...[]any) {
		t.Helper()
		for _, args := range commands {
			harness.Do(t, conn, args...)
		}
		awaitFollowed(t, standby, time.Now())
		got, want := readAll(t, standby.Nodes[0].Plain), readAll(t, primary.Nodes[0].Plain)
		if !maps.EqualFunc(got, want, readValue.equal) {
			t.Fatalf("after %.20v the standby has %.200v, want %.200v", commands[0][0], got, want)
		}
	}
	replicate(long, []any{"COPY", "list", "copy"}, []any{"RENAME", "list", "renamed"}, []any{"MOVE", "copy", 2},
		[]any{"RENAME", "renamed", "{renamed}again"}, []any{"LMOVE", "{renamed}again", "other", "LEFT", "RIGHT"},
		[]any{"SELECT", 3}, []any{"HSET", "hash", "a", 1}, []any{"SWAPDB", 2, 3}, []any{"LPOP", "copy"})
	replicate([]any{"FLUSHDB"}, []any{"SET", "after", 1}, []any{"SELECT", 0}, []any{"FLUSHDB"}, long)
	replicate([]any{"FLUSHALL"})

	harness.Change(t, primary, "set", "plain-database-0=single")
	conn = harness.Dial(t, primary.Nodes[0].Plain)
	hash := harness.Do(t, conn, "SCRIPT", "LOAD", "return redis.call('LLEN', KEYS[1])").Text()
	replicate(long, []any{"ACL", "SETUSER", "app", "on", ">a long password", "~*", "+@all"}, []any{
		"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('pop', function(k) return redis.call('LPOP', k[1]) end)",
	})
	harness.Change(t, standby, "set", "follow=none")
	app := harness.DialWith(t, standby.Nodes[0].Plain, client.Options{User: "app", Password: "a long password"})
	if got := harness.Do(t, app, "FCALL", "pop", 1, "list").Text(); got != "0" {
		t.Errorf("the function pops %q, want 0", got)
	}
	if got := harness.Do(t, app, "EVALSHA", hash, 1, "list").Int; got != 4999 {
		t.Errorf("the script counts %d elements, want 4999", got)
	}
}
