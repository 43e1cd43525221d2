package kv_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
)

// addMembers returns a ZADD of n members with about the given length.
func addMembers(key string, first, n, length int) command.Operation {
	args := []string{key}
	for i := first; i < first+n; i++ {
		args = append(args, fmt.Sprint(i), fmt.Sprint(i)+strings.Repeat("m", length))
	}
	return do("zadd", args...)
}

func TestTemporaryValuesAreNotLogged(t *testing.T) {
	l := newLeader(t)
	const batches, members = 3, 60 // together they exceed an entry
	for i := range batches {
		l.executeAll(t, addMembers("{t}all", i*members, members, 400<<10))
	}
	store, count := do("zinterstore", "{t}temp", "1", "{t}all"), do("zcount", "{t}temp", "0", "49")
	script := `redis.call('zinterstore', '{t}temp', 1, KEYS[1])
		local n = redis.call('zcount', '{t}temp', 0, 49)
		redis.call('del', '{t}temp')
		return n`
	for name, op := range map[string]command.Operation{
		"transaction": transaction(0, nil, store, count, do("del", "{t}temp")),
		"script":      do("eval", script, "1", "{t}all"),
	} {
		data, replies := evaluate(t, l.evaluator, l.next, noon, op)
		if got := text(replies[0]); !strings.Contains(got, "50") || strings.Contains(got, "error") || len(data) > 1000 {
			t.Errorf("%s: got %.200s and an entry of %d bytes, want the count and a small entry", name, got, len(data))
		}
	}
	replies, _ := l.executeAll(t, transaction(0, nil, store, count), do("exists", "{t}temp"))
	if !strings.HasPrefix(replies[0], "error too-large: the transaction changes more") || replies[1] != "0" {
		t.Errorf("without the deletion: got %.200q", replies)
	}
}

// A script that fails brings back the value that it has deleted, with the elements that the same entry has written.
func TestRollbackRestoresTemporaryValues(t *testing.T) {
	l := newLeader(t)
	script := `redis.call('zadd', KEYS[1], 1000, 'extra')
		redis.call('del', KEYS[1])
		redis.call('zadd', KEYS[1], 1, 'other')
		error('stop')`
	reads := []command.Operation{do("zcount", "z", "-inf", "+inf"), do("zrank", "z", "299mmmmm"), do("zscore", "z", "extra")}
	during, _ := l.executeAll(t, append([]command.Operation{addMembers("z", 0, 300, 5), do("eval", script, "1", "z")}, reads...)...)
	after, _ := l.executeAll(t, reads...)
	if after[0] != "300" || after[1] != "299" || !slices.Equal(during[2:], after) {
		t.Errorf("got %q in the entry and %q after it, want all 300 members", during, after)
	}
}

func TestWorkspaceDropsTemporaryValues(t *testing.T) {
	h := newHost(t)
	var commands []command.Operation
	for i := range 3 {
		commands = append(commands, addMembers("temp", i*60, 60, 400<<10))
	}
	got := h.atomically(append(commands, do("zcard", "temp"), do("del", "temp"), set("other", "v"))...)
	if !strings.Contains(got, "180") || strings.Contains(got, "error") {
		t.Errorf("got %.200s, want the count", got)
	}
}
