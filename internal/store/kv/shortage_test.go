package kv_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/space"
)

// parseLine returns the operation of a command line. A script is separated from its arguments by "|".
func parseLine(line string) command.Operation {
	if source, keys, ok := strings.Cut(line, "|"); ok {
		return do("eval", append([]string{source}, strings.Fields(keys)...)...)
	}
	words := strings.Fields(line)
	return do(words[0], words[1:]...)
}

// newShortLeader returns a leader with values of all types, which is short of disk space.
func newShortLeader(t *testing.T, allowance space.Allowance) *cache {
	c := &cache{newLeader(t), noon}
	c.do(t, set("s", "value"), set("{s}long", strings.Repeat("x", mebibyte/4)),
		parseLine("hset h a 1 b 2"), parseLine("rpush l a b c"), parseLine("sadd set a b"), parseLine("zadd z 1 a 2 b"),
		parseLine("xadd x 1-1 a 1"), parseLine("xadd x 2-1 a 1"), parseLine("xgroup create x g 0"),
		parseLine(`json.set j $ {"a":1,"b":[1,2]}`), do("rpush", append([]string{"big"}, names("element", 2000)...)...))
	c.evaluator.Settings().Shortage = &kv.Shortage{Allowance: allowance, Refusal: katakv.Errorf(katakv.CodeReadOnly, "no space")}
	return c
}

func TestShortageAdmitsByEffects(t *testing.T) {
	const always, unlessLow, never = 2, 1, 0 // with how many of the two allowances a command is admitted
	for line, admitted := range map[string]int{
		"del s": always, "unlink {s}long": always, "del big": always, "del absent": always, "getdel s": always,
		"hdel h a": always, "lpop l": always, "rpop big 500": always, "ltrim big 5 10": always, "lrem l 0 b": always,
		"spop set": always, "srem set a": always, "zpopmin z": always, "zremrangebyrank z 0 0": always,
		"xtrim x maxlen 1": always, "xdel x 1-1": always, "json.del j $.a": always, "expire s 0": always,
		"return redis.call('del', KEYS[1])|1 s":        always,
		"#!lua\nreturn redis.call('del', KEYS[1])|1 s": always,

		"expire s 100": unlessLow, "expire big 100": unlessLow, "getex s ex 100": unlessLow,
		"hexpire h 100 fields 1 a": unlessLow, "xreadgroup group g c streams x >": unlessLow,

		"set new 1": never, "set s v": never, "append s x": never, "hset h c 3": never, "rpush l d": never,
		"rename s {s}longer-name": never, "copy s {s}copy": never,
		"redis.call('del', KEYS[1]); return redis.pcall('set', KEYS[1], 'v')|1 s": never,
		"#!lua flags=allow-oom\nreturn redis.call('append', KEYS[1], 'more')|1 s": never,
	} {
		for i, low := range []bool{false, true} {
			c := newShortLeader(t, space.Allowance{CommandBytes: mebibyte, OnlyDeletions: low})
			data, reply := c.propose(t, noon+1, idempotent("id", time.Minute, parseLine(line)))
			refused := strings.Contains(reply, "no space")
			if refused != (i >= admitted) || refused && data != nil {
				t.Errorf("%s, only deletions %v: got %.60s with an entry of %d bytes", line, low, reply, len(data))
			}
		}
	}
}

func TestShortageKeepsPipelineOrder(t *testing.T) {
	c := newShortLeader(t, space.Allowance{CommandBytes: mebibyte})
	got := c.do(t, do("del", "h"), set("s", "new"), do("del", "s"), do("exists", "s"))
	if !strings.HasPrefix(got, "1; ") || !strings.Contains(got, "earlier write") || !strings.HasSuffix(got, "; 1; ") {
		t.Errorf("got %s, want the first deletion and the read executed", got)
	}
	if got := c.do(t, do("del", "s")); got != "1; " {
		t.Errorf("the next request: got %s, want 1", got)
	}
}

func TestShortageLimitsOneCommand(t *testing.T) {
	c := newShortLeader(t, space.Allowance{CommandBytes: 64})
	if got := c.do(t, do("rpop", "big", "1000")); !strings.Contains(got, "delete fewer") {
		t.Errorf("got %.80s, want a refusal", got)
	}
	if got := c.do(t, do("llen", "big")); got != "2000; " {
		t.Errorf("the list has %s elements, want all", got)
	}
}

func TestShedEvictsOnlyUnderAPolicy(t *testing.T) {
	for _, policy := range []placement.Eviction{placement.NoEviction, placement.AllKeysLRU, placement.VolatileLRU} {
		c := newCache(t, &placement.DatabaseLimits{{MaxBytes: 1 << 40, Eviction: policy}})
		for _, key := range names("k", 400) {
			c.do(t, set(key, strings.Repeat("x", 100)))
		}
		c.evaluator.Limits().Evictor().Shed(25)
		for entries := 0; c.evaluator.Limits().Evictor().Shedding(); entries++ {
			if c.do(t); entries > 100 {
				t.Fatalf("%v: eviction does not end", policy)
			}
		}
		least, most := int64(400), int64(400) // no key has a TTL
		if policy == placement.AllKeysLRU {
			least, most = 290, 300
		}
		if keys := c.size(t).Keys; keys < least || keys > most {
			t.Errorf("%v: %d keys are left, want %d to %d", policy, keys, least, most)
		}
		want := uint64(400 - c.size(t).Keys)
		c.evaluator.Limits().Set(nil)
		if _, evicted := c.evaluator.Limits().Sizes(); evicted != want {
			t.Errorf("%v: %d evictions are counted after the limit has gone, want %d", policy, evicted, want)
		}
	}
}
