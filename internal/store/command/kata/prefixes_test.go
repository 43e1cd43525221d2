package kata_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

func TestParseWith(t *testing.T) {
	tests := []struct {
		line string
		name string
		id   string
		with kata.With
		err  string
	}{
		{
			line: "KATA WITH session TOKEN GET k", name: "get",
			with: kata.With{Read: katakv.Consistency{Level: katakv.LevelSession}, Token: []byte("TOKEN")},
		},
		{line: "kata with DEFAULT t MGET a b", name: "mget", with: kata.With{Default: true}},
		{line: "KATA WITH default t KATA ONCE id-1 INCR n", name: "incr", id: "id-1", with: kata.With{Default: true}},
		{line: "KATA WITH default t KATA ONCE id-1 KATA SET k v IF ABSENT", name: "kata|set", id: "id-1", with: kata.With{Default: true}},
		{line: "KATA WITH strong t KATA GET k", name: "kata|get"},
		{line: "KATA WITH strong t GET", err: "ERR wrong number of arguments for 'kata|with' command"},
		{line: "KATA WITH strong t SET k", err: "ERR wrong number of arguments for 'set' command"},
		{line: "KATA WITH strong t PING x", err: "ERR KATA WITH takes a command on keys, not 'PING'"},
		{line: "KATA WITH strong t KATA WITH strong t GET k", err: "ERR KATA WITH takes a command on keys, not 'KATA'" + prefixOrder},
		{line: "KATA WITH strong t KATA ONCE id KATA WITH strong t GET k", err: "ERR KATA ONCE takes a command on keys, not 'KATA'" + prefixOrder},
		{line: "KATA WITH weak t GET k", name: "get", err: "ERR KATA WITH: 'weak' is no level: use strong, strong replica, session, bounded <age> or eventual"},
		{line: "KATA WITH bounded t GET k", name: "get", err: "ERR KATA WITH: bounded needs the greatest age of an answer, such as bounded 500ms"},
	}
	for _, tt := range tests {
		args := commandtest.Split(tt.line)
		op, err := command.Parse(args)
		var with kata.With
		if err == nil {
			with, err = kata.ParseWith(args)
		}
		if got := commandtest.ErrorText(err); got != tt.err {
			t.Errorf("%q: got error %q, want %q", tt.line, got, tt.err)
		}
		if err != nil {
			continue
		}
		id := ""
		if op.Idempotent != nil {
			id = string(op.Idempotent.ID)
		}
		spec, _ := command.Resolve(args)
		if op.Spec.FullName() != tt.name || id != tt.id || op.NumKeys() != len(spec.Keys(args)) {
			t.Errorf("%q: got %s, id %q, %d keys, by the table %q", tt.line, op.Spec.FullName(), id, op.NumKeys(), spec.Keys(args))
		}
		if with.Read != tt.with.Read || with.Default != tt.with.Default {
			t.Errorf("%q: got %+v, want %+v", tt.line, with, tt.with)
		}
	}
	words := commandtest.Split("KATA WITH x t GET k")
	words[2] = []byte("Bounded 2s")
	if with, err := kata.ParseWith(words); err != nil || with.Read.Bound != 2*time.Second {
		t.Errorf("a bound in one argument: got %+v, %v", with, err)
	}
}

const prefixOrder = ": the order of prefixes is IN, WITH or JOURNEY, ONCE, EACH"

// The server would ignore the database of a KATA IN that is not the first prefix.
func TestInComesFirst(t *testing.T) {
	for _, prefix := range []string{"WITH strong t", "JOURNEY", "ONCE id", "EACH", "IN 1"} {
		if _, err := command.Parse(commandtest.Split("KATA " + prefix + " KATA IN 3 DEL k")); err == nil {
			t.Errorf("KATA %s accepts KATA IN", prefix)
		}
	}
}

func TestParseOnce(t *testing.T) {
	long := strings.Repeat("i", katakv.MaxRequestIDBytes+1)
	tests := []struct {
		line string
		name string
		keys int
		id   string // "" for a read
		err  string
	}{
		{line: "KATA ONCE id-1 INCR n", name: "incr", keys: 1, id: "id-1"},
		{line: "kata once id-1 mset a 1 b 2", name: "mset", keys: 2, id: "id-1"},
		{line: "KATA ONCE id-1 KATA SET k v", name: "kata|set", keys: 1, id: "id-1"},
		{line: "KATA ONCE id-1 GET k", name: "get", keys: 1},
		{line: "KATA ONCE id-1 INCR", err: "ERR wrong number of arguments for 'incr' command"},
		{line: "KATA ONCE id-1 SET k", err: "ERR wrong number of arguments for 'set' command"},
		{line: "KATA ONCE id-1 SET k v what", err: "ERR syntax error"},
		{line: "KATA ONCE id-1 NONSENSE k", err: "ERR unknown command 'NONSENSE', with args beginning with: 'k' "},
		{line: "KATA ONCE id-1 PING x", err: "ERR KATA ONCE takes a command on keys, not 'PING'"},
		{line: "KATA ONCE id-1 CLUSTER COUNTKEYSINSLOT 1", err: "ERR KATA ONCE takes a command on keys, not 'CLUSTER'"},
		{line: "KATA ONCE id-1 KATA ONCE id-2 INCR n", err: "ERR KATA ONCE takes a command on keys, not 'KATA'" + prefixOrder},
		{line: "KATA ONCE " + long + " INCR n", err: "ERR request id of 129 bytes: it must have 1 to 128"},
	}
	for _, tt := range tests {
		args := commandtest.Split(tt.line)
		op, err := command.Parse(args)
		if got := commandtest.ErrorText(err); got != tt.err {
			t.Errorf("%q: got error %q, want %q", tt.line, got, tt.err)
		}
		if err != nil {
			continue
		}
		id := ""
		if op.Idempotent != nil {
			id = string(op.Idempotent.ID)
		}
		spec, _ := command.Resolve(args)
		if op.Spec.FullName() != tt.name || id != tt.id || op.NumKeys() != tt.keys || len(spec.Keys(args)) != tt.keys {
			t.Errorf("%q: got %s, id %q, %d keys, by the table %q", tt.line, op.Spec.FullName(), id, op.NumKeys(), spec.Keys(args))
		}
		if checked := op.Check(); checked != nil {
			t.Errorf("%q: %v", tt.line, checked)
		}
	}
	if _, err := command.NewIdempotent(nil); err == nil {
		t.Error("an empty request id: no error")
	}
}
