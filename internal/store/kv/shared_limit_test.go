package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/quota"
)

func newSharedCache(t testing.TB, bytes int64, policy placement.Eviction) *cache {
	m := &placement.Map{Settings: placement.Settings{Limits: *limit(bytes, policy, placement.AllDatabases)}}
	return newCache(t, m.DatabaseLimits())
}

var kilobyte = strings.Repeat("v", 1000)

func TestSharedLimitIsKept(t *testing.T) {
	for _, policy := range policies {
		c := newSharedCache(t, mebibyte, policy)
		for i, key := range names("key", 4000) {
			database := []uint8{0, 1, 15, slot.Single}[i%4]
			if got := c.do(t, in(database, do("set", key, kilobyte, "ex", "1000"))); got != "OK; " {
				t.Fatalf("%v: got %s", policy, got)
			}
			if size := c.evaluator.Limits().Evictor().Usage().Bytes(); size > mebibyte {
				t.Fatalf("%v: %d bytes after write %d", policy, size, i)
			}
		}
		usage := c.evaluator.Limits().Evictor().Usage()
		for _, d := range usage.Databases {
			if d.Bytes < mebibyte/8 || len(usage.Databases) != 4 {
				t.Errorf("%v: the databases are evicted unevenly: %v", policy, usage)
			}
		}
	}
}

// As in Redis, what counts is how a key is used, not its database.
func TestDatabasesCompeteByUse(t *testing.T) {
	c := newSharedCache(t, mebibyte, placement.AllKeysLRU)
	hot, cold := names("hot", 600), names("cold", 100)
	for _, key := range cold {
		c.do(t, in(2, set(key, kilobyte)))
	}
	for _, key := range hot {
		c.do(t, in(1, set(key, kilobyte)))
	}
	for i, key := range names("new", 2000) {
		c.do(t, set(key, kilobyte))
		for j := range 6 {
			c.do(t, in(1, do("getex", hot[(6*i+j)%len(hot)])))
		}
	}
	if hot, cold := len(c.found(t, 1, hot...)), len(c.found(t, 2, cold...)); hot < 570 || cold > 0 {
		t.Errorf("%d of 600 used keys and %d of 100 unused ones are left", hot, cold)
	}
}

func TestSharedLimitRefusesWrites(t *testing.T) {
	for _, policy := range []placement.Eviction{placement.NoEviction, placement.VolatileLRU} {
		c := newSharedCache(t, mebibyte, policy)
		for _, key := range names("key", 1100) {
			c.do(t, in(1, set(key, kilobyte)))
		}
		if got := c.do(t, in(2, set("other", "1"))); !strings.Contains(got, "error full") {
			t.Errorf("%v: a write to an empty database got %s", policy, got)
		}
		c.do(t, in(1, do("del", names("key", 10)...)))
		if got := c.do(t, in(2, set("other", "1"))); got != "OK; " {
			t.Errorf("%v: after deletions a write got %s", policy, got)
		}
	}
}

// A database without expiring keys leaves the rest of the limit to the others.
func TestVolatilePolicySparesOtherDatabases(t *testing.T) {
	c := newSharedCache(t, mebibyte, placement.VolatileLRU)
	stay := names("stay", 800)
	for _, key := range stay {
		c.do(t, in(1, set(key, kilobyte)))
	}
	for _, key := range names("goes", 2000) {
		if got := c.do(t, in(2, do("set", key, kilobyte, "ex", "1000"))); got != "OK; " {
			t.Fatalf("got %s", got)
		}
	}
	if left, size := len(c.found(t, 1, stay...)), c.evaluator.Limits().Evictor().Usage().Bytes(); left != len(stay) || size > mebibyte {
		t.Errorf("%d of %d keys are left, and %d bytes", left, len(stay), size)
	}
}

// A report on the shard's own slots is its own, or one from before a split.
func TestOwnSlotsCountOnce(t *testing.T) {
	c := newSharedCache(t, mebibyte, placement.NoEviction)
	c.evaluator.Limits().Evictor().SetUsages([]quota.Usage{{Databases: []quota.Database{{Bytes: 2 * mebibyte}}}})
	if got := c.do(t, set("key", "1")); got != "OK; " {
		t.Errorf("got %s", got)
	}
}
