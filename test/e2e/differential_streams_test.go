package e2e

import (
	"regexp"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/command"
)

const lastStreamID = "18446744073709551615-18446744073709551615"

// streamWords are the words for arguments of commands on streams.
var streamWords = map[string][]string{
	"id":    {"1-*", "1-*", "1-*", "2-*", "1-1", "1-2", "1-3", "1-4", "2-0", "2", "0", "3-x", "-", lastStreamID},
	"start": {"-", "-", "1-2", "-", "(1-1", "2", "0", "+", "x", "(-"}, "end": {"+", "+", "+", "1-4", "(1-3", "2", "-", "x", "(0-0"},
	"threshold": {"0", "1", "3", "1-3", "2-0", "-1", "x"}, "lastid": {"1-1", "2", "0", "x"},
	"group": {"g", "g", "g", "h"}, "consumer": {"a", "a", "b"}, "entries-read": {"0", "1", "5", "-1", "-2", "x"},
	// Idle times are far above or far below those that entries get while the test runs.
	"min-idle-time": {"0", "0", "-1", "0", "50000", "x"}, "ms": {"0", "100000", "100000", "x"},
	"last-id": {"1-5", "1-20", "2", "0", "x"}, "entries-added": {"100", "100", "3", "-1", "x"}, "max-deleted-id": {"1-1", "1-4", "0", "3", "x"},
	"unix-time-milliseconds": {"33000000000000", "-1", "x"}, "numids": {"1", "1", "1", "2", "0", "x"},
	"pid": {"p", "p", "p", "q", ""}, "iid": {"i", "i", "j", "k", ""},
	"duration": {"100", "100", "200", "0", "86401", "x"}, "maxsize": {"2", "2", "100", "0", "10001", "x"},
	"field": {"f", "f", "g", ""}, "milliseconds": {"1", "1", "-1", "x"},
}

// reads are the ids of XREADGROUP and of XREAD.
var reads = map[string][]string{"xreadgroup": {">", ">", ">", "0", "1-2", "$", "x"}, "xread": {"0", "0", "0", "1-2", "1-4", "$", ">", "x"}}

// streamStep returns a call on streams. Before one that writes come some that give it entries and groups.
func (d *drawer) streamStep(r *row, args []string) (calls step) {
	if reads[r.Name] != nil {
		args = d.streamRead(r, args)
	}
	for _, key := range keysOf(r, args) {
		if r.Flags.Has(command.SpecWrite) && d.IntN(3) == 0 {
			calls = append(calls, d.rowCall("xgroup|create", "XGROUP", "CREATE", key, "g", "0", "MKSTREAM")...)
			for range 1 + d.IntN(3) {
				calls = append(calls, d.rowCall("xadd", "XADD", key, "1-*", "f", pick(d, values))...)
			}
			calls = append(calls, d.rowCall("xreadgroup", "XREADGROUP", "GROUP", "g", "a", "COUNT", "2", "STREAMS", key, ">")...)
			calls = append(calls, d.rowCall("xnack", "XNACK", key, "g", "FAIL", "IDS", "2", "1-2", pick(d, []string{"1-0", "1-4"}))...)
		}
	}
	if r.Name == "xidmprecord" || (r.Name == "xadd" || r.Name == "xcfgset") && d.IntN(2) == 0 {
		return d.idempotentStep(r, args)
	}
	return append(calls, call{r, args})
}

// idempotentStep applies a call to a stream whose ids are far in the future. There * does not depend on the time, and idempotency ids
// do not expire.
func (d *drawer) idempotentStep(r *row, args []string) step {
	const key, future = "stream:idempotent", "33000000000000-"
	for i, arg := range args {
		if i == 1 {
			args[i] = key
		} else if i > 1 && (strings.HasSuffix(arg, "-*") || arg == lastStreamID) || i == 4 && r.Name == "xidmprecord" {
			args[i] = future + pick(d, []string{"0", "1"})
		}
	}
	id := pick(d, [][]string{{"IDMP", "p", pick(d, streamWords["iid"])}, {"IDMPAUTO", pick(d, streamWords["pid"])}})
	add := d.rowCall("xadd", slices.Concat([]string{"XADD", key}, id, []string{"*", "f", pick(d, members)})...)
	return slices.Concat(d.rowCall("xadd", "XADD", key, future+"*", "f", "v"), add, step{{r, args}}, add,
		d.rowCall("xinfo|stream", "XINFO", "STREAM", key))
}

// rowCall returns a call of the command with a full name, if there is such a row.
func (d *drawer) rowCall(name string, args ...string) []call {
	for _, r := range d.rows {
		if r.FullName() == name {
			return []call{{r, args}}
		}
	}
	return nil
}

// streamRead returns the arguments of XREAD or XREADGROUP with as many ids as keys.
func (d *drawer) streamRead(r *row, args []string) []string {
	for i := 1; i < len(args); i++ {
		// Only released entries are that idle. The order of others depends on which were delivered in the same millisecond.
		if strings.EqualFold(args[i-1], "claim") && strings.HasSuffix(args[i], "0") {
			args[i] = "5000000"
		}
	}
	streams := slices.IndexFunc(args, func(arg string) bool { return strings.EqualFold(arg, "streams") })
	if streams < 0 || d.IntN(8) == 0 {
		return args
	}
	args = slices.Clone(args[:streams+1])
	n := 1 + d.IntN(2)
	for range n {
		args = append(args, d.key(&row{Spec: &command.Spec{Group: command.GroupStream, FirstKey: 1}}))
	}
	for range n {
		args = append(args, pick(d, reads[r.Name]))
	}
	if n == 2 && (call{r, args}).has("claim") {
		args[len(args)-2] = ">" // after another id, Redis 8.8 ignores CLAIM for the remaining streams
	}
	return args
}

func keysOf(r *row, args []string) (keys []string) {
	whole := make([][]byte, len(args))
	for i, arg := range args {
		whole[i] = []byte(arg)
	}
	if r.CheckArity(whole) != nil {
		return nil
	}
	for _, key := range r.Keys(whole) {
		keys = append(keys, string(key))
	}
	return keys
}

// masked are parts of answers that depend on the time or on how entries are packed. What replaces them is the same on both sides.
var masked = map[string][]struct {
	text *regexp.Regexp
	by   string
}{
	"xpending":        {{regexp.MustCompile(`\r\n:\d+(\r\n:\d+\r\n)`), "\r\n:idle$1"}},
	"xreadgroup":      {{regexp.MustCompile(`\r\n:\d{13}\r\n`), "\r\n:time\r\n"}},
	"xinfo|consumers": {{regexp.MustCompile(`(idle|inactive)\r\n:\d+`), "$1"}},
	"xinfo|stream": {
		// A stream that has used neither idempotency nor XNACK omits these defaults.
		{regexp.MustCompile(`\$\d+\r\n(idmp-\w+\r\n:100|([ip]ids-\w+|nacked-count)\r\n:0)\r\n`), ""},
		{regexp.MustCompile(`(%)\d+|\*\d\d(\r\n\$\d\r\n(length|name)\r\n)`), "$1$2"},
		{regexp.MustCompile(`(radix-tree-keys|radix-tree-nodes)\r\n[^\r]*\r\n`), "$1\r\n"},
		{regexp.MustCompile(`\r\n:\d{13}\r\n`), "\r\n:time\r\n"},
	},
}

// mask replaces those parts in an answer.
func (r *row) mask(answer string) string {
	for _, m := range masked[r.FullName()] {
		answer = m.text.ReplaceAllString(answer, m.by)
	}
	return answer
}
