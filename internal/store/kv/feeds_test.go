package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// TestClientsOnlyReadFeedStreams tries what a client may do with a stream that the cluster fills, also in transactions and scripts.
func TestClientsOnlyReadFeedStreams(t *testing.T) {
	e := engine.NewMemory()
	s := makeReplica(t, e, 1, every())
	w := kv.NewWriter(e)
	feeds, err := cdc.ParseFeedStreams("{a}changes", 3)
	if err != nil {
		t.Fatal(err)
	}
	run := func(database uint8, op command.Operation) command.Reply {
		t.Helper()
		evaluator := kv.NewEvaluator(e, s)
		evaluator.Settings().Feeds = feeds
		data, replies := evaluate(t, evaluator, s.Meta().Applied+1, 0, in(database, op))
		if data != nil {
			applyEntry(t, w, s, data)
		}
		return replies[0]
	}
	group := run(3, do("xgroup|create", "{a}changes", "early", "$", "MKSTREAM"))
	appended := cdc.FeedAppend{Database: 3, Key: feeds[0].Key, Position: []byte("p"), Entries: cdc.FeedEntries(nil).Append([]byte("f"), []byte("v"))}
	fed := run(3, appended.Operation())
	if _, done, err := cdc.DecodeFeedPosition(&fed); group.Kind == command.ReplyError || !done || err != nil {
		t.Fatalf("a group in advance, and an entry: got %+v, %+v", group, fed)
	}
	run(3, set("{a}other", "x"))
	del := do("del", "{a}changes")
	inTransaction, _ := (&txn.Transaction{DB: 3, Commands: []command.Operation{del, do("xack", "{a}changes", "early", "1-1")}}).Operation()
	if reply := run(3, inTransaction); reply.Kind != command.ReplyError || reply.Err.Code != katakv.CodeNoPermission {
		t.Errorf("a transaction is answered with %+v, want that all of it is refused", reply)
	}
	for _, op := range []command.Operation{
		del, set("{a}changes", "x"), do("xadd", "{a}changes", "*", "f", "v"), do("xtrim", "{a}changes", "MAXLEN", "0"),
		do("mset", "{a}b", "x", "{a}changes", "x"), do("rename", "{a}changes", "{a}b"), do("copy", "{a}other", "{a}changes", "REPLACE"),
		do("expire", "{a}changes", "1"), do("xdel", "{a}changes", "1-1"), do("eval", "return redis.call('DEL', KEYS[1])", "1", "{a}changes"),
	} {
		reply := run(3, op)
		if reply.Kind != command.ReplyError || reply.Err.Code != katakv.CodeNoPermission {
			t.Errorf("%s is answered with %+v", op.Args, reply)
		}
		if elsewhere := run(2, op); elsewhere.Kind == command.ReplyError && elsewhere.Err.Code == katakv.CodeNoPermission {
			t.Errorf("%s in another database is answered with %v", op.Args, elsewhere.Err)
		}
	}
	for _, op := range []command.Operation{
		do("xreadgroup", "GROUP", "early", "me", "STREAMS", "{a}changes", ">"), do("xgroup|destroy", "{a}changes", "early"),
		do("copy", "{a}changes", "{a}b"), do("xlen", "{a}changes"),
	} {
		if reply := run(3, op); reply.Kind == command.ReplyError || reply.Kind == command.ReplyInt && reply.Int != 1 {
			t.Errorf("%s is answered with %+v", op.Args, reply)
		}
	}
}

// TestFeedAppends appends with wrong positions, to keys in use, and more than the stream may keep.
func TestFeedAppends(t *testing.T) {
	e := engine.NewMemory()
	s := makeReplica(t, e, 1, every())
	w := kv.NewWriter(e)
	appendTo := func(key, after, position string, size int) (string, bool, *katakv.Error) {
		t.Helper()
		a := cdc.FeedAppend{Key: []byte(key), After: []byte(after), Position: []byte(position), KeepBytes: 1 << 20}
		if size > 0 {
			a.Entries = a.Entries.Append([]byte("f"), []byte(strings.Repeat("x", size)))
		}
		reply := apply(t, w, s, a.Operation())[0]
		if reply.Kind == command.ReplyError {
			return "", false, reply.Err
		}
		at, done, err := cdc.DecodeFeedPosition(&reply)
		if err != nil {
			t.Fatal(err)
		}
		return string(at), done, nil
	}
	for i, step := range []struct {
		after, position string
		at              string
		done            bool
	}{
		{"", "", "", false},
		{"x", "1", "", false},
		{"", "1", "1", true},
		{"", "1", "1", false},
		{"1", "2", "2", true},
		{"1", "2", "2", false},
		{"", "", "2", false},
	} {
		if at, done, err := appendTo("s", step.after, step.position, 1); at != step.at || done != step.done || err != nil {
			t.Errorf("step %d: the stream is at %q, %v, %v", i, at, done, err)
		}
	}
	length := func() int64 { return read(s, e, do("xlen", "s")).Int }
	if n := length(); n != 2 {
		t.Errorf("the stream has %d entries", n)
	}
	last := "2"
	for i := range 100 {
		next := last + "."
		if _, done, err := appendTo("s", last, next, 20_000); !done {
			t.Fatalf("append %d: %v", i, err)
		}
		last = next
	}
	if n := length(); n < 48 || n > 52 {
		t.Errorf("the stream keeps %d entries of 20 kB in 1 MiB", n)
	}
	apply(t, w, s, set("string", "x"), do("xadd", "stream", "1-1", "f", "v"))
	for _, key := range []string{"string", "stream"} {
		if _, _, err := appendTo(key, "", "1", 1); err == nil || err.Code != katakv.CodeKeyExists {
			t.Errorf("%s is taken over: %v", key, err)
		}
	}
}

func TestParseFeedStreams(t *testing.T) {
	got, err := cdc.ParseFeedStreams("changes  a%20b%FF?prefix=user%3A&database=3&type=hash&values=true&keep=2GiB", slot.Single)
	if err != nil || len(got) != 2 || string(got[1].Key) != "a b\xff" || got[1].KeepBytes != 2<<30 || got[0].KeepBytes != 256<<20 ||
		got[0].Query.Database != cdc.AllDatabases || got[1].Database != slot.Single {
		t.Errorf("got %+v, %v", got, err)
	}
	if q := got[1].Query; string(q.Prefix) != "user:" || q.Database != 3 || q.Type != command.TypeHash || !q.Values {
		t.Errorf("got the query %+v", q)
	}
	if got, err := cdc.StoredFeedStreams("a?keep=16777217TiB", 0); err != nil || got[0].KeepBytes < 1<<62 {
		t.Errorf("a stored size that overflows: got %+v, %v", got, err)
	}
	for _, wrong := range []string{
		"a a", "?values=true", "a?values=1", "a?follow=false", "a?keep=1KiB", "a?keep=x", "a?keep=99999999TiB", "a?database=16", "a?type=x",
		"a?keep=16777217TiB", "a?keep=-16777215TiB",
		"a?values=true&values=true", "%zz", "a?prefix=%zz", strings.Repeat("a ", 2) + "b", "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17",
	} {
		if _, err := cdc.ParseFeedStreams(wrong, 0); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
}
