package kv_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// scanCounter counts the records and expiry markers that scans visit.
type scanCounter struct {
	engine.Engine
	visited uint64
}

func (s *scanCounter) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return s.Engine.Scan(span, func(key, value []byte) bool {
		if layout.IsRecordKey(key) || key[0]|layout.Capital == layout.PrefixExpiry {
			s.visited++
		}
		return visit(key, value)
	})
}

// fullCache is a cache of one mebibyte, whose keys are in one database and have a common prefix.
type fullCache struct {
	*cache
	scans    *scanCounter
	policy   placement.Eviction
	database uint8
	prefix   string
}

// forEachCache runs a test with each policy, each order of keys in the engine, and both kinds of limit.
func forEachCache(t *testing.T, test func(*testing.T, fullCache)) {
	for _, policy := range policies {
		for _, c := range []fullCache{{}, {prefix: "{app}"}, {database: 1}} {
			for _, shared := range []bool{false, true} {
				t.Run(fmt.Sprintf("%v,db=%d%s,shared=%v", policy, c.database, c.prefix, shared), func(t *testing.T) {
					limits := limit(mebibyte, policy, c.database)
					if shared {
						settings := placement.Settings{Limits: *limit(mebibyte, policy, placement.AllDatabases)}
						limits = (&placement.Map{Settings: settings}).DatabaseLimits()
					}
					c.cache, c.policy = &cache{newLeader(t), noon}, policy
					c.scans = &scanCounter{Engine: c.engine}
					c.evaluator = kv.NewEvaluator(c.scans, c.machine)
					c.evaluator.Limits().Set(limits)
					c.measure(t)
					test(t, c)
				})
			}
		}
	}
}

// write sets keys in one entry, which must make the room for them.
func (c fullCache) write(t *testing.T, keys []string, bytes int, expiry ...string) {
	t.Helper()
	var ops []command.Operation
	for _, key := range keys {
		args := append([]string{key, strings.Repeat("v", bytes)}, expiry...)
		ops = append(ops, in(c.database, do("set", args...)))
	}
	if got := c.do(t, ops...); strings.Contains(got, "error") {
		t.Fatalf("got %s", got)
	}
	sizes, _ := c.evaluator.Limits().Sizes()
	at := slices.IndexFunc(sizes, func(s kv.DatabaseSize) bool { return s.Keys > 0 })
	if size := sizes[at].Bytes; size > mebibyte {
		t.Fatalf("%d bytes after the write of %s", size, keys[0])
	}
}

// Sessions are read in every round, and pages never. Each kind sorts together, by name and by TTL.
func TestSessionsOutlastPages(t *testing.T) {
	// Eight keys are read for each eviction. The rest is for the first cycle, which only learns.
	const maxVisitsPerEviction = 12
	forEachCache(t, func(t *testing.T, c fullCache) {
		sessions := names(c.prefix+"session:", 500)
		c.write(t, sessions, 500, "ex", "7200")
		for round := range 20 {
			for _, key := range sessions {
				read(c.machine, c.engine, in(c.database, get(key)))
			}
			for pages := range slices.Chunk(names(fmt.Sprintf("%spage:%02d:", c.prefix, round), 200), 10) {
				c.now += 20
				c.write(t, pages, 500, "ex", "3600")
			}
		}
		if _, evicted := c.evaluator.Limits().Sizes(); c.scans.visited > maxVisitsPerEviction*evicted {
			t.Errorf("%d keys were read to evict %d", c.scans.visited, evicted)
		}
		left := len(c.found(t, c.database, sessions...))
		if !c.policy.Random() && left < len(sessions) {
			t.Errorf("%d of %d sessions are left", left, len(sessions))
		}
	})
}

// The limit holds if no key is worse than another, and if one write replaces most of the cache.
func TestLimitIsKeptAmongEqualKeys(t *testing.T) {
	forEachCache(t, func(t *testing.T, c fullCache) {
		expireAt := fmt.Sprint(noon + 3_600_000)
		for keys := range slices.Chunk(names(c.prefix+"key:", 3000), 50) {
			c.now-- // time stands still
			c.write(t, keys, 1000, "pxat", expireAt)
		}
		for _, key := range names(c.prefix+"large:", 3) {
			c.write(t, []string{key}, mebibyte*3/4, "pxat", expireAt)
		}
	})
}

// A key that was chosen, but not needed, stays if a client renews it in time.
func TestRenewedKeysStay(t *testing.T) {
	forEachCache(t, func(t *testing.T, c fullCache) {
		keys := names(c.prefix+"key:", 1050)
		for part := range slices.Chunk(keys, 10) {
			c.now += 20
			c.write(t, part, 1000, "ex", "3600")
		}
		renewed := c.found(t, c.database, keys[:400]...)
		c.now += 1000
		for _, key := range renewed {
			c.do(t, in(c.database, do("expire", key, "7200")))
		}
		c.write(t, names(c.prefix+"new:", 50), 1000, "ex", "3600")
		left := len(c.found(t, c.database, renewed...))
		if !c.policy.Random() && left < len(renewed) {
			t.Errorf("%d of %d renewed keys are left", left, len(renewed))
		}
	})
}

// One entry cannot pass all of these sessions. The cache then exceeds its limit a little, instead of evicting them.
func TestLongRunOfSessionsIsPassed(t *testing.T) {
	const bytes, tolerated = 8 * mebibyte, 8 * mebibyte / 32
	c := newCache(t, limit(bytes, placement.VolatileTTL, 1))
	write := func(keys []string, value, seconds string) {
		for part := range slices.Chunk(keys, 100) {
			var ops []command.Operation
			for _, key := range part {
				ops = append(ops, in(1, do("set", key, value, "ex", seconds)))
			}
			c.do(t, ops...)
			if size := c.size(t).Bytes; size > bytes+tolerated {
				t.Fatalf("%d bytes after the write of %s", size, part[0])
			}
		}
	}
	sessions := names("session:", 30_000)
	write(sessions, "v", "7200")
	write(names("page:", 40_000), strings.Repeat("v", 300), "3600")
	if left := len(c.found(t, 1, sessions...)); left < len(sessions) {
		t.Errorf("%d of %d sessions are left", left, len(sessions))
	}
}
