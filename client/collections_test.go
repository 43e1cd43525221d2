package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
)

func openReal(t *testing.T) *client.Client {
	t.Helper()
	require.Integration(t)
	startCluster()
	c, err := client.Open(t.Context(), client.Config{Addresses: addresses})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// elements are such that a careless way would change or lose.
var elements = map[string][]byte{
	"": {}, "\x00\xff\r\n": []byte("\x00\xff\r\n"), "*2\r\n$1": []byte("$-1\r\n"), "large": bytes.Repeat([]byte("\x00x"), 1<<20), "1": []byte("1"),
}

// check fails the test unless an answer is the one that is wanted.
func check[T any](t *testing.T, what string, want T) func(got T, err error) {
	t.Helper()
	return func(got T, err error) {
		t.Helper()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %.200q, %v, want %.200q", what, fmt.Sprint(got), err, fmt.Sprint(want))
		}
	}
}

func TestHashes(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	const key = "hash:\x00"
	check(t, "fields of an absent key", map[string][]byte{})(c.HGetAll(ctx, key))
	check(t, "set nothing", int64(0))(c.HMSet(ctx, key, nil))
	check(t, "set fields", int64(len(elements)))(c.HMSet(ctx, key, elements))
	check(t, "set an old field", false)(c.HSet(ctx, key, "", []byte{}))
	check(t, "set a new field", true)(c.HSet(ctx, key, "count", []byte("5")))
	check(t, "add", int64(3))(c.HIncrBy(ctx, key, "count", -2))
	check(t, "a field", elements["large"])(c.HGet(ctx, key, "large"))
	check(t, "an empty value", []byte{})(c.HGet(ctx, key, ""))
	check(t, "an absent field", []byte(nil))(c.HGet(ctx, key, "none"))
	check(t, "some fields", [][]byte{{}, nil, []byte("3")})(c.HMGet(ctx, key, "", "none", "count"))
	check(t, "delete none", int64(0))(c.HDel(ctx, key))
	check(t, "delete fields", int64(1))(c.HDel(ctx, key, "count", "none"))
	check(t, "their number", int64(len(elements)))(c.HLen(ctx, key))
	check(t, "all of it", elements)(c.HGetAll(ctx, key))
	found := map[string][]byte{}
	for field, err := range c.HScan(ctx, key, "*") {
		if err != nil {
			t.Fatal(err)
		}
		found[field.Name] = field.Value
	}
	check(t, "page by page", elements)(found, nil)
}

func TestLists(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	const key, other = "{list}", "{list}:other"
	all := slices.Collect(maps.Values(elements))
	check(t, "push", int64(len(all)))(c.RPush(ctx, key, all...))
	check(t, "the list", all)(c.LRange(ctx, key, 0, -1))
	check(t, "push to the front", int64(len(all)+2))(c.LPush(ctx, key, []byte("b"), []byte("a")))
	check(t, "an index", []byte("b"))(c.LIndex(ctx, key, 1))
	check(t, "an index behind the end", []byte(nil))(c.LIndex(ctx, key, 100))
	if err := c.LSet(ctx, key, 1, []byte("\xff")); err != nil {
		t.Error(err)
	}
	if err := c.LSet(ctx, key, 100, nil); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("set an element behind the end: got %v", err)
	}
	check(t, "pop", []byte("a"))(c.LPop(ctx, key))
	check(t, "move", []byte("\xff"))(c.LMove(ctx, key, other, client.Left, client.Right))
	check(t, "pop what was moved", []byte("\xff"))(c.RPop(ctx, other))
	check(t, "pop nothing", []byte(nil))(c.RPop(ctx, other))
	check(t, "move nothing", []byte(nil))(c.LMove(ctx, other, key, client.Left, client.Right))
	check(t, "remove", int64(1))(c.LRem(ctx, key, 0, elements["large"]))
	if err := c.LTrim(ctx, key, 0, 1); err != nil {
		t.Error(err)
	}
	check(t, "what is left", int64(2))(c.LLen(ctx, key))
	if _, err := c.LPush(ctx, key); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("push nothing: got %v", err)
	}
	if _, err := c.RPush(ctx, other, make([]byte, katakv.MaxRememberedReplyBytes+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.LPop(ctx, other); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("pop a large element under an id: got %v", err)
	}
	if got, err := c.With(client.WithoutRequestID()).LPop(ctx, other); len(got) != katakv.MaxRememberedReplyBytes+1 || err != nil {
		t.Errorf("pop a large element: got %d bytes, %v", len(got), err)
	}
}

func TestSets(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	const key = "set:1"
	all := slices.Sorted(maps.Keys(elements))
	all = append(all, strings.Repeat("\xff", 100_000))
	check(t, "add", int64(len(all)))(c.SAdd(ctx, key, all...))
	check(t, "add nothing", int64(0))(c.SAdd(ctx, key))
	check(t, "add again", int64(1))(c.SAdd(ctx, key, "", "new"))
	check(t, "remove", int64(1))(c.SRem(ctx, key, "new", "none"))
	check(t, "a member", true)(c.SIsMember(ctx, key, ""))
	check(t, "no member", false)(c.SIsMember(ctx, key, "new"))
	check(t, "their number", int64(len(all)))(c.SCard(ctx, key))
	members, err := c.SMembers(ctx, key)
	slices.Sort(members)
	check(t, "the members", all)(members, err)
	members = nil
	for member, err := range c.SScan(ctx, key, "*") {
		if err != nil {
			t.Fatal(err)
		}
		members = append(members, member)
	}
	slices.Sort(members)
	check(t, "page by page", all)(members, nil)
	for _, err := range c.HScan(ctx, key, "*") {
		if !errors.Is(err, &katakv.Error{Code: katakv.CodeWrongType}) {
			t.Errorf("fields of a set: got %v", err)
		}
	}
}

func TestSortedSets(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	const key = "sorted:1"
	all := []client.Z{
		{Member: "", Score: math.Inf(-1)}, {Member: "\x00\xff", Score: -0.1}, {Member: "b", Score: 1e300}, {Member: "a", Score: math.Inf(1)},
	}
	check(t, "add", int64(len(all)))(c.ZAdd(ctx, key, all...))
	check(t, "add nothing", int64(0))(c.ZAdd(ctx, key))
	check(t, "all", all)(c.ZRange(ctx, key, 0, -1))
	check(t, "the highest", all[3:])(c.ZRevRange(ctx, key, 0, 0))
	check(t, "by score", all[1:3])(c.ZRangeByScore(ctx, key, -1, math.MaxFloat64))
	check(t, "by any score", all)(c.ZRangeByScore(ctx, key, math.Inf(-1), math.Inf(1)))
	check(t, "add to a score", 2.4)(c.ZIncrBy(ctx, key, 2.5, "\x00\xff"))
	if score, found, err := c.ZScore(ctx, key, "\x00\xff"); score != 2.4 || !found || err != nil {
		t.Errorf("got score %v, %v, %v", score, found, err)
	}
	if score, found, err := c.ZScore(ctx, key, "none"); score != 0 || found || err != nil {
		t.Errorf("no member: got score %v, %v, %v", score, found, err)
	}
	if rank, found, err := c.ZRank(ctx, key, "b"); rank != 2 || !found || err != nil {
		t.Errorf("got rank %v, %v, %v", rank, found, err)
	}
	if _, found, err := c.ZRank(ctx, key, "none"); found || err != nil {
		t.Errorf("no member has a rank: %v, %v", found, err)
	}
	check(t, "remove", int64(1))(c.ZRem(ctx, key, "b", "none"))
	check(t, "pop", all[:1])(c.ZPopMin(ctx, key, 1))
	check(t, "remove by score", int64(1))(c.ZRemRangeByScore(ctx, key, 2, 3))
	check(t, "their number", int64(1))(c.ZCard(ctx, key))
	for z, err := range c.ZScan(ctx, key, "*") {
		check(t, "page by page", all[3])(z, err)
	}
}

// TestCollectionsInBatches executes the same commands at once, as a transaction and one by one.
func TestCollectionsInBatches(t *testing.T) {
	c, ctx := openReal(t), t.Context()
	for i, run := range []func(*client.Batch) error{
		func(b *client.Batch) error { return c.Run(ctx, b) },
		func(b *client.Batch) error {
			done, err := c.Transact(ctx, b)
			if !done {
				t.Error("the transaction was not executed")
			}
			return err
		},
	} {
		key := func(name string) string { return fmt.Sprintf("{batch%d}:%s", i, name) }
		var b client.Batch
		field, sum, old := b.HSet(key("h"), "f", []byte("\x00")), b.HIncrBy(key("n"), "n", 2), b.HDel(key("none"), "f")
		length, member, nothing := b.RPush(key("l"), []byte("a"), nil), b.SAdd(key("s"), "x", "y"), b.SAdd(key("s"))
		score, any := b.ZAdd(key("z"), client.Z{Member: "m", Score: 1}), b.Do("SETRANGE", key("string"), 1, "x")
		if err := run(&b); err != nil {
			t.Fatal(err)
		}
		check(t, "HSet", true)(field.Value())
		check(t, "HIncrBy", int64(2))(sum.Value())
		check(t, "HDel", int64(0))(old.Value())
		check(t, "RPush", int64(2))(length.Value())
		check(t, "SAdd", int64(2))(member.Value())
		check(t, "SAdd of nothing", int64(0))(nothing.Value())
		check(t, "ZAdd", int64(1))(score.Value())
		check(t, "Do", client.Value{Kind: client.KindInt, Int: 2})(any.Value())

		b = client.Batch{}
		fields, list, set := b.HGetAll(key("h")), b.LRange(key("l"), 0, -1), b.SMembers(key("s"))
		sorted, is, first := b.ZRange(key("z"), 0, -1), b.SIsMember(key("s"), "x"), b.LPop(key("l"))
		if err := run(&b); err != nil {
			t.Fatal(err)
		}
		check(t, "HGetAll", map[string][]byte{"f": {0}})(fields.Value())
		check(t, "LRange", [][]byte{[]byte("a"), {}})(list.Value())
		check(t, "SMembers", []string{"x", "y"})(set.Value())
		check(t, "ZRange", []client.Z{{Member: "m", Score: 1}})(sorted.Value())
		check(t, "SIsMember", true)(is.Value())
		check(t, "LPop", []byte("a"))(first.Value())
	}
	var b client.Batch
	waits, ping := b.Do("BLPOP", "none", 0), b.Do("PING")
	if err := c.Run(ctx, &b); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("a batch that waits: got %v", err)
	}
	for _, refused := range []*client.Result[client.Value]{waits, ping} {
		if _, err := refused.Value(); !errors.Is(err, client.ErrNotApplied) {
			t.Errorf("got %v", err)
		}
	}
	b = client.Batch{}
	none := b.Do("BLPOP", "none", 0)
	if done, err := c.Transact(ctx, &b); !done || err != nil {
		t.Errorf("a transaction waits: %v, %v", done, err)
	}
	check(t, "nothing to pop", client.Value{})(none.Value())
}

// TestWaitForElements has callers wait at as many connections as there may be, while others go on.
func TestWaitForElements(t *testing.T) {
	require.Integration(t)
	startCluster()
	config := client.Config{Addresses: addresses, MaxConns: 3, CallTimeout: client.MaxCallTimeout}
	c, err := client.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx := t.Context()
	key, element, err := c.BLPop(ctx, 100*time.Millisecond, "{queue}:none", "{queue}:nothing")
	if key != "" || element != nil || err != nil {
		t.Errorf("nothing came: got %q, %q, %v", key, element, err)
	}
	type answer struct {
		key     string
		element []byte
		err     error
	}
	answers := make(chan answer, 3)
	for _, wait := range []func() (string, []byte, error){
		func() (string, []byte, error) { return c.BLPop(ctx, 0, "{queue}:1", "{queue}:2") },
		func() (string, []byte, error) {
			s := c.NewSession()
			element, err := s.BLMove(ctx, "{queue}:3", "{queue}:4", client.Left, client.Right, client.MaxCallTimeout)
			return "{queue}:3", element, err
		},
		func() (string, []byte, error) {
			v, err := c.Do(ctx, "BLMPOP", 0, 1, "{queue}:5", "LEFT")
			if err != nil || len(v.Elems) != 2 {
				return "", nil, fmt.Errorf("got %v, %w", v, err)
			}
			return v.Elems[0].Text(), v.Elems[1].Elems[0].Bytes, nil
		},
	} {
		go func() {
			key, element, err := wait()
			answers <- answer{key, element, err}
		}()
	}
	awaitBlocked(t, 3)
	for key, element := range map[string][]byte{"{queue}:2": {}, "{queue}:3": []byte("\x00\xff"), "{queue}:5": []byte("5")} {
		if _, err := c.RPush(ctx, key, element); err != nil {
			t.Fatal(err)
		}
		if got := <-answers; got.err != nil || got.key != key || !bytes.Equal(got.element, element) || got.element == nil {
			t.Errorf("of %s: got %+v", key, got)
		}
	}
	check(t, "what was moved", [][]byte{[]byte("\x00\xff")})(c.LRange(ctx, "{queue}:4", 0, -1))

	awaitBlocked(t, 0)
	impatient, giveUp := context.WithCancel(ctx)
	defer giveUp()
	go func() {
		_, element, err := c.BLPop(impatient, 0, "{queue}:none")
		answers <- answer{"", element, err}
	}()
	awaitBlocked(t, 1)
	giveUp()
	if got := <-answers; !errors.Is(got.err, client.ErrUnknown) {
		t.Errorf("given up: got %+v", got)
	}
	if _, _, err := c.BLPop(ctx, -1, "{queue}:none"); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("a timeout below zero: got %v", err)
	}
	if _, _, err := c.BLPop(ctx, 1); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("no keys: got %v", err)
	}
}

// awaitBlocked returns once as many clients of the cluster wait for elements.
func awaitBlocked(t *testing.T, count int) {
	t.Helper()
	require.Eventually(t, patience, func() error {
		blocked := 0
		for _, n := range real.Nodes {
			// Each port counts its own clients; those of this test are at cluster ports.
			conn, err := client.Dial(t.Context(), n.Cluster, client.Options{Timeout: patience})
			if err != nil {
				return err
			}
			info, err := conn.Do(t.Context(), "INFO", "clients")
			_ = conn.Close()
			if err != nil {
				return err
			}
			_, text, _ := strings.Cut(info.Text(), "blocked_clients:")
			text, _, _ = strings.Cut(text, "\r\n")
			there, err := strconv.Atoi(text)
			if err != nil {
				return err
			}
			blocked += there
		}
		if blocked != count {
			return fmt.Errorf("%d clients wait, want %d", blocked, count)
		}
		return nil
	})
}

// TestWaitsAreSentAgain loses the connection to the node that a caller waits at: the next one is asked under the same request id.
func TestWaitsAreSentAgain(t *testing.T) {
	f := startScripted(t, 2, false)
	c := f.open(nil)
	answer := "*2\r\n" + bulk("q") + bulk("job")
	f.on(inSequence("KATA ONCE", hangUp, "-TRYAGAIN wait again\r\n", "*-1\r\n", answer))
	if key, element, err := c.BLPop(t.Context(), 25*time.Second, "q"); key != "q" || string(element) != "job" || err != nil {
		t.Fatalf("got %q, %q, %v", key, element, err)
	}
	seen := f.take()
	if len(seen) != 4 || seen[0] != seen[1] || seen[1] != seen[2] || seen[2] == seen[3] {
		t.Fatalf("sent %q: want the same until there is an answer, and then another request", seen)
	}
	for _, s := range seen {
		if !strings.HasSuffix(s, " BLPOP q 8.334") {
			t.Errorf("sent %q", s)
		}
	}
}

// TestWaitsUnderACallersID waits in several rounds. The shard remembers the reply to each under its id, so every round needs its own; the same
// call from another process must send the same ones, also with KATA ONCE.
func TestWaitsUnderACallersID(t *testing.T) {
	f := startScripted(t, 1, false)
	id := strings.Repeat("i", katakv.MaxRequestIDBytes)
	var calls [2][]string
	for i := range calls {
		f.on(inSequence("KATA ONCE", "*-1\r\n", "*-1\r\n", "*2\r\n"+bulk("q")+bulk("job")))
		c, prefix := f.open(nil).With(client.RequestID(id)), []any{"KATA", "ONCE", id}
		if i == 0 {
			prefix = nil
		}
		if v, err := c.Do(t.Context(), append(prefix, "BLPOP", "q", 25)...); len(v.Elems) != 2 || err != nil {
			t.Fatalf("got %v, %v", v, err)
		}
		calls[i] = f.take()
	}
	if !slices.Equal(calls[0], calls[1]) || len(calls[0]) != 3 {
		t.Fatalf("sent %q", calls)
	}
	ids := map[string]bool{}
	for _, s := range calls[0] {
		next := strings.Fields(s)[3]
		if ids[next] = true; len(next) > katakv.MaxRequestIDBytes {
			t.Errorf("the id %q is too long", next)
		}
	}
	if len(ids) != 3 || !ids[id] {
		t.Errorf("got the ids %v: want the caller's and two others", ids)
	}
}

// TestWaitsOutlastTimeouts has a server answer commands that wait for elements after more time than anything else may
// take.
func TestWaitsOutlastTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 500 * time.Millisecond
		f := startInMemory(t, 1, false)
		f.on(func(_ int, command string) string {
			if !strings.Contains(strings.ToUpper(command), "BLPOP") {
				return ""
			}
			time.Sleep(timeout + timeout/4)
			return "*2\r\n" + bulk("q") + bulk("job")
		})
		for _, command := range [][]any{{"BLPOP", "q", 60}, {"kata", "once", "an id", "blpop", "q", 0}} {
			conn := dial(t, f.nodes[0].addr, client.Options{Timeout: timeout})
			if v, err := conn.Do(t.Context(), command...); err != nil || len(v.Elems) != 2 {
				t.Errorf("%v: got %v, %v", command, v, err)
			}
		}
		unhurried, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		config := client.Config{Addresses: []string{f.nodes[0].addr}, AttemptTimeout: timeout, CallTimeout: timeout}
		c, err := client.Open(unhurried, config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if key, element, err := c.BLPop(t.Context(), 0, "q"); key != "q" || string(element) != "job" || err != nil {
			t.Errorf("got %q, %q, %v", key, element, err)
		}
		if seen := f.take(); len(seen) != 3 {
			t.Errorf("sent %q: want each command once", seen)
		}
	})
}

// TestWaitsForStreamsMissNothing has XREAD wait for new entries in several rounds, at two nodes. All must begin behind the entry that was the
// last one when the call began.
func TestWaitsForStreamsMissNothing(t *testing.T) {
	f := startScripted(t, 2, false)
	c := f.open(nil)
	answer := "*1\r\n*2\r\n" + bulk("s") + "*0\r\n"
	rounds := inSequence("XREAD", hangUp, "*-1\r\n", answer)
	f.on(func(n int, command string) string {
		if strings.HasSuffix(command, " XREVRANGE s + - COUNT 1") { // behind KATA WITH, whose reply has two more elements
			return "*3\r\n*1\r\n*2\r\n" + bulk("7-1") + "*0\r\n*0\r\n:1\r\n"
		}
		return rounds(n, command)
	})
	if v, err := c.Do(t.Context(), "XREAD", "BLOCK", 25000, "STREAMS", "s", "$"); err != nil || len(v.Elems) != 1 {
		t.Fatalf("got %v, %v", v, err)
	}
	seen := f.take()
	if len(seen) != 4 {
		t.Fatalf("sent %q", seen)
	}
	for _, s := range seen[1:] {
		if !strings.HasSuffix(s, ": XREAD BLOCK 8334 STREAMS s 7-1") {
			t.Errorf("sent %q", s)
		}
	}
}
