package e2e

import (
	"bufio"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// eventDifferences are commands that tell other things of keys than Redis does, with the reason.
var eventDifferences = map[string]string{
	"xread": "Redis looks for each key twice, and tells of an absent one each time",
}

// TestEventsAsInRedis sends random commands for every row of the command table that writes to KataKV and to Redis, and compares what each
// tells of keys to who subscribes to that.
func TestEventsAsInRedis(t *testing.T) {
	t.Parallel()
	compareAllEvents(t, "KEAn", command.SpecWrite, fewEvents)
}

// TestMissesAsInRedis does so for every row that reads. Marks are strings, so their events are told as well.
func TestMissesAsInRedis(t *testing.T) {
	t.Parallel()
	compareAllEvents(t, "KEm$", command.SpecReadOnly, 1)
}

func compareAllEvents(t *testing.T, classes string, of command.SpecFlags, fewest int) {
	t.Helper()
	redis := require.LatestRedis(t)
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}) // events of one shard come in order
	d := newDifferential(t, command.All(), c.Nodes[0].Plain, redis)
	for _, at := range []string{d.store, d.redis} {
		d.must(t, at, "CONFIG", "SET", "notify-keyspace-events", classes)
	}
	rounds := 8
	if require.Full() {
		rounds = 60
	}
	for _, seed := range differentialSeeds(t, 1) {
		draw := &drawer{Rand: rand.New(rand.NewPCG(seed, 0)), differential: d}
		var steps []step
		for range rounds {
			for _, i := range draw.Perm(len(d.rows)) {
				if r := d.rows[i]; r.Flags.Has(of) && eventDifferences[r.FullName()] == "" {
					steps = append(steps, draw.step(r))
				}
			}
		}
		told := map[string]bool{}
		found := d.compareEvents(t, steps, told)
		if len(told) < fewest {
			t.Errorf("seed %d: only %d kinds of events were told: %q", seed, len(told), slices.Sorted(maps.Keys(told)))
		}
		if found == "" {
			continue
		}
		t.Logf("seed %d: %s\nlooking for fewer commands that lead there", seed, found)
		require.Shrink(steps, func(fewer []step) bool {
			again := d.compareEvents(t, fewer, told)
			if again != "" {
				found = again
			}
			return again != ""
		})
		t.Fatalf("seed %d: %s", seed, found)
	}
}

func (d *differential) must(t *testing.T, at string, args ...string) {
	t.Helper()
	if answer := d.talk(t, at, []call{{args: args}})[0]; answer[0] == '-' {
		t.Fatalf("%q: %s", args, answer)
	}
}

// fewEvents is less than random commands bring about.
const fewEvents = 20

// compareEvents sends the steps to both, and returns the first command of which they tell other events, if any. It notes the names of all.
func (d *differential) compareEvents(t *testing.T, steps []step, told map[string]bool) string {
	t.Helper()
	for _, at := range []string{d.store, d.redis} {
		d.must(t, at, "FLUSHALL")
	}
	var calls []call
	var got [][]string
	drawn := slices.Concat(steps...)
	events, answers := d.eventsOf(t, d.store, drawn)
	for i, answer := range answers {
		if !d.onPurpose(drawn[i], answer) {
			calls, got = append(calls, drawn[i]), append(got, events[i])
		}
	}
	want, _ := d.eventsOf(t, d.redis, calls)
	for i := range calls {
		for _, event := range want[i] {
			if _, name, ok := strings.Cut(event, "__keyevent@0__:"); ok {
				name, _, _ = strings.Cut(name, "\r\n")
				told[name] = true
			}
		}
		if keys := keysOf(calls[i].row, calls[i].args); slices.ContainsFunc(keys, func(key string) bool { return slot.Of([]byte(key)) != slot.Of([]byte(keys[0])) }) {
			slices.Sort(got[i]) // events of different slots have no order; TestSameAsRedis compares that of each key
			slices.Sort(want[i])
		}
		if !slices.Equal(got[i], want[i]) {
			return fmt.Sprintf("the last of these commands tells %q, on Redis %q\n%s", got[i], want[i], forRedisCLI(calls[:i+1]))
		}
	}
	return ""
}

// eventsOf sends calls, and returns what each of them tells of database 0, and answers. Other databases, which MOVE and
// COPY change, tell their events in an order of their own.
func (d *differential) eventsOf(t *testing.T, addr string, calls []call) (events [][]string, answers []string) {
	t.Helper()
	next := listen(t, addr, 0)
	// Behind each call a key is written that belongs to no other.
	var marked []call
	for i, c := range calls {
		marked = append(marked, c, call{args: []string{"INCR", "mark " + strconv.Itoa(i)}})
	}
	for i, answer := range d.talk(t, addr, marked) {
		if i%2 == 0 {
			answers = append(answers, answer)
		}
	}
	events = make([][]string, len(calls))
	for i := range calls {
		for mark := "mark " + strconv.Itoa(i) + "\r\n"; ; {
			event := next()
			if !strings.Contains(event, "\r\nmark ") && !strings.Contains(event, ":mark ") {
				parts := strings.SplitN(event, "\r\n", 7)
				events[i] = append(events[i], parts[len(parts)-1])
			} else if strings.HasSuffix(event, mark) { // on the channel of the event, which is the last one
				break
			}
		}
	}
	return events, answers
}

// listen subscribes to all events of a database, and returns what waits for the next one.
func listen(t *testing.T, addr string, database int) (next func() string) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	in := bufio.NewReader(conn)
	next = func() string {
		t.Helper()
		_ = conn.SetReadDeadline(time.Now().Add(harness.Patience))
		answer, err := readAnswer(in)
		if err != nil {
			t.Fatalf("no events from %s: %v", addr, err)
		}
		return answer
	}
	_, _ = conn.Write(resp.AppendCommandStrings(nil, "PSUBSCRIBE", fmt.Sprintf("__key*@%d__:*", database)))
	next()
	return next
}

// TestEventsOfAnotherDatabase compares what MOVE and COPY tell in the database where the key is afterwards.
func TestEventsOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	d := newDifferential(t, command.All(), c.Nodes[0].Plain, require.LatestRedis(t))
	var told [2][]string
	for i, addr := range []string{d.store, d.redis} {
		d.must(t, addr, "CONFIG", "SET", "notify-keyspace-events", "KEAn")
		next := listen(t, addr, 1)
		var calls []call
		for _, args := range [][]string{
			{"SET", "moved", "1"},
			{"SET", "copied", "2"},
			{"MOVE", "moved", "1"},
			{"COPY", "copied", "copy", "DB", "1"},
			{"SELECT", "1"},
			{"SET", "last", "3"},
		} {
			calls = append(calls, call{args: args})
		}
		d.talk(t, addr, calls)
		for event := ""; !strings.HasSuffix(event, "__keyevent@1__:set\r\n$4\r\nlast\r\n"); {
			event = next()
			told[i] = append(told[i], event)
		}
	}
	if !slices.Equal(told[0], told[1]) {
		t.Errorf("got %q, want %q", told[0], told[1])
	}
}

// TestEventsReachAllNodes changes the setting through one node, writes through another, and listens at a third one: to what was written in every
// shard, to what expires without being read, and to what is not found.
func TestEventsReachAllNodes(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 6})
	d := &differential{protocol: resp.Protocol2}
	d.must(t, c.Nodes[0].Plain, "CONFIG", "SET", "notify-keyspace-events", "Exg$m")
	for _, n := range c.Nodes { // a leader tells nothing before it knows
		harness.Eventually(t, func() error {
			if got := d.talk(t, n.Plain, []call{{args: []string{"CONFIG", "GET", "notify-keyspace-events"}}})[0]; !strings.Contains(got, "g$xEm") {
				return fmt.Errorf("node %d has the setting %q", n.ID, got)
			}
			return nil
		})
	}
	next := listen(t, c.Nodes[2].Plain, 0)
	const keys = 30
	for i := range keys {
		d.must(t, c.Nodes[1].Plain, "SET", fmt.Sprint("key", i), "x", "PX", "500")
	}
	written, got := time.Now(), map[string]int{}
	for range 3 * keys {
		event := next()
		for _, name := range []string{"set", "expire", "expired"} {
			if strings.Contains(event, "__keyevent@0__:"+name+"\r\n") {
				got[name]++
			}
		}
	}
	if want := map[string]int{"set": keys, "expire": keys, "expired": keys}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	harness.Figure(t, "delay of the last expired event", float64(time.Since(written).Milliseconds()-500), "ms")
	d.must(t, c.Nodes[1].Plain, "GET", "absent") // alone, so that nothing else makes it wait for the log
	if event := next(); !strings.HasSuffix(event, "__keyevent@0__:keymiss\r\n$6\r\nabsent\r\n") {
		t.Errorf("a read that finds nothing tells %q", event)
	}
}

// TestEventsOfCrossShardScripts has keys whose events do not follow from their state before and after the script.
func TestEventsOfCrossShardScripts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4})
	d := newDifferential(t, command.All(), c.Nodes[0].Plain, require.LatestRedis(t))
	d.watchEvents(t)
	d.mode = inScript
	for _, text := range []string{
		"rpush a x", "ltrim a 0 -1", "rename a {a}2; rpush a y", "set d 1; del d", "set d 1; del d; set d 2", "msetex 1 e 1 ex 100; del e",
	} {
		batch := d.call("mget", "b", "c")
		for line := range strings.SplitSeq(text, ";") {
			batch = append(batch, d.call(strings.Fields(line)...)...)
		}
		for _, addr := range []string{d.store, d.redis} {
			d.send(t, addr, [][]call{nil, batch}) // the second script declares no keys
		}
		if found := d.eventDifference(t); found != "" {
			t.Errorf("%s: %s", text, found)
		}
	}
}
