package failures_test

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestStandbyReplacesLargeKeysAtomically changes large keys while a client reads them at the standby, and promotes the
// standby while it may be writing one. Each key always has its old value or its new one, and no other key shows.
func TestStandbyReplacesLargeKeysAtomically(t *testing.T) {
	const elements, fields, entries = 60_000, 6000, 2000
	primary, standby := harness.Start(t, localcluster.Options{Nodes: 1}), harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	harness.Change(t, primary, "set", "feed=true")
	writer := harness.Dial(t, primary.Nodes[0].Plain)
	push := []any{"RPUSH", "list"}
	for i := range elements {
		push = append(push, "element "+strconv.Itoa(i))
	}
	harness.Do(t, writer, push...)
	harness.Do(t, writer, "EXPIRE", "list", 100_000)
	setFields(t, writer, fields, "0")
	harness.Do(t, writer, "HEXPIRE", "hash", 100_000, "FIELDS", 1, "field "+strconv.Itoa(fields-1))
	harness.Do(t, writer, "EVAL", "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i, 'f', ARGV[2]) end", 1, "stream",
		entries, strings.Repeat("v", 200))
	harness.Do(t, writer, "XGROUP", "CREATE", "stream", "group", 0)
	harness.Do(t, writer, "XREADGROUP", "GROUP", "group", "consumer", "COUNT", 7, "STREAMS", "stream", ">")
	harness.Change(t, standby, "set", "follow=katakv://"+primary.Nodes[0].Plain)
	awaitFollowed(t, standby, time.Now())

	// changed checks the standby, and returns how many keys have all of the round's change.
	reader := harness.Dial(t, standby.Nodes[0].Plain)
	changed := func(round int64) (n int) {
		ends := harness.Do(t, reader, "HMGET", "hash", "field 0", "field "+strconv.Itoa(fields/2-1)).Elems
		generation, _ := strconv.ParseInt(ends[0].Text(), 10, 64)
		for key, got := range map[string]int64{
			"list": harness.Do(t, reader, "LLEN", "list").Int - elements, "hash": generation,
			"stream": harness.Do(t, reader, "XLEN", "stream").Int - entries,
		} {
			if got != round && got != round-1 {
				t.Fatalf("round %d: the %s is in state %d", round, key, got)
			}
			n += int(got - round + 1)
		}
		got := fmt.Sprint(ends[0].Text() == ends[1].Text(), harness.Do(t, reader, "HLEN", "hash").Int,
			harness.Do(t, reader, "TTL", "list").Int > 90_000, harness.Do(t, reader, "XPENDING", "stream", "group").Elems[0].Int,
			harness.Do(t, reader, "DBSIZE").Int, len(harness.Do(t, reader, "KEYS", "*").Elems))
		if want := fmt.Sprint(true, fields, true, 7, 3, 3); got != want {
			t.Fatalf("round %d: equal fields, fields, list's TTL, pending entries, DBSIZE, KEYS: got %s, want %s", round, got, want)
		}
		return n
	}
	change := func(round int64) {
		harness.Do(t, writer, "XADD", "stream", "*", "f", "v")
		harness.Do(t, writer, "RPUSH", "list", "one more")
		setFields(t, writer, fields/2, strconv.FormatInt(round, 10))
	}
	await := func(round int64, keys int) {
		for deadline := time.Now().Add(time.Minute); changed(round) < keys; { // without a pause, to see every state
			if time.Now().After(deadline) {
				t.Fatalf("the changes of round %d do not arrive", round)
			}
		}
	}
	change(1)
	await(1, 3)
	for _, args := range [][]any{
		{"DUMP", "list"}, {"PEXPIRETIME", "list"}, {"DUMP", "hash"}, {"XRANGE", "stream", "-", "+"},
	} {
		if !reflect.DeepEqual(harness.Do(t, reader, args...), harness.Do(t, writer, args...)) {
			t.Errorf("%v differs at the standby", args)
		}
	}

	change(2)
	await(2, 1)
	if err := primary.Nodes[0].Kill(); err != nil {
		t.Fatal(err)
	}
	harness.Change(t, standby, "set", "follow=none")
	changed(2)
	if err := primary.Nodes[0].Start(); err != nil {
		t.Fatal(err)
	}
}

// setFields gives the first fields of the key "hash" a value, by one command.
func setFields(t *testing.T, conn *client.Conn, fields int, value string) {
	t.Helper()
	args := []any{"HSET", "hash"}
	for i := range fields {
		args = append(args, "field "+strconv.Itoa(i), value)
	}
	harness.Do(t, conn, args...)
}
