package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// A copy of a stream, and one restored from a backup, has its groups, consumers and pending entries, whether they are
// packed or have subkeys of their own. Nobody who reads from the copy takes entries from the original.
func TestStreamsTravel(t *testing.T) {
	from, to := newLeader(t), newLeader(t)
	write := func(l *leader, ops ...command.Operation) string {
		t.Helper()
		data, replies := l.propose(t, noon, ops...)
		if strings.Contains(replies, "error") {
			t.Fatal(replies)
		}
		l.apply(t, data)
		return replies
	}
	keys := []string{"{t}small", "{t}large", "{t}empty"}
	write(from, do("xadd", "{t}small", "1-1", "f", "v"), do("xgroup|create", "{t}small", "g", "0"), do("xreadgroup", "GROUP", "g", "ann", "STREAMS", "{t}small", ">"),
		do("xgroup|create", "{t}empty", "g", "$", "MKSTREAM"), do("xgroup|create", "{t}large", "g", "0", "MKSTREAM"), do("xgroup|create", "{t}large", "other", "5-0"))
	for i := range 2000 {
		write(from, do("xadd", "{t}large", fmt.Sprintf("%d-1", i+1), "field", strings.Repeat("v", i%200)),
			do("xreadgroup", "GROUP", "g", fmt.Sprintf("consumer %d", i%100), "COUNT", "1", "STREAMS", "{t}large", ">"))
	}
	write(from, do("xdel", "{t}large", "7-1", "1000-1"), do("xack", "{t}large", "g", "3-1", "1500-1"))

	show := func(l *leader, key string) string {
		return text(read(l.machine, l.engine, do("xinfo|stream", key, "FULL", "COUNT", "0")))
	}
	for _, key := range keys {
		want := show(from, key)
		write(from, do("copy", key, "{t}copy", "REPLACE"))
		if got := show(from, "{t}copy"); got != want {
			t.Errorf("the copy of %s: got %.1000s, want %.1000s", key, got, want)
		}
		write(from, do("xadd", "{t}copy", "9999-1", "f", "v"), do("xreadgroup", "GROUP", "g", "new", "STREAMS", "{t}copy", ">"), do("xgroup|destroy", "{t}copy", "g"))
		if got := show(from, key); got != want {
			t.Errorf("%s after its copy has changed: got %.1000s, want %.1000s", key, got, want)
		}
	}
	write(from, do("del", "{t}copy"))

	for x, more := logical.NewExport(from.engine, from.machine.Meta()), true; more; {
		var err error
		if more, err = x.Next(func(k *logical.Exported) bool {
			write(to, patch.AddChunk([]byte(string(k.Key)), []byte(string(k.Value)), k.ExpireAt))
			return true
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range keys {
		if got, want := show(to, key), show(from, key); got != want {
			t.Errorf("%s is restored as %.1000s, want %.1000s", key, got, want)
		}
	}
	claim := do("xautoclaim", "{t}large", "g", "heir", "0", "0", "COUNT", "9", "JUSTID")
	if got, want := write(to, claim), write(from, claim); got != want {
		t.Errorf("to claim what was restored: got %s, want %s", got, want)
	}
	checkSubkeys(t, to.engine)
	checkSubkeys(t, from.engine)
}
