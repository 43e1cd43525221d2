package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/testbed/require"
)

// step applies a clock step that sets the time to now, and shifts all records.
func (l *leader) step(t *testing.T, now, shift int64) {
	t.Helper()
	l.applyStep(t, &layout.ClockStep{Index: l.next, Time: now, Distance: shift, Shift: shift, Pending: true}, now)
}

func (l *leader) applyStep(t *testing.T, s *layout.ClockStep, now int64) {
	t.Helper()
	l.apply(t, s.Entry(l.machine.Meta().Slots, now))
	l.evaluator, l.next = kv.NewEvaluator(l.engine, l.machine), l.next+1
}

// run evaluates and applies one entry, and ends the conversion after a clock step once it is complete.
func (l *leader) run(t *testing.T, now int64, ops ...command.Operation) string {
	t.Helper()
	data, replies := l.propose(t, now, ops...)
	if data != nil {
		l.apply(t, data)
	}
	if s := l.machine.Meta().Step; s.Pending && l.evaluator.Rebased() {
		s.Pending = false
		l.applyStep(t, &s, 0)
	}
	return replies
}

// drawExpiringCommand draws a command that knows only relative times, on one of so many keys of each type.
func drawExpiringCommand(rng *rand.Rand, keys int) command.Operation {
	key := func(kind string) string { return kind + strconv.Itoa(rng.IntN(keys)) }
	ttl, field := strconv.Itoa(1+rng.IntN(60_000)), "f"+strconv.Itoa(rng.IntN(12))
	large := strings.Repeat("v", 2100) // two such fields give a hash subkeys
	lines := [][]string{
		{"set", key("s"), "1", "px", ttl},
		{"incr", key("s")},
		{"pttl", key("s")},
		{"del", key("s")},
		{"rename", key("s"), key("s")},
		{"rpush", key("l"), "e"},
		{"pexpire", key("l"), ttl},
		{"pttl", key("l")},
		{"hsetex", key("h"), "px", ttl, "fields", "2", field, large, "g" + field, large},
		{"hsetex", key("h"), "px", ttl, "fields", "1", field, "v"},
		{"hset", key("h"), field, "v"},
		{"hdel", key("h"), field},
		{"hpttl", key("h"), "fields", "2", field, "g" + field},
		{"hlen", key("h")},
		{"pexpire", key("h"), ttl},
		{"copy", key("h"), key("h"), "replace"},
	}
	line := lines[rng.IntN(len(lines))]
	op := do(line[0], line[1:]...)
	op.DB = uint8(rng.IntN(2))
	return op
}

// A shard whose clock steps back and forth must give the same replies as one whose clock runs evenly, before, during
// and after the conversion of its records.
func TestClockStepsPreserveTTLs(t *testing.T) {
	const keys, rounds, year = 300, 6, 365 * 24 * 3600 * 1000
	for _, seed := range require.Seeds(t, 2) {
		rng, even, stepped := rand.New(rand.NewPCG(seed, 0)), newLeader(t), newLeader(t)
		now, offset, whilePending := int64(noon), int64(0), 0
		advance := func() {
			ops := make([]command.Operation, 20)
			for i := range ops {
				ops[i] = drawExpiringCommand(rng, keys)
			}
			now += rng.Int64N(400)
			if got, want := stepped.run(t, now+offset, ops...), even.run(t, now, ops...); got != want {
				t.Fatalf("seed %d: %v\ngot  %s\nwant %s", seed, ops, got, want)
			}
		}
		for range rounds {
			for range 100 {
				advance()
			}
			shift := []int64{-year, year, -6000, 6000}[rng.IntN(4)]
			offset += shift
			for stepped.step(t, now+offset, shift); stepped.machine.Meta().Step.Pending; whilePending++ {
				advance()
			}
		}
		if whilePending < 2*rounds {
			t.Errorf("seed %d: only %d entries ran during conversions", seed, whilePending)
		}
		stepped.expire(t, now+offset+100_000)
		checkMarkers(t, stepped.engine) // every record with a TTL had its marker, and is deleted
		if left := markersIn(t, stepped.engine); len(left) > 0 {
			t.Errorf("seed %d: %d expiry notes outlast all TTLs", seed, len(left))
		}
	}
}

// A backup holds the converted times, and no hash with a time offset: it equals that of a shard that never stepped.
func TestExportAfterAClockStep(t *testing.T) {
	const shift = -3_600_000
	fill := func(now int64) *leader {
		l := newLeader(t)
		l.run(t, now, do("set", "expired", "v", "px", "10"), do("set", "k", "v", "px", "5000"),
			do("hsetex", "packed", "px", "6000", "fields", "1", "f", "v"))
		for i := range 200 {
			l.run(t, now, do("hsetex", "large", "px", strconv.Itoa(7000+i), "fields", "1", strconv.Itoa(i), "v"))
		}
		return l
	}
	exported := func(l *leader) (all string) {
		_, err := logical.NewExport(l.engine, l.machine.Meta()).Next(func(e *logical.Exported) bool {
			all += fmt.Sprintf("%s %d %x\n", e.Key, e.ExpireAt, e.Value)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	even, stepped := fill(noon), fill(noon-shift)
	even.run(t, noon+10, do("del", "expired"))
	stepped.step(t, noon+10, shift)
	for pending := true; pending; stepped.run(t, noon+10) {
		pending = stepped.machine.Meta().Step.Pending
		if got, want := exported(stepped), exported(even); got != want {
			t.Errorf("pending %v: got\n%.600s\nwant\n%.600s", pending, got, want)
		}
	}
}

func TestRefusedConversionIsRepeated(t *testing.T) {
	const shift = -3_600_000
	l := newLeader(t)
	l.run(t, noon-shift, do("set", "k", "v", "px", "5000"))
	l.step(t, noon, shift)
	refused, _ := evaluate(t, l.evaluator, l.next, noon)
	if refused == nil {
		t.Fatal("nothing is converted")
	}
	for l.machine.Meta().Step.Pending {
		l.run(t, noon)
	}
	got := l.run(t, noon, do("pttl", "k"))
	if got != "5000; " {
		t.Errorf("the TTL is %s, want 5000", got)
	}
}
