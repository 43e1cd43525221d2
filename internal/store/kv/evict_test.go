package kv_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// cache is a leader whose databases have limits, and which applies each entry at once.
type cache struct {
	*leader
	now int64
}

func newCache(t testing.TB, limits *placement.DatabaseLimits) *cache {
	c := &cache{newLeader(t), noon}
	c.evaluator.Limits().Set(limits)
	c.measure(t)
	return c
}

// do executes commands as one entry, a millisecond later.
func (c *cache) do(t testing.TB, ops ...command.Operation) string {
	t.Helper()
	c.now++
	data, replies := c.propose(t, c.now, ops...)
	if data != nil {
		c.apply(t, data)
	}
	c.evaluator.Limits().GrowAccessStats()
	return replies
}

func (c *cache) size(t testing.TB) kv.DatabaseSize {
	t.Helper()
	sizes, _ := c.evaluator.Limits().Sizes()
	if len(sizes) != 1 {
		t.Fatalf("sizes: %v", sizes)
	}
	return sizes[0]
}

// found returns which of the keys are there.
func (c *cache) found(t testing.TB, database uint8, keys ...string) (found []string) {
	t.Helper()
	for _, key := range keys {
		if read(c.machine, c.engine, in(database, do("exists", key))).Int == 1 {
			found = append(found, key)
		}
	}
	return found
}

// names returns so many keys with a prefix.
func names(prefix string, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

const mebibyte = 1 << 20

var policies = []placement.Eviction{
	placement.AllKeysLRU, placement.AllKeysLFU, placement.AllKeysRandom,
	placement.VolatileLRU, placement.VolatileLFU, placement.VolatileRandom, placement.VolatileTTL,
}

// Whatever clients write, and however much at a time, each entry makes the room that it needs.
func TestLimitIsKept(t *testing.T) {
	for _, policy := range policies {
		for _, database := range []uint8{0, 3} {
			c := newCache(t, limit(mebibyte, policy, database))
			rng := rand.New(rand.NewPCG(uint64(policy), 5))
			for i := range 200 {
				var ops []command.Operation
				for range 1 + rng.IntN(8) {
					value := strings.Repeat("v", rng.IntN([]int{100, 100, 3000, 30_000}[rng.IntN(4)]))
					ops = append(ops, in(database, do("set", fmt.Sprint("key", rng.IntN(50_000)), value, "ex", fmt.Sprint(1000+rng.IntN(1000)))))
				}
				c.do(t, ops...)
				if size := c.size(t); size.Bytes > mebibyte {
					t.Fatalf("%v, database %d: %d bytes after entry %d", policy, database, size.Bytes, i)
				}
			}
			if size := c.size(t); size.Bytes < mebibyte*8/10 {
				t.Errorf("%v, database %d: only %d bytes are left", policy, database, size.Bytes)
			}
			if got, want := c.size(t), c.counted(t, limit(mebibyte, policy, database))[0]; got != want {
				t.Errorf("%v, database %d: counted %v, want %v", policy, database, got, want)
			}
			if _, evicted := c.evaluator.Limits().Sizes(); evicted == 0 {
				t.Errorf("%v, database %d: nothing was evicted", policy, database)
			}
		}
	}
}

func TestOnlyExpiringKeysGo(t *testing.T) {
	value := strings.Repeat("v", 1000)
	for _, policy := range policies[3:] {
		c := newCache(t, limit(mebibyte, policy, 0))
		stay := names("stay", 500)
		for _, key := range stay {
			c.do(t, set(key, value))
		}
		for _, key := range names("goes", 3000) {
			if got := c.do(t, do("set", key, value, "ex", "1000")); got != "OK; " {
				t.Fatalf("%v: got %s", policy, got)
			}
		}
		if found := c.found(t, 0, stay...); len(found) != len(stay) {
			t.Errorf("%v: %d of %d keys that never expire are left", policy, len(found), len(stay))
		}
		// Once there are only others, writes are refused.
		refused := 0
		for _, key := range names("more", 1000) {
			if strings.Contains(c.do(t, set(key, value)), "error full") {
				refused++
			}
		}
		if refused == 0 || c.size(t).Bytes > mebibyte+10_000 {
			t.Errorf("%v: %d writes were refused at %d bytes", policy, refused, c.size(t).Bytes)
		}
		// A key that expires makes room again.
		c.do(t, do("expire", "stay0", "1000"), do("expire", "stay1", "1000"))
		c.now += 2000
		if c.do(t); len(c.found(t, 0, "stay0", "stay1")) == 2 {
			t.Errorf("%v: no key went that expires now", policy)
		}
	}
}

func TestFullDatabaseRefusesWrites(t *testing.T) {
	c := newCache(t, limit(mebibyte, placement.NoEviction, 0))
	for i := 0; c.size(t).Bytes <= mebibyte; i++ {
		c.do(t, set(fmt.Sprint("key", i), strings.Repeat("v", 10_000)))
	}
	const full = "error full: command not allowed when used memory > 'maxmemory'.; "
	transaction := txn.Transaction{Commands: []command.Operation{do("del", "key1"), set("key1", "v")}}
	both, _ := transaction.Operation()
	for _, test := range []struct {
		op   command.Operation
		want string
	}{
		{set("key1", "v"), full},
		{do("rpush", "list", "a"), full},
		{both, full},
		{get("nothing"), "nil; "},
		{do("expire", "key1", "100"), "1; "},
		{in(3, set("key1", "v")), "OK; "}, // without a limit
		{do("del", "key1"), "1; "},
		{do("del", "key2"), "1; "},
		{set("key1", "v"), "OK; "},
	} {
		if got := c.do(t, test.op); got != test.want {
			t.Errorf("%q: got %s, want %s", test.op.Args, got, test.want)
		}
	}
	if reply := c.do(t, do("eval", "return redis.call('set', KEYS[1], 'v')", "1", "k")); reply != "OK; " {
		t.Errorf("a script: got %s", reply)
	}
}

// What clients use stays: by the last use, or by the number of uses.
func TestUsedKeysStay(t *testing.T) {
	value := strings.Repeat("v", 1000)
	for _, policy := range []placement.Eviction{placement.AllKeysLRU, placement.AllKeysLFU} {
		c := newCache(t, limit(mebibyte, policy, 0))
		used, other := names("used", 200), names("other", 200)
		for i := range used {
			c.do(t, set(used[i], value), set(other[i], value))
		}
		for i, key := range names("new", 3000) {
			if c.do(t, set(key, value)); i%100 == 0 {
				for _, key := range used {
					read(c.machine, c.engine, get(key))
				}
			}
			c.now += 20
		}
		left, others := len(c.found(t, 0, used...)), len(c.found(t, 0, other...))
		if left < 195 || others > 10 {
			t.Errorf("%v: %d of 200 used keys are left, and %d of 200 others", policy, left, others)
		}
	}
}

// TestNoTouch lets clients with CLIENT NO-TOUCH read keys: that is no use, but for TOUCH.
func TestNoTouch(t *testing.T) {
	c := newCache(t, limit(mebibyte, placement.AllKeysLRU, 0))
	c.do(t, set("k", "v"))
	idle := func(ops ...command.Operation) int64 {
		for i := range ops {
			ops[i].NoTouch = true
			read(c.machine, c.engine, ops[i])
		}
		return read(c.machine, c.engine, do("object", "idletime", "k")).Int
	}
	c.now += 100_000
	c.do(t, set("other", "v")) // the clock is in the log
	together, _ := (&txn.Transaction{Commands: []command.Operation{get("k")}}).Operation()
	if got := idle(get("k"), together); got < 90 {
		t.Errorf("after reads it is idle for %d s", got)
	}
	if got := idle(do("touch", "k")); got > 10 {
		t.Errorf("after TOUCH it is idle for %d s", got)
	}
}

// A new leader knows of no use before its time. Keys that were used since stay.
func TestNextLeaderEvictsWhatIsNotUsedSince(t *testing.T) {
	value := strings.Repeat("v", 1000)
	c := newCache(t, limit(mebibyte, placement.AllKeysLRU, 0))
	keys := names("key", 900)
	for _, key := range keys {
		c.do(t, set(key, value))
	}
	c.machine.ForgetAccessStats()
	c.evaluator = kv.NewEvaluator(c.engine, c.machine)
	c.evaluator.Limits().Set(limit(mebibyte, placement.AllKeysLRU, 0))
	c.do(t, set("before the count", value))
	c.measure(t)
	c.now += 1000
	c.do(t, set("later", value))
	for _, key := range keys[:300] {
		read(c.machine, c.engine, get(key))
	}
	for _, key := range names("new", 500) {
		c.now += 20
		c.do(t, set(key, value))
	}
	if used, others := len(c.found(t, 0, keys[:300]...)), len(c.found(t, 0, keys[300:]...)); used < 290 || others > 300 {
		t.Errorf("%d of 300 used keys are left, and %d of 600 others", used, others)
	}
}

// A large collection goes as fast as a small key, and frees all its bytes.
func TestLargeCollectionsGo(t *testing.T) {
	c := newCache(t, limit(mebibyte, placement.AllKeysLRU, 3))
	for i := range 40 {
		args := []string{fmt.Sprint("hash", i)}
		for field := range 3000 {
			args = append(args, fmt.Sprint("field", field), "a value")
		}
		c.do(t, in(3, do("hset", args...)))
		if size := c.size(t).Bytes; size > mebibyte {
			t.Fatalf("%d bytes after %d hashes", size, i)
		}
	}
	if size := c.size(t); size != c.counted(t, limit(mebibyte, placement.AllKeysLRU, 3))[0] || size.Keys < 4 {
		t.Errorf("got %v", size)
	}
}
