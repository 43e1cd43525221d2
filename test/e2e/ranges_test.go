package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func keysOfRange(t *testing.T, c client.Commands, r client.Range) (keys []string) {
	t.Helper()
	for entry, err := range c.Range(t.Context(), r) {
		check(t, err)
		keys = append(keys, entry.Key)
	}
	return keys
}

// writeNumbered writes keys that are their own values, and returns them in order.
func writeNumbered(t *testing.T, c client.Commands, prefix string, count int) (keys []string) {
	t.Helper()
	values := map[string][]byte{}
	for i := range count {
		keys = append(keys, fmt.Sprintf("%s%05d", prefix, i))
		values[keys[i]] = []byte(keys[i])
	}
	check(t, c.MSet(t.Context(), values))
	return keys
}

func TestRangesInGo(t *testing.T) {
	t.Parallel()
	nodes, ctx := harness.Borrow(t), t.Context()
	clustered, plain := open(t, []string{nodes.Nodes[0].Cluster}), open(t, []string{nodes.Nodes[1].Plain})
	for name, c := range map[string]client.Commands{
		"cluster port": clustered.Commands, "plain port": plain.Commands, "session": clustered.NewSession().Commands,
		"database": clustered.With(client.Database(4)),
	} {
		for _, prefix := range []string{"{t}:", "\xff:"} {
			keys := writeNumbered(t, c, prefix, 1100)
			reversed := slices.Clone(keys)
			slices.Reverse(reversed)
			all := client.Prefix(prefix)
			for i, tt := range []struct {
				r    client.Range
				want []string
			}{
				{all, keys},
				{all.Reverse().KeysOnly(), reversed},
				{all.Limit(1050), keys[:1050]},
				{all.Limit(0), nil},
				{client.Between(keys[5], keys[9]), keys[5:9]},
				{all.To(keys[9]).Reverse().Limit(2), []string{keys[8], keys[7]}},
				{all.After(keys[1097]), keys[1098:]},
				{all.Reverse().After(keys[1]), keys[:1]},
				{all.To(""), nil},
			} {
				if got := keysOfRange(t, c, tt.r); !slices.Equal(got, tt.want) {
					t.Errorf("%s, prefix %q, range %d: got %d keys, want %d in order", name, prefix, i, len(got), len(tt.want))
				}
			}
			for _, r := range []client.Range{{}, client.Prefix(""), all.To(""), all.Limit(1), all.After(keys[9]), client.Between("", "z")} {
				if _, err := c.DeleteRange(ctx, r); !errors.Is(err, client.ErrNotApplied) {
					t.Errorf("%s: deleting %+v: got %v", name, r, err)
				}
			}
			some, err := c.DeleteRange(ctx, client.Between(keys[1], keys[1001]))
			check(t, err)
			rest, err := c.DeleteRangeInSteps(ctx, all.From(keys[1]))
			check(t, err)
			if got := keysOfRange(t, c, all.Unordered()); some != 1000 || rest != 99 || !slices.Equal(got, keys[:1]) {
				t.Errorf("%s, prefix %q: deleted %d and %d keys, and left %q", name, prefix, some, rest, got)
			}
		}
	}
	_, err := plain.With(client.ExpireIn(time.Hour)).JSONSet(ctx, "e:1", "$", []byte(`{"a":1}`))
	check(t, err)
	_, err = plain.HSet(ctx, "e:2", "f", nil)
	check(t, errors.Join(err, plain.Set(ctx, "e:3", nil)))
	var got []string
	for e, err := range plain.Range(ctx, client.Prefix("e:")) {
		got = append(got, fmt.Sprint(e.Type, " ", e.Size, " ", string(e.Value), " ", e.Value == nil, e.ExpiresAt.IsZero(), e.Revision != 0, err))
	}
	want := []string{`ReJSON-RL 7 {"a":1} false false true <nil>`, "hash 1  true true true <nil>", "string 0  false true true <nil>"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRangesOnTheCommandLine(t *testing.T) {
	t.Parallel()
	addr := harness.Borrow(t).Nodes[0].Plain
	conn := harness.Dial(t, addr)
	harness.Do(t, conn, "MSET", "a:1", "x", "a:2", "\n", "b", "", "{t}1", "y", "{t}2", "z")
	harness.Do(t, conn, "JSON.SET", "a:3", "$", `{"n":1}`)
	harness.Do(t, conn, "SADD", "a:4", "m")
	harness.WantFailure(t, 2, "is empty", "del", "--prefix", "", "--addr", addr)
	harness.WantFailure(t, 2, "needs a prefix", "del", "--from", "a", "--addr", addr)
	harness.WantFailure(t, 2, "either keys or a range", "del", "b", "--prefix", "a", "--addr", addr)
	for _, tt := range [][2]string{
		{"list a: --values", "a:1\tx\na:2\t\"\\n\"\na:3\t{\"n\":1}\na:4\t(set, size 1)\n"},
		{"list --reverse --limit 3", "{t}2\n{t}1\nb\n"},
		{"list --from a:2 --to b --after a:2", "a:3\na:4\n"},
		{"list a:3 --values --json", `{"document":{"n":1},"elements":7,"key":"a:3",`},
		{"del --prefix a:", "4\n"},
		{"del --from {t}1 --to {t}2", "1\n"},
		{"del --prefix {t} --in-steps", "1\n"},
		{"list --unordered", "b\n"},
	} {
		r := harness.RunKatakv(t, append(strings.Fields(tt[0]), "--addr", addr)...)
		got, _, _ := strings.Cut(r.Stdout, `"revision"`)
		if r.Code != 0 || got != tt[1] {
			t.Errorf("%s: got %+v, want %q", tt[0], r, tt[1])
		}
	}
}

// Movers rename keys between shards, and a writer fills a hash tag that another client deletes.
func TestRangesAreAtomic(t *testing.T) {
	const tagged = 20
	clients := newRepeaters(t, harness.Borrow(t))
	startMovers(t, clients)
	listed := func(reply client.Value) int { return lengthOf(reply.Elems[1]) }
	clients.start(samePipeline([]any{"KATA", "RANGE", "moving:", "AFTER", "a"}), wantCount(listed, movingKeys, movingKeys))
	clients.start(samePipeline([]any{"KATA", "RANGE", "moving:", "REVERSE", "LIMIT", 9}), wantCount(listed, movingKeys, movingKeys))
	clients.start(func(round int) [][]any {
		fill := []any{"MSET"}
		for i := range tagged {
			fill = append(fill, fmt.Sprintf("{t}%d:%d", i, round%8), "x")
		}
		if round%2 == 0 { // a cross-shard transaction, which locks its keys
			fill = append(fill, "a", "x", "b", "x")
		}
		return [][]any{fill}
	}, nil)
	partial := func(count func(client.Value) int) func(client.Value) int {
		return func(reply client.Value) int { return count(reply) % tagged }
	}
	clients.start(samePipeline([]any{"KATA", "DELRANGE", "{t}"}), wantCount(partial(integerOf), 0, 0))
	clients.start(samePipeline([]any{"KATA", "RANGE", "{t}"}), wantCount(partial(listed), 0, 0))
	clients.await(30)
	clients.stop()
}

// One node with one shard also shares the syncs of a pipeline, during which a listing must see the earlier writes.
func TestRangeDeletionIsObserved(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	n := c.Nodes[0]
	harness.Change(t, c, "set", "feed=true", "feed-streams=events")
	conn := harness.Dial(t, n.Plain)
	harness.Do(t, conn, "CONFIG", "SET", "notify-keyspace-events", "Eg")
	nextEvent := listen(t, n.Plain, 0)
	var position string
	harness.Eventually(t, func() error {
		answer, err := harness.HTTPDo("GET", n.HTTP, "/v1/changes?follow=false", nil)
		_, rest, found := strings.Cut(string(answer.Body), `"position":"`)
		position, _, _ = strings.Cut(rest, `"`)
		if !found {
			return errors.Join(err, fmt.Errorf("got %s", answer.Body))
		}
		return nil
	})
	for _, prefix := range [][]any{{}, {"KATA", "WITH", "default", ""}} {
		commands := [][]any{{"SET", "{t}1", len(prefix)}, append(prefix, "KATA", "RANGE", "{t}1"), {"SET", "other", "x"}}
		var replies []client.Value
		for _, args := range commands {
			check(t, conn.Send(args...))
		}
		check(t, conn.Flush(t.Context()))
		for range commands {
			reply, err := conn.Receive(t.Context())
			check(t, err)
			replies = append(replies, reply)
		}
		page := replies[1]
		if len(prefix) > 0 {
			page = page.Elems[0]
		}
		if got := page.Elems[1].Elems[0].Elems[5].Text(); got != fmt.Sprint(len(prefix)) {
			t.Errorf("after %q, a listing has the value %q", prefix, got)
		}
	}
	harness.Do(t, conn, "RPUSH", "{t}2", "x")
	ask(t, 403, "DELETE", n.HTTP, "/v1/kv?prefix=eve", nil) // the stream of changes
	ask(t, 200, "DELETE", n.HTTP, "/v1/kv?prefix={t}", nil)
	ask(t, 200, "DELETE", n.HTTP, "/v1/kv?prefix=oth", nil)
	for _, key := range []string{"{t}1", "{t}2", "other"} {
		event := nextEvent()
		changes := ask(t, 200, "GET", n.HTTP, "/v1/changes?follow=false&prefix="+key+"&after="+position, nil)
		if !strings.Contains(event, ":del\r\n") || !strings.Contains(event, key) || !strings.Contains(string(changes.Body), `"deleted"`) {
			t.Errorf("%s: got the event %q and the changes %s", key, event, changes.Body)
		}
	}
}

func TestRangesOfARestrictedClient(t *testing.T) {
	t.Parallel()
	addr := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0].Plain
	admin := harness.Dial(t, addr)
	harness.Do(t, admin, "MSET", "app:1", "x", "app:2", "x", "apple", "x")
	harness.Do(t, admin, "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+get", "+scan", "+del", "+cluster", "+kata|session")
	c, err := client.Open(t.Context(), client.Config{Addresses: []string{addr}, User: "app", Password: "secret"})
	check(t, err)
	defer c.Close()
	if got := keysOfRange(t, c.Commands, client.Prefix("app").Reverse()); !slices.Equal(got, []string{"app:2", "app:1"}) {
		t.Errorf("got the keys %q", got)
	}
	for _, deleteRange := range []func(context.Context, client.Range) (int64, error){c.DeleteRange, c.DeleteRangeInSteps} {
		_, err := deleteRange(t.Context(), client.Prefix("app"))
		if !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), "NOPERM") {
			t.Errorf("deleting too much: got %v", err)
		}
	}
	deleted, err := c.DeleteRange(t.Context(), client.Prefix("app:"))
	if left := harness.Do(t, admin, "DBSIZE").Int; deleted != 2 || err != nil || left != 1 {
		t.Errorf("deleted %d keys (%v), and left %d", deleted, err, left)
	}
}

func TestRangeSurvivesSplitAndFailover(t *testing.T) {
	t.Parallel()
	nodes := harness.Start(t, localcluster.Options{Shards: 1})
	c := open(t, []string{nodes.Nodes[1].Cluster})
	harness.Change(t, nodes, "lead", "s1", "n1")
	want := writeNumbered(t, c.Commands, "k", 3000)
	var got []string
	for entry, err := range c.Range(t.Context(), client.Prefix("k")) {
		check(t, err)
		got = append(got, string(entry.Value))
		switch len(got) {
		case 1: // the first page has 1,024 keys
			harness.Change(t, nodes, "split", "s1", "--wait")
		case 1025:
			check(t, nodes.Nodes[0].Kill())
		}
	}
	deleted, err := c.DeleteRange(t.Context(), client.Prefix("k"))
	if !slices.Equal(got, want) || deleted != int64(len(want)) || err != nil {
		t.Errorf("listed %d keys, and deleted %d (%v), want %d in order", len(got), deleted, err, len(want))
	}
}
