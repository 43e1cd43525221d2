package kv_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// watchedReader reports each key that a read finds.
type watchedReader struct {
	engine.Reader
	found func(key []byte)
}

func (w watchedReader) GetShared(key []byte) ([]byte, error) {
	value, err := w.Reader.GetShared(key)
	if err == nil {
		w.found(key)
	}
	return value, err
}

func (w watchedReader) Get(key []byte) ([]byte, error) {
	value, err := w.GetShared(key)
	return bytes.Clone(value), err
}

func (w watchedReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return w.Reader.Scan(span, func(key, value []byte) bool {
		w.found(key)
		return visit(key, value)
	})
}

// runWarmUp does what a node does with a warm-up, which may be nil.
func runWarmUp(w *kv.WarmUp, loading engine.Reader) {
	if w == nil {
		return
	}
	for _, part := range w.Parts() {
		part.Run(loading)
	}
}

// A new leader evicts most keys of a shard, with a write in each entry.
func TestEvictionReadsWhatWarmUpsHaveLoaded(t *testing.T) {
	const keys = 6000
	c := &cache{newLeader(t), noon}
	for _, key := range names("key", keys) {
		c.do(t, set(key, strings.Repeat("v", 300)))
	}
	loaded, reads, cold := map[string]bool{}, 0, 0
	loading := watchedReader{c.engine, func(key []byte) { loaded[string(key)] = true }}
	c.evaluator = kv.NewEvaluator(watchedReader{c.engine, func(key []byte) {
		reads++
		isFirstBatch := len(loaded) == 0 // it has no warm-up
		if !isFirstBatch && !loaded[string(key)] && !strings.HasSuffix(string(key), "hot") {
			cold++
		}
	}}, c.machine)
	c.evaluator.Limits().Set(limit(mebibyte, placement.AllKeysLRU, 0))
	c.measure(t)
	for range 1500 {
		c.now += 200
		c.do(t, set("hot", "v"))
		runWarmUp(c.evaluator.WarmUpSweeps(c.now), loading)
	}
	if reads < keys || cold > reads/100 {
		t.Errorf("%d of %d keys that the sweep has read were not loaded", cold, reads)
	}
}

// loadedReader fails for records that were not loaded.
type loadedReader struct {
	engine.Reader
	loaded map[string]bool
}

func (r loadedReader) GetShared(key []byte) ([]byte, error) {
	value, err := r.Reader.GetShared(key)
	if err == nil && !r.loaded[string(key)] {
		return nil, engine.ErrNotCached
	}
	return value, err
}

// A cache with a volatile policy is full of cold lists, and gets new keys. The first victim loses its TTL while it waits.
func TestColdVictimsWaitForWarmUps(t *testing.T) {
	const lists, writes = 3000, 1500
	c, value := &cache{newLeader(t), noon}, strings.Repeat("v", 900)
	for _, key := range names("list", lists) {
		c.do(t, do("rpush", key, value, value, value, value, value), do("expire", key, "100000"))
	}
	loaded, reads, cold := map[string]bool{}, 0, 0
	c.evaluator = kv.NewEvaluator(watchedReader{c.engine, func(key []byte) {
		if layout.PrefixOf(key) == layout.PrefixExpiry {
			return
		}
		reads++
		if !loaded[string(key)] {
			cold++
		}
	}}, c.machine)
	cached := loadedReader{c.engine, loaded}
	c.options.Cached = c.engine
	c.evaluator.Attach(kv.Host{CachedForSweeps: func() engine.Reader { return cached }})
	c.evaluator.Limits().Set(limit(18*mebibyte, placement.VolatileLRU, 0))
	c.measure(t)
	persisted := ""
	loading := watchedReader{c.engine, func(key []byte) {
		loaded[string(key)] = true
		if persisted == "" && layout.IsRecordKey(key) {
			persisted = string(layout.ClientKey(key))
			cached.loaded = nil // the warm-up has not finished
			c.do(t, do("persist", persisted))
			cached.loaded = loaded
		}
	}}
	for _, key := range names("new", writes) {
		c.now += 10
		c.do(t, set(key, strings.Repeat(value, 6)))
		runWarmUp(c.evaluator.WarmUpSweeps(c.now), loading)
	}
	if reads < writes || cold > reads/100 {
		t.Errorf("%d of %d keys that eviction has read were not loaded", cold, reads)
	}
	if got := c.do(t, do("llen", persisted)); got != "5; " {
		t.Errorf("%s has lost its TTL, and has %s elements, want 5", persisted, got)
	}
}
