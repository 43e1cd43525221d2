package executor_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// These tests check that a cross-shard command finishes with bounded effort, whatever else happens to its keys.

const manyKeys = 1000

func keyAt(i int) string { return fmt.Sprint("k", i) }

func eval(source string) []command.Operation {
	return []command.Operation{operation("eval", source, "0")}
}

// sumOf returns a script that adds up an expression of k over the first n keys, and then runs more statements.
func sumOf(n int, expression, more string) []command.Operation {
	return eval(fmt.Sprintf("local s = 0 for i = 0, %d do local k = 'k' .. i s = s + %s end %s return s", n-1, expression, more))
}

// fillLarge makes a a hash of 5 MB.
func fillLarge(c *cluster) {
	for i := range 500 {
		c.do("hset", "a", keyAt(i), strings.Repeat("v", 10_000))
	}
}

// writeBoth writes a and c, unless they are reserved.
func writeBoth(c *cluster) {
	c.propose(operation("hincrby", "a", "n", "1"))
	c.propose(operation("incr", "c"))
}

func lastReply(c *cluster, commands []command.Operation, others func(*cluster), limit effort) command.Reply {
	c.t.Helper()
	calls := c.run(commands, others, limit)
	for i := range calls {
		if err := calls[i].Reply.Err; err != nil {
			c.t.Fatal(err)
		}
	}
	return calls[len(calls)-1].Reply
}

func TestLargeCopiesFinish(t *testing.T) {
	requests := map[string][]command.Operation{
		"RENAME": {operation("rename", "a", "b")},
		"MULTI":  {operation("rename", "a", "b"), operation("incr", "c")},
		"script": eval("redis.call('rename', 'a', 'b') return redis.call('incr', 'c')"),
	}
	for condition, prepare := range map[string]func(*cluster){
		"writers": func(*cluster) {},
		"eviction": func(c *cluster) {
			c.limit(4<<20, placement.VolatileLRU)
			c.runTime = time.Second // how often a leader looks for new keys to evict
		},
		"expiring fields": func(c *cluster) {
			for i := range 400 {
				c.do("hpexpire", "a", fmt.Sprint(10+20*i), "fields", "1", keyAt(i))
			}
		},
	} {
		for name, commands := range requests {
			if condition == "eviction" && name == "MULTI" { // a full database refuses its INCR
				continue
			}
			t.Run(name+" with "+condition, func(t *testing.T) {
				c := newCluster(t)
				fillLarge(c)
				prepare(c)
				lastReply(c, commands, writeBoth, effort{3, 40})
				if got := c.do("hstrlen", "b", keyAt(499)).Int; got != 10_000 || c.stagingKeys() > 0 {
					t.Errorf("got a field of %d bytes, and %d staging keys", got, c.stagingKeys())
				}
			})
		}
	}
}

func TestRefusedCopyFreesItsSpace(t *testing.T) {
	for _, policy := range []placement.Eviction{placement.NoEviction, placement.VolatileLRU} {
		c := newCluster(t)
		fillLarge(c)
		c.limit(4<<20, policy)
		err := c.run([]command.Operation{operation("copy", "a", "b")}, nil, effort{2, 30})[0].Reply.Err
		if err == nil || err.Code != katakv.CodeFull || c.stagingKeys() > 0 {
			t.Errorf("%v: got %v and %d staging keys, want OOM and none", policy, err, c.stagingKeys())
		}
	}
}

func TestScriptsOverExpiringKeysFinish(t *testing.T) {
	const interval = 4 // ms
	// Each script counts the live keys or fields, and returns the count with its time.
	const result = "local t = redis.call('time') do return {s, t[1] * 1000 + t[2] / 1000} end"
	listed := func(name string) []command.Operation {
		return eval("local s = 0 for _, k in ipairs(redis.call('keys', 'k*')) do s = s + redis.call('" + name + "', k) end " + result)
	}
	for name, commands := range map[string][]command.Operation{
		"read":           sumOf(manyKeys, "(redis.call('get', k) or 0)", result),
		"read and write": sumOf(manyKeys, "redis.call('exists', k)", "redis.call('incr', 'c') "+result),
		"renew":          sumOf(manyKeys, "redis.call('expire', k, 100)", result),
		"KEYS and DEL":   listed("del"),
		"KEYS and GET":   listed("get"),
		"sets":           sumOf(manyKeys, "#redis.call('smembers', k) / 40", result),
		"fields":         sumOf(manyKeys, "redis.call('hexists', 'h', k)", result),
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			for i := range manyKeys {
				ttl := fmt.Sprint((i + 1) * interval)
				switch name {
				case "sets":
					c.do("eval", "for i = 1, 40 do redis.call('sadd', KEYS[1], string.rep('m', 200) .. i) end", "1", keyAt(i))
					c.do("pexpire", keyAt(i), ttl)
				case "fields":
					c.do("hsetex", "h", "px", ttl, "fields", "1", keyAt(i), "1")
				default:
					c.do("set", keyAt(i), "1", "px", ttl)
				}
			}
			limit := effort{3, 50}
			if strings.HasPrefix(name, "KEYS") { // any write conflicts with a listing, until it reserves the shards
				limit.validations += 2
			}
			reply := lastReply(c, commands, writeBoth, limit)
			live, at := reply.Array[0].Int, reply.Array[1].Int
			if now, _ := c.ClusterTime(); at > now || live == 0 || live != manyKeys-(at-startTime)/interval {
				t.Errorf("got %d live keys at %d ms, in a reply at %v", live, at-startTime, c.Now)
			}
		})
	}
}

// Each run has a later time, and so sees fewer keys. That must not make it list or reserve the keys all over again.
func TestSlowScriptOverManyExpiringKeysFinishes(t *testing.T) {
	c, batches := newCluster(t), 0
	c.runTime = 300 * time.Millisecond
	for i := range 6000 {
		c.do("set", keyAt(i), "1", "px", fmt.Sprint(4*i+1))
	}
	lastReply(c, eval("for _, k in ipairs(redis.call('keys', 'k*')) do redis.call('del', k) end"), func(*cluster) {
		if batches++; batches > 20 {
			t.Fatal("unfinished after 20 batches")
		}
	}, effort{3, 3})
}

// Another client adds a key before each batch, for as long as it may.
func TestListingHasKeysOfTheCommit(t *testing.T) {
	for name, script := range map[string]string{
		"reads":  "return #redis.call('keys', 'k*')",
		"writes": "local n = redis.call('dbsize') redis.call('set', 'count', n) return n",
	} {
		t.Run(name, func(t *testing.T) {
			c, added := newCluster(t), int64(0)
			add := func(c *cluster) {
				if len(c.propose(operation("set", keyAt(int(added)), "1")).Replies) > 0 && !c.answered {
					added++
				}
			}
			if got := lastReply(c, eval(script), add, effort{4, 2}).Int; got != added || added == 0 {
				t.Errorf("got %d keys, want %d", got, added)
			}
		})
	}
}

// countingSnapshot shows the present state, and counts its uses.
type countingSnapshot struct{ reads, releases int }

func (s *countingSnapshot) Reading(op command.Operation) command.Operation {
	s.reads++
	return op
}

func (s *countingSnapshot) Release() { s.releases++ }

func TestOnlyListingNeedsNoReservation(t *testing.T) {
	for script, wantsReservation := range map[string]bool{
		"return redis.call('dbsize')": false,
		// It uses a key only once it has a snapshot.
		"if redis.call('dbsize') > 3 then redis.call('set', 'many', 1) end": true,
	} {
		c, snapshot, added, delayed := newCluster(t), new(countingSnapshot), 0, false
		c.snapshot = func(uint8) executor.Snapshot { return snapshot }
		lastReply(c, eval(script), func(c *cluster) {
			added++
			waits := len(c.propose(operation("set", keyAt(added), "1")).Replies) == 0
			delayed = delayed || waits
		}, effort{3, 2})
		if delayed != wantsReservation || snapshot.reads == 0 || snapshot.releases != 1 {
			t.Errorf("%s: got delayed writes: %v, and %+v; want %v, and one use", script, delayed, snapshot, wantsReservation)
		}
	}
}

func TestScriptInAFullCacheFinishes(t *testing.T) {
	c, value, added := newCluster(t), strings.Repeat("v", 1000), 0
	add := func(c *cluster) {
		for range 50 {
			c.propose(operation("set", keyAt(added), value))
			added++
		}
	}
	for added < 4*manyKeys {
		add(c)
	}
	c.limit(4*manyKeys*1000, placement.AllKeysRandom)
	if lastReply(c, sumOf(manyKeys, "redis.call('del', k)", ""), add, effort{2, 2}).Int == 0 {
		t.Error("all keys were evicted before the script finished")
	}
}

func TestScriptThatOutlastsItsReservationsFinishes(t *testing.T) {
	c := newCluster(t)
	c.runTime = time.Second
	lastReply(c, eval("redis.call('hlen', 'a') return redis.call('incr', 'c')"), writeBoth, effort{3, 3})
}

func TestUndeclaredKeysAreFetchedInFewRounds(t *testing.T) {
	const collections = 100
	var members, keys []string
	var reads []command.Operation
	for i := range 200 {
		members = append(members, fmt.Sprintf("%0100d", i))
	}
	for i := range collections {
		keys, reads = append(keys, keyAt(i)), append(reads, operation("smembers", keyAt(i)))
	}
	set, sadd := []string{"set", "1"}, append([]string{"sadd"}, members...)
	for name, test := range map[string]struct {
		keys     int
		write    []string // without the key
		commands []command.Operation
		want     int64
	}{
		"GET":    {manyKeys, set, sumOf(manyKeys, "redis.call('get', k)", ""), manyKeys},
		"GETDEL": {manyKeys, set, sumOf(manyKeys, "redis.call('getdel', k)", ""), manyKeys},
		"RENAME": {manyKeys, set, sumOf(manyKeys, "#redis.call('rename', k, 'new' .. k).ok", ""), 2 * manyKeys},
		"until absent": {
			manyKeys, set, eval("local i = 0 while redis.call('get', 'k' .. i) do i = i + 1 end return i"), manyKeys,
		},
		"two fields": {
			manyKeys,
			[]string{"hset", "n", "1", "json", `{"n":2}`},
			sumOf(manyKeys, "redis.call('hget', k, 'n') + cjson.decode(redis.call('hget', k, 'json')).n", ""), 3 * manyKeys,
		},
		"SMEMBERS":    {collections, sadd, sumOf(collections, "#redis.call('smembers', k)", ""), 200 * collections},
		"MULTI":       {collections, sadd, append(reads, operation("scard", "k0")), 200},
		"SUNIONSTORE": {collections, sadd, []command.Operation{operation("sunionstore", append([]string{"a"}, keys...)...)}, 200},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			for i := range test.keys {
				c.do(test.write[0], slices.Concat([]string{keyAt(i)}, test.write[1:])...)
			}
			if got := lastReply(c, test.commands, nil, effort{2, 20}).Int; got != test.want {
				t.Errorf("got %d, want %d", got, test.want)
			}
		})
	}
}

func TestGuessedRepliesDoNotHideAnError(t *testing.T) {
	c := newCluster(t)
	for i := range manyKeys {
		c.do("set", keyAt(i), "1")
	}
	c.do("del", keyAt(700))
	err := c.run(sumOf(manyKeys, "redis.call('getdel', k)", ""), nil, effort{2, 20})[0].Reply.Err
	if err == nil || !strings.Contains(err.Message, "arithmetic") || c.do("exists", "k0").Int != 1 {
		t.Errorf("got %v, want the script's error and no effect", err)
	}
}
