package command_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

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
		args := split(tt.line)
		op, err := command.Parse(args)
		if got := errorText(err); got != tt.err {
			t.Errorf("%q: got error %q, want %q", tt.line, got, tt.err)
		}
		if err != nil {
			continue
		}
		id := ""
		if op.Once != nil {
			id = string(op.Once.ID)
		}
		spec, _ := command.Resolve(args)
		if op.Spec.FullName() != tt.name || id != tt.id || op.NumKeys() != tt.keys || len(spec.Keys(args)) != tt.keys {
			t.Errorf("%q: got %s, id %q, %d keys, by the table %q", tt.line, op.Spec.FullName(), id, op.NumKeys(), spec.Keys(args))
		}
		if checked := op.Check(); checked != nil {
			t.Errorf("%q: %v", tt.line, checked)
		}
	}
	if _, err := command.NewOnce(nil); err == nil {
		t.Error("an empty request id: no error")
	}
}

// What cannot be remembered by its keys' slot has no request id, and nothing beyond the limits is decoded.
func TestOnceIsChecked(t *testing.T) {
	incr := command.New("incr", []byte("n"))
	for name, op := range map[string]command.Operation{
		"read":      withOnce(command.New("get", []byte("k")), "id", 0),
		"no keys":   withOnce(internode.ChangeMap([]byte("{}")), "id", 0),
		"no id":     withOnce(incr, "", 0),
		"long id":   withOnce(incr, strings.Repeat("i", katakv.MaxRequestIDBytes+1), 0),
		"retention": withOnce(incr, "id", katakv.MaxRequestRetention+time.Millisecond),
	} {
		if op.Check() == nil {
			t.Errorf("%s: Check accepts it", name)
		}
		if _, _, err := command.DecodeOperation(command.AppendOperation(nil, &op)); err == nil {
			t.Errorf("%s: it was decoded", name)
		}
	}
}
