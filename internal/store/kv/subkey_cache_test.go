package kv_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
	"github.com/katakv/katakv/internal/testbed/require"
)

// cacheTwins are two leaders of the same shard. Only the first has a subkey cache.
type cacheTwins struct {
	t       *testing.T
	rng     *rand.Rand
	pool    *subkeycache.Pool
	leaders [2]*leader
	reads   [2]visitCounter
	waiting [][]byte // proposed entries
	now     int64
}

// elect starts a new term. The proposed entries are lost, so their indexes are used again.
func (c *cacheTwins) elect(pool *subkeycache.Pool) {
	for i, l := range c.leaders {
		c.reads[i].Reader = l.engine
		l.evaluator, l.next = kv.NewEvaluator(&c.reads[i], l.machine), l.machine.Meta().Applied+1
	}
	c.leaders[0].evaluator.Attach(kv.Host{Subkeys: pool})
	c.waiting = nil
}

// evaluate compares the replies and the entries of both leaders.
func (c *cacheTwins) evaluate(ops ...command.Operation) []byte {
	c.t.Helper()
	data, got := evaluate(c.t, c.leaders[0].evaluator, c.leaders[0].next, c.now, ops...)
	wantData, want := evaluate(c.t, c.leaders[1].evaluator, c.leaders[1].next, c.now, ops...)
	if texts(got) != texts(want) || !bytes.Equal(data, wantData) || len(got) < len(ops) {
		c.t.Fatalf("entry %d differs or is incomplete:\ngot  %.500s\nwant %.500s", c.leaders[0].next, texts(got), texts(want))
	}
	return data
}

func (c *cacheTwins) propose(ops ...command.Operation) {
	c.t.Helper()
	if data := c.evaluate(ops...); data != nil {
		c.waiting = append(c.waiting, data)
		for _, l := range c.leaders {
			l.evaluator.Proposed(data)
			l.next++
		}
	}
}

func (c *cacheTwins) apply(entries int) {
	for _, data := range c.waiting[:entries] {
		c.leaders[0].apply(c.t, data)
		c.leaders[1].apply(c.t, data)
	}
	c.waiting = c.waiting[entries:]
}

// drawWords returns a command on a list, a set or a sorted set. All are in the slot of b.
func (c *cacheTwins) drawWords() []string {
	n := func(most int) string { return fmt.Sprint(c.rng.IntN(most)) }
	member := func() string { i := c.rng.IntN(1500); return fmt.Sprint(i, strings.Repeat("m", i%2*300+i/1498*3000)) }
	many := func(words ...string) []string {
		for range 1 << c.rng.IntN(8) {
			if words[0] == "zadd" {
				words = append(words, n(1000))
			}
			words = append(words, member())
		}
		return words
	}
	all := [][]string{
		{"zadd", "{b}z"},
		{"sadd", "{b}s"},
		{"lpush", "{b}l"},
		{"rpush", "{b}l"},
		{"zincrby", "{b}z", n(500), member()},
		{"zpopmin", "{b}z"},
		{"zpopmax", "{b}z", n(9)},
		{"zrank", "{b}z", member()},
		{"zrange", "{b}z", n(50), n(99)},
		{"spop", "{b}s"},
		{"spop", "{b}s", n(9)},
		{"sismember", "{b}s", member()},
		{"rpop", "{b}l"},
		{"lpop", "{b}l", n(40)},
		{"lset", "{b}l", n(20), member()},
		{"lrange", "{b}l", n(50), n(99)},
	}
	i := c.rng.IntN(len(all))
	if i < 4 {
		return many(all[i]...)
	}
	return all[i]
}

func (c *cacheTwins) draw(n int) (ops []command.Operation) {
	for range n {
		words := c.drawWords()
		ops = append(ops, do(words[0], words[1:]...))
	}
	return ops
}

// failingScript runs a Lua statement between random commands, and is rolled back.
func (c *cacheTwins) failingScript(statement string) command.Operation {
	calls := func() (text string) {
		for range 5 {
			text += " redis.pcall('" + strings.Join(c.drawWords(), "','") + "') "
		}
		return text
	}
	return do("eval", calls()+statement+calls()+"error('roll back')", "3", "{b}z", "{b}s", "{b}l")
}

// amid proposes operations between others of the same entry.
func (c *cacheTwins) amid(ops ...command.Operation) {
	c.propose(append(append(c.draw(3), ops...), c.draw(3)...)...)
}

// cacheHazards are the events after which a cache could be stale.
var cacheHazards = []struct {
	name  string
	cause func(c *cacheTwins)
}{
	{"script", func(c *cacheTwins) { c.amid(c.failingScript("")) }},
	{"large script", func(c *cacheTwins) {
		c.amid(c.failingScript("for i = 1, 2500 do redis.call('zadd', KEYS[1], i, i) end"))
	}},
	{"undone removal", func(c *cacheTwins) {
		c.amid(c.failingScript("redis.call('zpopmin', KEYS[1], 200) redis.call('del', KEYS[2]) redis.call('rpop', KEYS[3], 350)"))
	}},
	{"trial", func(c *cacheTwins) {
		id := attempt(c.rng.Uint64N(1 << 30))
		participant := participantOf(id, "b", c.draw(8)...)
		c.propose(append(c.draw(3), participant.Operation())...)
		c.propose(txn.StepOf(id, participant.Slot, []txn.Step{txn.StepApply, txn.StepDrop}[c.rng.IntN(2)]))
	}},
	{"discarded entry", func(c *cacheTwins) { c.evaluate(c.draw(8)...) }},
	{"patch", func(c *cacheTwins) {
		c.apply(len(c.waiting))
		var patches []command.Operation
		ops := c.draw(8)
		for _, l := range c.leaders { // both, because an evaluator advances its shard's random numbers
			data, _ := evaluate(c.t, kv.NewEvaluator(l.engine, l.machine), l.next, c.now, ops...)
			all, err := logical.Patches(l.next, data)
			if patches = nil; err != nil {
				c.t.Fatal(err)
			}
			for _, p := range all {
				patches = append(patches, p.Operation())
			}
		}
		c.propose(patches...)
	}},
	{"range removal", func(c *cacheTwins) {
		c.amid(do("zremrangebyrank", "{b}z", "9", "350"), do("ltrim", "{b}l", "350", "-1"), do("spop", "{b}s", "520"))
	}},
	{"flush", func(c *cacheTwins) { c.amid(keyspace.FlushRange(*c.leaders[0].machine.Meta().Slots, false)) }},
	{"expiry", func(c *cacheTwins) {
		c.amid(do("pexpire", "{b}"+string("zsl"[c.rng.IntN(3)]), "5"))
		c.now += 1000
	}},
	{"rename", func(c *cacheTwins) {
		key := "{b}" + string("zsl"[c.rng.IntN(3)])
		c.amid(do("rename", key, "{b}other"), do("copy", "{b}other", key))
		c.amid(do("rename", "{b}other", key))
	}},
	{"leader change", func(c *cacheTwins) {
		c.elect(nil) // another node leads meanwhile
		c.amid()
		c.apply(len(c.waiting))
		c.elect(c.pool)
	}},
	{"snapshot", func(c *cacheTwins) {
		c.elect(nil)
		ahead := c.leaders[1]
		applyAt(c.t, ahead.writer, ahead.machine, c.now, c.draw(8)...)
		in, err := snapshot.NewInstaller(c.leaders[0].engine, 1, 11, ahead.machine.Meta().Slots)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, chunk := range chunks(c.t, ahead.engine, 1<<20) {
			err = errors.Join(err, in.Add(chunk))
		}
		if _, failure := in.Commit(); err != nil || failure != nil {
			c.t.Fatal(err, failure)
		}
		for _, l := range c.leaders {
			l.machine = openState(c.t, l.engine, 1)
		}
		c.elect(c.pool)
	}},
	{"split", func(c *cacheTwins) {
		for _, l := range c.leaders {
			slots := l.machine.Meta().Slots
			applyEntry(c.t, l.writer, l.machine, splitAt(slots.Last-1, 98).Entry(slots))
		}
		c.elect(c.pool)
	}},
}

func newCacheTwins(t *testing.T, seed uint64, poolBytes int) *cacheTwins {
	c := &cacheTwins{t: t, rng: rand.New(rand.NewPCG(seed, 0)), pool: subkeycache.NewPool(poolBytes), now: noon}
	for i := range c.leaders {
		c.leaders[i] = newLeaderOf(t, engine.NewMemory(), 1, new(slot.All))
	}
	c.elect(c.pool)
	return c
}

// A leader with a cache gives the same replies and log entries as one without, byte for byte.
func TestSubkeyCacheIsNeverStale(t *testing.T) {
	require.Integration(t) // a long randomized comparison
	kv.SetRemovalBudget(t, 0)
	run := func(c *cacheTwins, rounds int, cause func(*cacheTwins)) {
		c.propose(c.draw(500)...)
		for range rounds {
			for range 4 {
				c.apply(c.rng.IntN(len(c.waiting) + 1))
				c.propose(c.draw(25)...)
			}
			cause(c)
		}
		c.propose(c.draw(100)...)
	}
	for i, hazard := range cacheHazards {
		t.Run(hazard.name, func(t *testing.T) { run(newCacheTwins(t, uint64(i), 8<<20), 5, hazard.cause) })
	}
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("all, seed ", seed), func(t *testing.T) {
			run(newCacheTwins(t, seed, 32<<10<<(seed%3*3)), 40, func(c *cacheTwins) {
				cacheHazards[c.rng.IntN(len(cacheHazards))].cause(c)
			})
		})
	}
}

// Writes to busy collections scan the engine little, even if other commands are rolled back in between.
func TestSubkeyCacheSavesScans(t *testing.T) {
	c := newCacheTwins(t, 1, 8<<20)
	for i := range 2000 {
		if i == 1000 {
			c.reads[0].visits, c.reads[1].visits = 0, 0
		}
		a, b := fmt.Sprint(2*i), fmt.Sprint(2*i+1)
		c.propose(do("zadd", "z", a, a, b, b), do("zpopmin", "z"), do("sadd", "s", a, b), do("spop", "s"),
			do("rpush", "l", a, b), do("lpop", "l"), do("eval", "redis.call('zpopmax', 'z') error('roll back')", "1", "z"))
		c.apply(1)
	}
	if got, without := c.reads[0].visits, c.reads[1].visits; got > without/8 {
		t.Errorf("scans visited %d keys, and %d without the cache", got, without)
	}
}
