package failures_test

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// streamed matches the commands that have no limit outside transactions and scripts.
var streamed = regexp.MustCompile(`^(hgetall|hkeys|hvals|smembers|lpos|linsert|[lzx](rev)?range(by\w+)?) `)

// mayRefuse reports whether an error is that of a limit in docs/reference/redis.md. The only one for removals is the memory of a
// script that pops the elements.
func mayRefuse(call largeCall, mode string, err error) bool {
	says := func(words string) bool { return strings.Contains(err.Error(), words) }
	if call.removes > 0 {
		return strings.Contains(call.words, "pop ") && says("the script takes too much memory")
	}
	if mode == "alone" && streamed.MatchString(call.words) {
		return false
	}
	return says("1048576 random") || says(" 64 MiB") || says("MiB of memory") || says("the script takes too much memory")
}

// TestLargeCollections sends every command whose work grows with a collection: alone, and in a transaction and a script
// that also write another key. Each succeeds or is refused by a limit, without an election or an error for other keys.
func TestLargeCollections(t *testing.T) {
	if require.Full() {
		t.Setenv("KATAKV_MEMORY", "3GiB") // a reply of two million values takes several hundred MiB
	}
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	harness.Change(t, c, "set", "feed=true")
	harness.SpreadLeaders(t, c)
	keys := largeKeys{conn: harness.Dial(t, c.Nodes[0].Plain), size: harness.Sized(3000, 2_000_000)}
	for i, call := range largeCalls {
		for m, mode := range []string{"alone", "multi", "script"} {
			if require.Full() && call.removes > 0 && m != (i+int(require.Seed(t)))%3 { // loading takes long
				continue
			}
			t.Run(call.key+"/"+strings.Fields(call.words)[0]+"/"+mode, func(t *testing.T) {
				keys.load(t, call)
				before, stop := harness.Terms(t, c), useOtherKeys(t, c)
				began := time.Now()
				err := keys.call(t, call, mode)
				took := time.Since(began)
				t.Logf("took %v, other keys waited up to %v; error: %.70v", took.Round(time.Millisecond), stop(), err)
				if err != nil && !(require.Full() && mayRefuse(call, mode, err)) {
					t.Errorf("%s: %v", call.words, err)
				}
				if after := harness.Terms(t, c); !maps.Equal(after, before) {
					t.Errorf("there was an election: the terms were %v, and are %v", before, after)
				}
				keys.checkSize(t, call, err == nil)
			})
		}
	}
	harness.SameChecksums(t, c)
}

// useOtherKeys writes and reads collections in all shards without retries, until once more after stop is called. stop
// returns the longest wait.
func useOtherKeys(t *testing.T, c *localcluster.Cluster) (stop func() time.Duration) {
	t.Helper()
	running, cancel := context.WithCancel(t.Context())
	keys, waits := []string{"a", "b", "c"}, make(chan time.Duration) // one in each third of the slots
	for i, key := range keys {
		conn := harness.Dial(t, c.Nodes[i].Plain)
		go func() {
			var longest time.Duration
			for last := false; !last; {
				select {
				case <-running.Done():
					last = true
				case <-time.After(20 * time.Millisecond): // real time: paced load
				}
				for _, args := range [][]any{{"ZINCRBY", key, 1, strings.Repeat("m", 2000)}, {"ZRANGE", key, 0, 0}} {
					began := time.Now()
					if _, err := conn.Do(t.Context(), args...); err != nil {
						t.Errorf("%s of another key: %v", args[0], err)
					}
					longest = max(longest, time.Since(began))
				}
			}
			waits <- longest
		}()
	}
	return func() (longest time.Duration) {
		cancel()
		for range keys {
			longest = max(longest, <-waits)
		}
		return longest.Round(time.Millisecond)
	}
}

// largeKeys holds one large key at a time.
type largeKeys struct {
	conn *client.Conn
	size int
	// last is the previous call; zero if the state of its key is unknown.
	last largeCall
	// missing is how many elements the key lacks, and next is the number of the next new one.
	missing, next int
}

// maxRefill is the percentage of removed elements up to which a key is refilled instead of loaded again.
const maxRefill = 60

// largeMember is as long as a UUID.
func largeMember(i int) string { return fmt.Sprintf("%036d", i) }

// load brings the key of a call to its full size. Loading takes most of the test's time, so it reuses what the last call
// has left, unless that has removed the very elements that this one needs.
func (k *largeKeys) load(t *testing.T, call largeCall) {
	t.Helper()
	switch {
	case k.last.key == call.key && k.missing == 0:
	case k.last.key == call.key && strings.HasPrefix(k.last.words, "rename"):
		harness.Do(t, k.conn, "RENAME", strings.Fields(k.last.words)[2], call.key)
		k.missing = 0
	case k.last.key != call.key || k.last == call || k.last.removes > maxRefill:
		harness.Do(t, k.conn, "FLUSHALL")
		k.missing, k.next = k.size, 0
	}
	k.last = largeCall{} // in case loading fails
	for k.missing > 0 {
		n := min(k.missing, 10_000)
		if _, err := k.conn.Do(t.Context(), k.addition(call.key, n)...); err != nil {
			t.Fatalf("load %s from element %d: %v", call.key, k.next, err)
		}
		k.missing, k.next = k.missing-n, k.next+n
	}
	k.last = call
}

// addition returns the command that adds the next n elements to a key.
func (k *largeKeys) addition(key string, n int) []any {
	if key == "stream" {
		return []any{"EVAL", `for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], '*', 'field', i) end
			redis.pcall('XGROUP', 'CREATE', KEYS[1], 'group', 0)
			redis.call('XREADGROUP', 'GROUP', 'group', 'consumer', 'STREAMS', KEYS[1], '>')`, 1, key, n}
	}
	args := []any{map[string]string{"hash": "HSET", "set": "SADD", "list": "RPUSH", "zset": "ZADD"}[key], key}
	for i := k.next; i < k.next+n; i++ {
		switch {
		case key == "hash" || key == "zset":
			args = append(args, i, largeMember(i))
		case key == "set" || i%2 == 0 && i%10 != 0:
			args = append(args, largeMember(i))
		case i >= k.size: // a refill adds no matches for LREM
			args = append(args, "new")
		case i%2 == 1:
			args = append(args, "odd")
		default:
			args = append(args, "tenth")
		}
	}
	return args
}

var percentage = regexp.MustCompile(`\[?\d+%`)

func (k *largeKeys) arguments(call largeCall) (args []any) {
	for word := range strings.FieldsSeq(call.words) {
		args = append(args, percentage.ReplaceAllStringFunc(word, func(share string) string {
			percent, _ := strconv.Atoi(strings.Trim(share, "[%"))
			if share[0] == '[' {
				return "[" + largeMember(k.size*percent/100)
			}
			return strconv.Itoa(k.size * percent / 100)
		}))
	}
	return args
}

// call sends a command once, and returns its error.
func (k *largeKeys) call(t *testing.T, call largeCall, mode string) error {
	t.Helper()
	args := k.arguments(call)
	switch mode {
	case "multi":
		harness.Do(t, k.conn, "MULTI")
		harness.Do(t, k.conn, args...)
		harness.Do(t, k.conn, "INCR", "counter")
		args = []any{"EXEC"}
	case "script":
		args = append([]any{"EVAL", "redis.call(unpack(ARGV)) redis.call('INCR', KEYS[2])", 2, call.key, "counter"}, args...)
	}
	reply, err := k.conn.Do(t.Context(), args...)
	if err == nil && mode == "multi" && reply.Elems[0].Kind == client.KindError {
		return fmt.Errorf("in the transaction: %s", reply.Elems[0].Text())
	}
	return err
}

func (k *largeKeys) checkSize(t *testing.T, call largeCall, succeeded bool) {
	t.Helper()
	if succeeded {
		k.missing = k.size * call.removes / 100
	}
	want := k.size - k.missing
	length := map[string]string{"hash": "HLEN", "set": "SCARD", "list": "LLEN", "zset": "ZCARD", "stream": "XLEN"}
	if got := harness.Do(t, k.conn, length[call.key], call.key).Int; int(got) != want {
		k.last = largeCall{}
		t.Errorf("%s leaves %d elements, want %d", call.words, got, want)
	}
}
