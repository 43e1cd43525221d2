package kv_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
)

// Two long strings never share their chunks, however much one entry writes: the keys of the chunks contain the position
// of the write in the entry, which has an upper limit.
func TestLongStringsOfOneEntryAreApart(t *testing.T) {
	value := func(key string) string { return strings.Repeat(key, 40_000) }
	many := in(1, do("mset", slices.Repeat([]string{"n", "x"}, 400_000)...))
	long := []command.Operation{in(1, set("a", value("a"))), in(1, set("b", value("b")))}
	const refused = "error too-large: more than 1048575 writes at a time: nothing was changed; use several commands; "
	for _, tt := range []struct {
		name string
		ops  []command.Operation
		want string
	}{
		{
			"one operation",
			[]command.Operation{transaction(1, nil, append([]command.Operation{many, many, many}, long...)...)},
			strings.TrimSuffix(refused, "; "),
		},
		{"several operations", append([]command.Operation{many, many, many}, long...), "OK; OK; OK; OK; OK"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newLeader(t)
			replies, _ := l.executeAll(t, tt.ops...)
			if got := strings.Join(replies, "; "); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
			for _, key := range []string{"a", "b"} {
				if got := read(l.machine, l.engine, in(1, get(key))); len(got.Bulk) > 0 && string(got.Bulk) != value(key) {
					t.Errorf("%s holds %.3q...", key, got.Bulk)
				}
			}
			checkSubkeys(t, l.engine)
		})
	}
}
