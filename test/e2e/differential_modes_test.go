package e2e

import (
	"bufio"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
)

// mode is a way to send commands.
type mode string

const (
	pipelined mode = "pipelined"
	singly    mode = "singly"
	inMulti   mode = "in MULTI"
	inScript  mode = "in a script"
)

// allows reports whether a command can be sent in this mode.
func (m mode) allows(r *row) bool {
	if m == pipelined || m == singly {
		return true
	}
	return r.Target != command.TargetFunctions && r.Group != command.GroupCluster && (m == inMulti || r.Group != command.GroupScripting)
}

// batchCalls is the number of calls from which a transaction or script gets no further step.
const batchCalls = 4

// batchesOf joins steps to the contents of transactions or scripts. A command with a deliberate difference stays alone, because
// its refusal may abort a transaction.
func batchesOf(steps []step) (batches [][]call) {
	open := false
	for _, s := range steps {
		alone := slices.ContainsFunc(differences, func(known difference) bool { return known.command == s[len(s)-1].FullName() })
		alone = alone || strings.HasPrefix(s[0].Name, "flush") // refused together with cross-slot commands
		if !open || alone {
			batches = append(batches, nil)
		}
		last := &batches[len(batches)-1]
		*last = append(*last, s...)
		open = !alone && len(*last) < batchCalls
	}
	return batches
}

// batchScript executes the commands in ARGV, each after its number of arguments.
const batchScript = `redis.setresp(%d)
local replies, at = {}, 1
while at <= #ARGV do
	replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at])) or false
	at = at + ARGV[at] + 1
end
return replies`

// wrap returns what is sent for a batch. Every other script declares its keys.
func (d *differential) wrap(batch []call, declare bool) []call {
	if d.mode == inMulti {
		return slices.Concat([]call{{args: []string{"MULTI"}}}, batch, []call{{args: []string{"EXEC"}}})
	}
	var keys, args []string
	for _, c := range batch {
		if args = append(append(args, strconv.Itoa(len(c.args))), c.args...); declare {
			keys = append(keys, keysOf(c.row, c.args)...)
		}
	}
	return []call{{args: slices.Concat([]string{"EVAL", fmt.Sprintf(batchScript, d.protocol), strconv.Itoa(len(keys))}, keys, args)}}
}

// send sends batches in the current mode, and returns an answer for each call. If a whole batch fails, each call has its error.
func (d *differential) send(t *testing.T, addr string, batches [][]call) (answers []string) {
	t.Helper()
	if d.mode == pipelined || d.mode == singly {
		return d.talk(t, addr, slices.Concat(batches...))
	}
	wrapped := make([][]call, len(batches))
	for i, batch := range batches {
		wrapped[i] = d.wrap(batch, i%2 == 0)
	}
	replies := d.talk(t, addr, slices.Concat(wrapped...))
	for i, batch := range batches {
		n := len(wrapped[i])
		if result := replies[n-1]; result[0] == '*' {
			answers = append(answers, elementsOf(result)...)
		} else {
			answers = append(answers, slices.Repeat([]string{result + strings.Join(replies[:n-1], "")}, len(batch))...)
		}
		replies = replies[n:]
	}
	return answers
}

// elementsOf splits an answer that is an array.
func elementsOf(array string) (elements []string) {
	_, rest, _ := strings.Cut(array, "\r\n")
	for in := bufio.NewReaderSize(strings.NewReader(rest), 64); ; {
		element, err := readAnswer(in)
		if err != nil {
			return elements
		}
		elements = append(elements, element)
	}
}

// watchEvents makes comparisons include keyspace events.
func (d *differential) watchEvents(t *testing.T) {
	t.Helper()
	d.events = map[string]func() string{}
	for _, addr := range []string{d.store, d.redis} {
		d.must(t, addr, "CONFIG", "SET", "notify-keyspace-events", "KAn")
		d.events[addr] = listen(t, addr, 0)
	}
}

// eventDifference compares the events since its last call, key by key: those of different shards have no order.
func (d *differential) eventDifference(t *testing.T) string {
	t.Helper()
	if d.events == nil {
		return ""
	}
	got, want := d.eventsByKey(t, d.store), d.eventsByKey(t, d.redis)
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if a, b := got[key], want[key]; !slices.Equal(a, b) {
			for min(len(a), len(b)) > 3 && slices.Equal(a[:3], b[:3]) {
				a, b = a[1:], b[1:]
			}
			return fmt.Sprintf("%.60q has the events %q, on Redis %q", key, a[:min(len(a), 6)], b[:min(len(b), 6)])
		}
	}
	return ""
}

// eventsByKey returns a server's events up to marks that it writes into every shard.
func (d *differential) eventsByKey(t *testing.T, addr string) map[string][]string {
	t.Helper()
	const marks = 32
	var calls []call
	for i := range marks {
		calls = append(calls, call{args: []string{"SET", fmt.Sprint("mark ", i), ""}}, call{args: []string{"DEL", fmt.Sprint("mark ", i)}})
	}
	d.talk(t, addr, calls)
	events := map[string][]string{}
	for left := marks; left > 0; {
		message := elementsOf(d.events[addr]())
		_, key, _ := strings.Cut(message[2], ":")
		name := strings.Fields(message[3])[1]
		if events[key] = append(events[key], name); strings.HasPrefix(key, "mark ") && name == "del" {
			left--
		}
	}
	return events
}
