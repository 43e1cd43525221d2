package kv_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
)

// What lies under a damaged key is refused, in reads, writes and sweeps, and everything else goes on. The first command
// that meets it asks for an audit.
func TestDamagedKey(t *testing.T) {
	for _, tt := range []struct {
		name       string
		size       int
		make, read string
		write      command.Operation
	}{
		{"hash", 3, "hset", "hgetall", do("hset", "{t}k", "1", "v")},
		{"set", 4, "sadd", "smembers", do("sadd", "{t}k", "other")},
		{"list", 3, "rpush", "lrange", do("lpop", "{t}k")},
		{"large list", 300, "rpush", "lrange", do("lpop", "{t}k", "300")},
		{"sorted set", 4, "zadd", "zrange", do("zrem", "{t}k", "1")},
		{"string", 1, "set", "get", do("append", "{t}k", "v")},
		{"long string", 100_000, "set", "get", do("append", "{t}k", "v")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newLeader(t)
			args := []string{"{t}k"}
			for i := range tt.size {
				args = append(args, fmt.Sprint(i))
				if tt.make == "hset" {
					args = append(args, "v")
				}
			}
			if tt.make == "set" {
				args = []string{"{t}k", strings.Repeat("x", tt.size)}
			}
			ops := []command.Operation{do(tt.make, args...)}
			if tt.make == "hset" {
				ops = append(ops, fieldsExpire("{t}k", 1000, "1"))
			}
			data, replies := l.propose(t, noon, append(ops, set("{t}other", "v"))...)
			if strings.Contains(replies, "error") {
				t.Fatal(replies)
			}
			l.apply(t, data)
			damageOf(t, l, tt.size > 100)

			args = []string{"{t}k"}
			if strings.HasSuffix(tt.read, "range") {
				args = append(args, "0", "-1")
			}
			want := func(reply string) {
				t.Helper()
				if !strings.HasPrefix(reply, `error damaged-value: s1 holds damaged data under key "{t}k" (`) {
					t.Errorf("got %.200s", reply)
				}
			}
			want(text(read(l.machine, l.engine, do(tt.read, args...))))
			for i := range 2 {
				data, replies = l.propose(t, noon, tt.write, set("{t}other", fmt.Sprint(i)))
				want(replies)
				if !strings.HasSuffix(replies, "OK; ") {
					t.Errorf("another key: %s", replies)
				}
				l.apply(t, data)
				if audited := l.machine.Audited() == l.machine.Meta().Applied; audited != (i == 0) {
					t.Errorf("write %d marks an audit: %v", i, audited)
				}
			}
			l.expire(t, noon+100_000)
			if got := text(read(l.machine, l.engine, get("{t}other"))); got != `"1"` {
				t.Errorf("another key: %s", got)
			}
		})
	}
}

// Commands of a transaction, one of which needs a damaged key, change nothing.
func TestDamagedKeyAmongOthers(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, set("{t}k", "v"), set("{t}other", "v"))
	l.apply(t, data)
	damageOf(t, l, false)
	_, replies := l.propose(t, noon, transaction(0, nil, do("del", "{t}other"), do("append", "{t}k", "v")), get("{t}other"))
	if !strings.HasPrefix(replies, "error damaged-value") || !strings.HasSuffix(replies, `; "v"; `) {
		t.Errorf("got %s", replies)
	}
}

// A key can be deleted, or replaced whole, although its record is damaged on the leader. Replicas of which only one was
// damaged are equal then, and the time at which the damaged record would have expired is forgotten.
func TestDamagedKeyIsReplaced(t *testing.T) {
	members := []string{"{t}k"}
	for i := range 300 {
		members = append(members, fmt.Sprint("m", i))
	}
	for _, damaged := range []struct {
		name string
		make command.Operation
	}{
		{"string", set("{t}k", "v")},
		{"long string", set("{t}k", strings.Repeat("x", 100_000))},
		{"hash", do("hset", "{t}k", "f", "v")},
		{"large set", do("sadd", members...)},
	} {
		for _, tt := range []struct {
			op           command.Operation
			reply, after string // what the key holds then
		}{
			{do("del", "{t}k"), "1", "none"},
			{do("unlink", "{t}other", "{t}k"), "2", "none"},
			{do("kata|del", "{t}k"), "[1 0-0 ]", "none"},
			{do("delex", "{t}k"), "1", "none"},
			{do("pexpire", "{t}k", "-1"), "1", "none"},
			{set("{t}k", "new"), "OK", "string"},
			{do("mset", "{t}k", "new"), "OK", "string"},
			{do("sunionstore", "{t}k", "{t}set"), "1", "set"},
			{do("sinterstore", "{t}k", "{t}set", "{t}absent"), "0", "none"},
			{do("bitop", "not", "{t}k", "{t}other"), "1", "string"},
			{do("rename", "{t}set", "{t}k"), "OK", "set"},
			{do("copy", "{t}other", "{t}k", "replace"), "1", "string"},
			{do("restore", "{t}k", "0", "\x00\xc0\xfb\x0a\x00\x49\xc4\xc6\xf4\xd7\x26\x3f\x68", "replace"), "OK", "string"},
			{keyspace.FlushRange(slot.All, false), `[16384 0 "" ]`, "none"},
		} {
			l, follower := newLeader(t), newLeader(t)
			step := func(at int64, ops ...command.Operation) string {
				data, replies := l.propose(t, at, ops...)
				if data != nil {
					l.apply(t, data)
					follower.apply(t, data)
				}
				return replies
			}
			step(noon, damaged.make, set("{t}other", "v"), do("sadd", "{t}set", "m"), do("pexpire", "{t}k", "5000"))
			damageOf(t, l, false)
			if got := step(noon, tt.op); got != tt.reply+"; " {
				t.Errorf("%s, %s: got %s, want %s", damaged.name, tt.op.Args[0], got, tt.reply)
				continue
			}
			for range 10 {
				step(noon+100_000, set("{t}last", "v"))
			}
			if got := text(read(l.machine, l.engine, do("type", "{t}k"))); got != tt.after {
				t.Errorf("%s, %s: the key holds a %s, want %s", damaged.name, tt.op.Args[0], got, tt.after)
			}
			if got, want := contents(t, l.engine), contents(t, follower.engine); got != want {
				t.Errorf("%s, %s: the leader holds %q, and a follower %q", damaged.name, tt.op.Args[0], got, want)
			}
		}
	}
}

// A damaged hash of which some field has expired is not taken for one without fields, which would be deleted on all
// replicas.
func TestDamagedHashDoesNotExpire(t *testing.T) {
	for _, left := range []int{0, 9, 20} { // bytes of the head
		l := newLeader(t)
		data, _ := l.propose(t, noon, do("hset", "{t}k", "a", "1", "b", "2", "c", "3"), fieldsExpire("{t}k", 1000, "a"))
		l.apply(t, data)
		b := l.engine.NewBatch()
		if err := l.engine.Scan(engine.Span{Start: []byte("k"), End: []byte("l")}, func(key, value []byte) bool {
			b.Set(bytes.Clone(key), bytes.Clone(value[:31+left]))
			return true
		}); err != nil {
			t.Fatal(err)
		}
		if err := l.engine.Commit(b); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			data, replies := l.propose(t, noon+2000, do("hget", "{t}k", "b"), do("exists", "{t}k"))
			if !strings.HasPrefix(replies, "error damaged-value") || !strings.HasSuffix(replies, " 1; ") {
				t.Errorf("with %d bytes: got %s", left, replies)
			}
			if data != nil {
				l.apply(t, data)
			}
			l.expire(t, noon+100_000)
		}
	}
}

// contents returns all that lies in an engine.
func contents(t *testing.T, e engine.Engine) string {
	t.Helper()
	all := ""
	if err := e.Scan(engine.Span{Start: []byte{0}, End: []byte{0xff}}, func(key, value []byte) bool {
		all += fmt.Sprintf("%q: %x\n", key, value)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// damageOf cuts the record short, or takes all subkeys away.
func damageOf(t *testing.T, l *leader, subkeys bool) {
	t.Helper()
	span := engine.Span{Start: []byte("k"), End: []byte("l")}
	if subkeys {
		span = engine.Span{Start: []byte("c"), End: []byte("d")}
	}
	b, found := l.engine.NewBatch(), false
	if err := l.engine.Scan(span, func(key, value []byte) bool {
		switch {
		case subkeys:
			b.Delete(bytes.Clone(key))
		case !bytes.HasSuffix(key, []byte("{t}k")):
			return true
		case len(value) < 20: // of a string
			b.Set(bytes.Clone(key), bytes.Clone(value[:10]))
		default:
			b.Set(bytes.Clone(key), bytes.Clone(value[:len(value)-1]))
		}
		found = true
		return true
	}); err != nil || !found {
		t.Fatal(err)
	}
	if err := l.engine.Commit(b); err != nil {
		t.Fatal(err)
	}
}
