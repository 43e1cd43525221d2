package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
	"github.com/katakv/katakv/internal/testbed/forgetful"
)

// drawOtherWords returns a command of a type that [cacheTwins.drawWords] lacks.
func drawOtherWords(rng *rand.Rand) []string {
	n := func(most int) string { return fmt.Sprint(rng.IntN(most)) }
	text := strings.Repeat("v", 100+rng.IntN(400))
	all := [][]string{
		{"hset", "{b}h", n(300), text, n(300), text},
		{"hdel", "{b}h", n(300), n(300)},
		{"hmget", "{b}h", n(300), n(300)},
		{"hexpire", "{b}h", "1", "fields", "1", n(300)},
		{"xadd", "{b}x", "maxlen", "200", "*", "f", text},
		{"xrange", "{b}x", "-", "+", "count", "3"},
		{"setrange", "{b}long", n(200_000), text},
		{"getrange", "{b}long", n(100), n(900)},
		{"set", "k" + n(50), text, "px", "1" + n(5000)},
		{"set", "k" + n(50), text},
		{"pttl", "k" + n(50)},
		{"del", "k" + n(50)},
		{"incr", "{b}n"},
		{"copy", "{b}s", "{b}copy", "replace"},
		{"scard", "{b}copy"},
	}
	return all[rng.IntN(len(all))]
}

// drawDeterministic returns commands without random results, which a miss would draw again.
func (c *cacheTwins) drawDeterministic(count int) (ops []command.Operation) {
	for len(ops) < count {
		words := c.drawWords()
		if c.rng.IntN(2) == 0 {
			words = drawOtherWords(c.rng)
		}
		if words[0] != "spop" {
			ops = append(ops, do(words[0], words[1:]...))
		}
	}
	return ops
}

// proposeCold executes operations in one entry, and repeats each that misses after a warm-up, as a replica does.
func (l *leader) proposeCold(
	t *testing.T, cached engine.Reader, now int64, ops []command.Operation,
) (data []byte, replies string, misses int) {
	t.Helper()
	e := l.evaluator
	e.Begin(l.next, layout.Stamp{Clock: now, Time: now})
	for attempts := 0; len(ops) > 0; attempts++ {
		options := kv.Options{Cached: cached}
		if attempts == 3 {
			options.Cached = nil
		}
		result, err := e.Execute(ops, options)
		done := result.Replies
		if err != nil || len(done) < len(ops) && result.Stop != kv.StopCold {
			t.Fatalf("%d of %d operations were executed: %v", len(done), len(ops), err)
		}
		if len(done) > 0 {
			attempts = 0
		}
		replies, ops = replies+texts(done), ops[len(done):]
		if len(ops) > 0 {
			misses++
			for _, part := range e.WarmUp(ops[:1]).Parts() {
				part.Run(l.engine)
			}
		}
	}
	data, err := e.Entry()
	if err != nil {
		t.Fatal(err)
	}
	if data != nil {
		e.Proposed(data)
		l.next++
	}
	return data, replies, misses
}

// A leader whose reads miss at random gives the same replies as one that has all data in memory.
func TestRepliesDoNotDependOnMisses(t *testing.T) {
	for seed, missOneIn := range []int{3, 20, 200} {
		c := newCacheTwins(t, uint64(seed), 8<<20)
		cold, warm := c.leaders[0], c.leaders[1]
		cold.evaluator.Attach(kv.Host{Subkeys: subkeycache.NewPool(1 << 20)})
		cached := forgetful.Reader{Reader: cold.engine, Misses: func() bool { return c.rng.IntN(missOneIn) == 0 }}
		misses := 0
		for round := range uint64(100) {
			c.now += 100
			participant := participantOf(attempt(round), "b", do("hgetall", "{b}h"), do("rpush", "{b}l", "x"))
			ops := append(c.drawDeterministic(12), c.failingScript(""),
				transaction(0, nil, do("lpop", "{b}l"), do("zcard", "{b}z"), do("hgetall", "{b}h")),
				participant.Operation(), txn.StepOf(attempt(round), participant.Slot, txn.StepApply))
			coldData, got, missed := cold.proposeCold(t, cached, c.now, ops)
			warmData, want := warm.propose(t, c.now, ops...)
			if got != want {
				t.Fatalf("seed %d, round %d:\ngot  %.3000s\nwant %.3000s", seed, round, got, want)
			}
			cold.apply(t, coldData)
			warm.apply(t, warmData)
			misses += missed
		}
		if misses < 20 {
			t.Errorf("seed %d: only %d misses", seed, misses)
		}
	}
}

// A miss in the search for expiry markers must not be taken for their absence: a SET would leave the old marker.
func TestOverwriteAfterAMissKeepsNoExpiry(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	applyAt(t, l.writer, l.machine, noon, do("set", "k", "old", "px", "1000"))
	l.evaluator, l.next = kv.NewEvaluator(l.engine, l.machine), l.next+1
	cached := forgetful.Reader{Reader: l.engine, Misses: func() bool { return true }}
	data, _, misses := l.proposeCold(t, cached, noon, []command.Operation{set("k", "new")})
	l.apply(t, data)
	l.expire(t, noon+60_000)
	if got := text(read(l.machine, l.engine, get("k"))); misses == 0 || got != quoted("new") {
		t.Errorf("got %s after %d misses, want the new value", got, misses)
	}
}

// coolingEngine is an [engine.Loader] whose reads wait for the disk from the tenth on.
type coolingEngine struct {
	engine.Reader
	reads int
}

func (c *coolingEngine) WaitsForDisk() bool     { return c.reads >= 10 }
func (c *coolingEngine) Loading() engine.Reader { return c.Reader }
func (c *coolingEngine) Cached() engine.Reader {
	return forgetful.Reader{Reader: c.Reader, Misses: func() bool { return true }}
}

func (c *coolingEngine) Get(key []byte) ([]byte, error) {
	c.reads++
	return c.Reader.Get(key)
}

func (c *coolingEngine) GetShared(key []byte) ([]byte, error) { return c.Get(key) }

// The first cold command after a bulk load begins outside disk mode. It must not keep the core for all of its reads.
func TestLargeCommandLeavesTheCoreOnceReadsWait(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	var names []string
	for i := range 2000 {
		names = append(names, fmt.Sprint("{a}name", i))
	}
	onNames := func(name, key string) command.Operation { return do(name, append([]string{key}, names...)...) }
	applyAt(t, l.writer, l.machine, noon, onNames("bf.madd", "filter"), onNames("hset", "hash"))
	for _, op := range []command.Operation{
		onNames("bf.madd", "filter"), onNames("hmget", "hash"), onNames("hdel", "hash"), onNames("del", "{a}"),
	} {
		disk := &coolingEngine{Reader: l.engine}
		e := kv.NewEvaluator(disk, l.machine)
		e.Begin(l.machine.Meta().Applied+1, layout.Stamp{Clock: noon, Time: noon})
		result, err := e.Execute([]command.Operation{op}, kv.Options{Loader: disk})
		if err != nil || result.Stop != kv.StopCold || disk.reads != 10 || e.Bytes() != 0 {
			t.Errorf("%s: got stop %d after %d reads, %d bytes of changes and %v, want a warm-up after 10 reads",
				op.Spec.Name, result.Stop, disk.reads, e.Bytes(), err)
		}
	}
}

// scanLog records where scans begin.
type scanLog struct {
	engine.Reader
	starts []string
}

func (l *scanLog) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	l.starts = append(l.starts, string(span.Start))
	return l.Reader.Scan(span, visit)
}

// Other random choices than the warm-up's would miss again, until the core had to read the disk.
func TestRequestRepeatsTheRandomChoicesOfItsWarmUp(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	members := []string{"s"}
	for i := range 5000 {
		members = append(members, fmt.Sprint("member", i))
	}
	applyAt(t, l.writer, l.machine, noon, do("sadd", members...))
	ops := []command.Operation{do("srandmember", "s"), do("srandmember", "s")}
	loaded, needed := &scanLog{Reader: l.engine}, &scanLog{Reader: l.engine}
	warmUp := l.machine.WarmUpReads(ops, noon)
	for _, part := range warmUp.Parts() {
		part.Run(loaded)
	}
	l.machine.ReadAll(needed, ops, noon, true, warmUp.Seed)
	if len(needed.starts) < len(ops) || !slices.Equal(loaded.starts, needed.starts) {
		t.Errorf("the warm-up scans from %q, and the request from %q", loaded.starts, needed.starts)
	}
}

func TestWarmthOfRequests(t *testing.T) {
	l := newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	writes, reads := kv.NewEvaluator(l.engine, l.machine).WarmUp(nil), l.machine.WarmUpReads(nil, noon)
	small, large := kv.Loaded{Bytes: 100}, kv.Loaded{Bytes: 3 * kv.LargeLoadBytes}
	stopped := kv.Loaded{Bytes: 100, Stopped: true}
	for _, test := range []struct {
		name          string
		parts         []kv.Loaded
		writes, reads kv.Warmth
	}{
		{"nothing", nil, kv.Warm, kv.Warm},
		{"one large command among small ones", []kv.Loaded{small, large, small, small}, kv.Warm, kv.Warm},
		{"large commands", []kv.Loaded{large, large}, kv.WarmOnce, kv.WarmOnce},
		{"the first is stopped", []kv.Loaded{{Stopped: true}}, kv.TooLarge, kv.TooLarge},
		{"most is used now", []kv.Loaded{small, small, stopped}, kv.Warm, kv.TooLarge},
		{"most would be read again", []kv.Loaded{small, stopped, large}, kv.TooLarge, kv.TooLarge},
	} {
		ofWrites, ofReads := writes.Judge(test.parts), reads.Judge(test.parts)
		if ofWrites != test.writes || ofReads != test.reads {
			t.Errorf("%s: got %d and %d, want %d and %d", test.name, ofWrites, ofReads, test.writes, test.reads)
		}
	}
}
