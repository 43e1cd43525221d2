package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/katakvtest"
)

// watched is a real node, on which one test watches keys.
type watched struct {
	*katakvtest.Node
	t   *testing.T
	ctx context.Context
}

func startWatched(t *testing.T) watched {
	t.Parallel()
	node := katakvtest.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return watched{node, t, ctx}
}

func (w watched) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// do sends commands whose words have no spaces.
func (w watched) do(commands ...string) {
	w.t.Helper()
	for _, command := range commands {
		_, err := w.Client.Do(w.ctx, wordsOf(command)...)
		w.must(err)
	}
}

func wordsOf(command string) (args []any) {
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return args
}

// open connects as a user whose password is its name.
func (w watched) open(user string) *client.Client {
	w.t.Helper()
	c, err := client.Open(w.ctx, client.Config{Addresses: []string{w.ClusterAddr}, User: user, Password: user})
	w.must(err)
	w.t.Cleanup(c.Close)
	return c
}

// awaitWaiting waits until so many watches wait for a change.
func (w watched) awaitWaiting(count int) {
	w.t.Helper()
	require.Eventually(w.t, time.Minute, func() error {
		info, err := w.Client.Do(w.ctx, "INFO", "clients")
		if !strings.Contains(info.Text(), fmt.Sprintf("\nblocked_clients:%d\r", count)) {
			return errors.Join(err, fmt.Errorf("want %d blocked clients in %s", count, info.Text()))
		}
		return nil
	})
}

// events is a watch from which a test takes one event at a time.
type events struct {
	t    *testing.T
	pull func() (client.Event, error, bool)
}

func (w watched) pull(watch iter.Seq2[client.Event, error]) events {
	pull, stop := iter.Pull2(watch)
	w.t.Cleanup(stop)
	return events{w.t, pull}
}

func (e events) next() client.Event {
	e.t.Helper()
	event, err, ok := e.pull()
	if err != nil || !ok {
		e.t.Fatalf("the watch has ended: %v", err)
	}
	return event
}

// want checks the next events, in the form "set key value".
func (e events) want(lines ...string) {
	e.t.Helper()
	for _, want := range lines {
		event := e.next()
		got := strings.TrimSpace(fmt.Sprintf("%v %s %s", event.Kind, event.Key, event.Value))
		if got != want {
			e.t.Fatalf("got the event %.100q (%v), want %.100q", got, event.Cause, want)
		}
	}
}

// end returns the error that comes next, and checks that nothing follows it.
func (e events) end() error {
	e.t.Helper()
	event, err, _ := e.pull()
	_, _, hasMore := e.pull()
	if !errors.Is(err, client.ErrNotApplied) || hasMore {
		e.t.Fatalf("got %+v and %v, want a last error", event, err)
	}
	return err
}

func TestWatchSelectsKeys(t *testing.T) {
	w := startWatched(t)
	c := w.Client
	w.do("SET a 1", "SET b 2", "SET b1 3", "SET c 4")
	w.must(c.Set(w.ctx, "", []byte("0")))
	w.must(c.With(client.Database(2)).Set(w.ctx, "b2", []byte("5")))
	w.pull(c.Watch(w.ctx, client.Range{})).want("set  0", "set a 1", "set b 2", "set b1 3", "set c 4", "synced")
	w.pull(c.Watch(w.ctx, client.Between("b", "c"))).want("set b 2", "set b1 3", "synced")
	w.pull(c.Watch(w.ctx, client.Prefix("b").From("b0"))).want("set b1 3", "synced")
	w.pull(c.With(client.Database(2)).Watch(w.ctx, client.Prefix("b"))).want("set b2 5", "synced")
	w.pull(c.WatchKey(w.ctx, "")).want("set  0", "synced")
	w.pull(c.WatchKey(w.ctx, strings.Repeat("k", katakv.MaxKeyBytes))).want("synced")

	one := w.pull(c.WatchKey(w.ctx, "b"))
	one.want("set b 2", "synced")
	w.must(c.With(client.Database(2)).Set(w.ctx, "b", []byte("6")))
	w.do("SET b1 7", "SET b 8")
	one.want("set b 8")
	w.do("PEXPIRE b 3600000")
	event := one.next()
	record, err := c.GetRecord(w.ctx, "b")
	w.must(err)
	if event.Revision != record.Revision || !event.ExpiresAt.Equal(record.ExpiresAt) {
		t.Errorf("got %+v, want the record %+v", event, record)
	}
	w.do("RENAME b {b}z")
	one.want("deleted b")
}

func TestWatchRejectsInvalidRanges(t *testing.T) {
	w := startWatched(t)
	all := client.Prefix("a")
	for _, test := range []struct {
		keys  client.Range
		words string
	}{
		{all.After("a1"), "takes only"},
		{all.Reverse(), "takes only"},
		{all.Unordered(), "takes only"},
		{all.Limit(1), "takes only"},
		{all.From("b"), "no key can be in this range"},
		{client.Between("a", "a"), "no key can be in this range"},
		{client.Between("", ""), "no key can be in this range"},
		{client.Between("b", "a"), "ERR"},
		{client.Prefix(strings.Repeat("k", katakv.MaxKeyBytes+1)), "limit"},
	} {
		err := w.pull(w.Client.Watch(w.ctx, test.keys)).end()
		if !strings.Contains(err.Error(), test.words) {
			t.Errorf("got %v, want %q", err, test.words)
		}
	}
	err := w.pull(w.Client.With(client.Database(99)).Watch(w.ctx, all)).end()
	if !strings.Contains(err.Error(), "there is no database 99") {
		t.Errorf("got %v, want that the database does not exist", err)
	}
}

func TestWatchOfEachKindOfValue(t *testing.T) {
	w := startWatched(t)
	full := w.pull(w.Client.Watch(w.ctx, client.Prefix("k")))
	keysOnly := w.pull(w.Client.Watch(w.ctx, client.Prefix("k").KeysOnly()))
	full.want("synced")
	keysOnly.want("synced")
	large := bytes.Repeat([]byte("0123456789abcdef"), 1<<17)
	largeDocument := fmt.Appendf(nil, `["%s"]`, large[:200<<10])
	for _, test := range []struct {
		command []any
		kind    string
		size    int
		value   []byte
	}{
		{[]any{"SET", "k1", ""}, "string", 0, []byte{}},
		{[]any{"SET", "k1", large[:1024]}, "string", 1024, large[:1024]},
		{[]any{"APPEND", "k1", "0"}, "string", 1025, large[:1025]},
		{[]any{"SET", "k1", large}, "string", len(large), large},
		{[]any{"JSON.SET", "k2", "$", `{"a":1}`}, "ReJSON-RL", 7, []byte(`{"a":1}`)},
		{[]any{"JSON.NUMINCRBY", "k2", "$.a", 1}, "ReJSON-RL", 7, []byte(`{"a":2}`)},
		{[]any{"JSON.SET", "k2", "$", largeDocument}, "ReJSON-RL", len(largeDocument), largeDocument},
		{[]any{"HSET", "k3", "a", 1, "b", 2}, "hash", 2, nil},
		{[]any{"HSET", "k3", "a", 3}, "hash", 2, nil},
		{[]any{"RPUSH", "k4", "a"}, "list", 1, nil},
		{[]any{"ZADD", "k5", 1, "a"}, "zset", 1, nil},
		{[]any{"XADD", "k6", "*", "a", 1}, "stream", 1, nil},
	} {
		_, err := w.Client.Do(w.ctx, test.command...)
		w.must(err)
		key := test.command[1].(string)
		check := func(name string, got client.Event, value []byte) {
			hasValue := bytes.Equal(got.Value, value) && (got.Value == nil) == (value == nil)
			if got.Key != key || got.Type != test.kind || got.Size != test.size || !hasValue {
				t.Errorf("%s after %.30q: got %s of type %s and size %d, with %.30q", name, test.command, got.Key, got.Type, got.Size, got.Value)
			}
		}
		check("a watch", full.next(), test.value)
		check("a watch without values", keysOnly.next(), nil)
		check("a new watch", w.pull(w.Client.WatchKey(w.ctx, key)).next(), test.value)
	}
	w.do("RPOP k4")
	full.want("deleted k4")
}

func TestWatchResumesWithTheDifference(t *testing.T) {
	w := startWatched(t)
	values := map[string][]byte{}
	var first []string
	for i := range 1000 { // several pages
		key := fmt.Sprintf("k%03d", i)
		values[key], first = []byte("1"), append(first, "set "+key+" 1")
	}
	w.must(w.Client.MSet(w.ctx, values))
	w.do("ACL SETUSER app on >app ~* +@all")
	watch := w.pull(w.open("app").Watch(w.ctx, client.Prefix("k")))
	watch.want(first[:10]...)
	w.do("CLIENT KILL USER app")
	received := 10
	for watch.next().Kind != client.EventInterrupted { // the rest of the first page
		received++
	}
	w.do("DEL k000", "DEL k999", "SET k001 2")
	watch.want("set k001 2")
	watch.want(first[received:999]...)
	watch.want("deleted k000", "synced")
}

func TestWatchEnds(t *testing.T) {
	w := startWatched(t)
	w.do("SET a 1", "SET b 2")
	// Each break would panic if the watch called the loop again.
	for count := 1; count <= 3; count++ {
		seen := 0
		for _, err := range w.Client.Watch(w.ctx, client.Range{}) {
			w.must(err)
			seen++
			if seen == count {
				break
			}
		}
	}
	require.Eventually(t, time.Minute, func() error {
		clients, err := w.Client.Do(w.ctx, "CLIENT", "LIST")
		if strings.Contains(clients.Text(), "observe") {
			return fmt.Errorf("a watch has left its connection open: %s", clients.Text())
		}
		return err
	})

	errCause := errors.New("the cause")
	ctx, cancel := context.WithCancelCause(w.ctx)
	defer cancel(nil)
	closed := w.open("")
	for _, test := range []struct {
		watch iter.Seq2[client.Event, error]
		end   func()
		want  error
	}{
		{w.Client.WatchKey(ctx, "absent"), func() { cancel(errCause) }, errCause},
		{closed.WatchKey(w.ctx, "absent"), closed.Close, client.ErrClosed},
	} {
		ended := make(chan error, 1)
		go func() {
			var last error
			for event, err := range test.watch {
				last = errors.Join(last, err)
				if event.Kind == client.EventInterrupted {
					t.Errorf("the end of a watch is reported as an interruption: %v", event.Cause)
				}
			}
			ended <- last
		}()
		w.awaitWaiting(1)
		test.end()
		for _, err := range []error{<-ended, w.pull(test.watch).end()} { // the second loop begins after the end
			if !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		}
		w.awaitWaiting(0)
	}
}
