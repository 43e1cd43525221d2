package kv_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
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
	if w.Ended != nil {
		w.Ended()
	}
}

// Each case fills a shard, and then has a new leader sweep it, with a write in each entry.
func TestSweepsReadWhatWarmUpsHaveLoaded(t *testing.T) {
	const keys = 6000
	value := strings.Repeat("v", 300)
	for name, test := range map[string]struct {
		create func(key string) []command.Operation
		limits *placement.DatabaseLimits
	}{
		"expiry": {create: func(key string) []command.Operation {
			return []command.Operation{do("rpush", key, value, value, value, value, value), do("expire", key, "10")}
		}},
		"expiry under a limit": {
			create: func(key string) []command.Operation { return []command.Operation{do("set", key, value, "ex", "10")} },
			limits: limit(100*mebibyte, placement.AllKeysLRU, 0),
		},
		"eviction": {
			create: func(key string) []command.Operation { return []command.Operation{set(key, value)} },
			limits: limit(mebibyte, placement.AllKeysLRU, 0),
		},
	} {
		c := &cache{newLeader(t), noon}
		for _, key := range names("key", keys) {
			c.do(t, test.create(key)...)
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
		if test.limits != nil {
			c.evaluator.SetLimits(test.limits)
			c.measure(t)
		}
		for range 1500 {
			c.now += 200
			c.do(t, set("hot", "v"))
			runWarmUp(c.evaluator.WarmUpSweeps(c.now), loading)
		}
		if reads < keys || cold > reads/100 {
			t.Errorf("%s: %d of %d keys that the sweep has read were not loaded", name, cold, reads)
		}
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
	c, value := &cache{newLeader(t), noon}, strings.Repeat("v", 300)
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
	c.evaluator.Cached, c.evaluator.CachedForSweeps = c.engine, func() engine.Reader { return cached }
	c.evaluator.SetLimits(limit(6*mebibyte, placement.VolatileLRU, 0))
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

// loadedSpans fails for scans that meet a key that was not loaded.
type loadedSpans struct{ loadedReader }

func (r loadedSpans) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	var missed error
	err := r.Reader.Scan(span, func(key, value []byte) bool {
		if !r.loaded[string(key)] {
			missed = engine.ErrNotCached
			return false
		}
		return visit(key, value)
	})
	return errors.Join(err, missed)
}

// A new leader sweeps cold keys of many slots. Its warm-ups are late, and the cache is emptied often, as under heavy
// writes. Or they never end.
func TestExpiryWaitsForWarmUps(t *testing.T) {
	const keys, entriesPerWarmUp, entriesPerFlush = 1500, 5, 50
	for _, warmUpsEnd := range []bool{true, false} {
		c := &cache{newLeader(t), noon}
		for _, key := range names("key", keys) {
			c.do(t, do("set", key, "v", "ex", "2"))
		}
		c.now += 2000
		loaded, cold := map[string]bool{}, 0
		c.evaluator = kv.NewEvaluator(watchedReader{c.engine, func(key []byte) {
			if layout.PrefixOf(key) == layout.PrefixExpiry && !loaded[string(key)] {
				cold++
			}
		}}, c.machine)
		c.evaluator.CachedForSweeps = func() engine.Reader { return loadedSpans{loadedReader{c.engine, loaded}} }
		var running []*kv.WarmUp
		const entries, millisPerEntry = 6000, 10
		for entry := range entries {
			c.now += millisPerEntry
			c.do(t, do("sadd", "hot", "v"))
			if entry%entriesPerFlush == 0 {
				clear(loaded)
			}
			w := c.evaluator.WarmUpSweeps(c.now)
			if w != nil && warmUpsEnd {
				running = append(running, w)
			}
			for ; entry%entriesPerWarmUp == 0 && len(running) > 0; running = running[1:] {
				runWarmUp(running[0], watchedReader{c.engine, func(key []byte) { loaded[string(key)] = true }})
			}
		}
		expired, seconds := c.evaluator.TakeExpired(), entries*millisPerEntry/1000
		switch {
		case warmUpsEnd && (cold > 0 || expired != keys):
			t.Errorf("%d of %d keys were deleted, with %d reads of the disk", expired, keys, cold)
		case !warmUpsEnd && (cold == 0 || cold > 2*seconds):
			t.Errorf("without warm-ups: %d reads of the disk in %d s, want about one a second", cold, seconds)
		}
	}
}

// countedScans counts the scans of a reader that can skip within one, and share one.
type countedScans struct {
	engine.Reader
	scans *int
}

func (c countedScans) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return c.ScanSkipping(span, visit, nil)
}

func (c countedScans) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	*c.scans++
	return engine.ScanSkipping(c.Reader, span, visit, skip)
}

func (c countedScans) ShareScans(_ engine.Span, use func(engine.ScanFunc)) error {
	*c.scans++
	use(c.Reader.Scan)
	return nil
}

// A new leader searches for cold markers that are not due. After a bulk load, each new scan opens hundreds of files, so
// warm-ups that pile up would take all CPU time from the core.
func TestSlowExpiryWarmUpIsNotRepeated(t *testing.T) {
	c := &cache{newLeader(t), noon}
	for _, key := range names("key", 500) {
		c.do(t, do("set", key, "v", "ex", "1000"))
	}
	c.evaluator = kv.NewEvaluator(c.engine, c.machine)
	c.evaluator.CachedForSweeps = func() engine.Reader { return loadedSpans{loadedReader{c.engine, nil}} }
	for round := range 3 {
		var started []*kv.WarmUp
		for range 50 {
			c.now += 10
			c.do(t, do("sadd", "hot", "v"))
			w := c.evaluator.WarmUpSweeps(c.now)
			if w != nil {
				started = append(started, w)
			}
		}
		scans := 0
		for _, w := range started {
			runWarmUp(w, countedScans{c.engine, &scans})
		}
		// The first warm-up also scans the other databases.
		if round > 0 && (len(started) != 1 || scans != 1) {
			t.Errorf("round %d: %d warm-ups with %d scans, want one with one", round, len(started), scans)
		}
	}
}

// adjacentTags returns hash tags that have their slots among the first 256.
func adjacentTags() (tags []string) {
	const slots = 256
	for i := 0; len(tags) < slots; i++ {
		tag := fmt.Sprintf("{%d}", i)
		if slot.Of([]byte(tag)) < slots {
			tags = append(tags, tag)
		}
	}
	return tags
}

// Clients write cold keys with a short TTL, in adjacent slots or in one other database. Some keys are lists, whose
// records the sweep must read. Each warm-up takes as long as several entries.
func TestColdExpiryKeepsPaceWithWrites(t *testing.T) {
	const entries, keysPerEntry, millisPerEntry, ttlMillis = 600, 200, 10, 3000
	const entriesPerWarmUp, keysPerList = 5, 100
	tags, element := adjacentTags(), strings.Repeat("v", 2000)
	for _, database := range []uint8{0, 3} {
		c := &cache{newLeader(t), noon}
		loaded, cold := map[string]bool{}, 0
		c.evaluator = kv.NewEvaluator(watchedReader{c.engine, func(key []byte) {
			if !loaded[string(key)] {
				cold++
			}
		}}, c.machine)
		c.evaluator.CachedForSweeps = func() engine.Reader { return loadedSpans{loadedReader{c.engine, loaded}} }
		c.do(t, set("first", "v")) // the new leader finds the other databases empty
		var running *kv.WarmUp
		for entry := range entries {
			deadline := fmt.Sprint(c.now + ttlMillis)
			var ops []command.Operation
			for i := entry * keysPerEntry; i < (entry+1)*keysPerEntry; i++ {
				key := tags[i%len(tags)] + fmt.Sprint(i)
				write := set(key, "v")
				if i%keysPerList == 0 {
					write = do("rpush", key, element)
				}
				ops = append(ops, in(database, write), in(database, do("pexpireat", key, deadline)))
			}
			c.now += millisPerEntry - 1
			c.do(t, ops...)
			running = cmp.Or(running, c.evaluator.WarmUpSweeps(c.now))
			if entry%entriesPerWarmUp == 0 {
				runWarmUp(running, watchedReader{c.engine, func(key []byte) { loaded[string(key)] = true }})
				running = nil
			}
		}
		// A sweep that has caught up pauses for a second, and a slot rests until some keys are due.
		least := (entries - (ttlMillis+1500)/millisPerEntry) * keysPerEntry
		expired := c.evaluator.TakeExpired()
		if expired < least || cold > 0 {
			t.Errorf("database %d: %d keys were deleted with %d reads of the disk, want at least %d without any",
				database, expired, cold, least)
		}
	}
}

// Each scan looks into all layers of the engine, which costs more than the few due markers of a slot.
func TestAdjacentSlotsShareAnExpiryScan(t *testing.T) {
	c := &cache{newLeader(t), noon}
	for _, tag := range adjacentTags() {
		c.do(t, do("set", tag+"due", "v", "ex", "10"), do("set", tag+"later", "v", "ex", "1000"))
	}
	c.now += 20_000
	c.do(t, get("other")) // the first batch
	c.now += 1000
	loaded, scans := map[string]bool{}, 0
	loading := watchedReader{c.engine, func(key []byte) { loaded[string(key)] = true }}
	runWarmUp(c.evaluator.WarmUpSweeps(c.now), countedScans{loading, &scans})
	c.evaluator.CachedForSweeps = func() engine.Reader { return loadedSpans{loadedReader{c.engine, loaded}} }
	c.evaluator.TakeExpired()
	c.do(t, get("other"))
	const most = 5
	expired := c.evaluator.TakeExpired()
	if scans > most || expired < 10*most {
		t.Errorf("%d scans have loaded %d keys, want at most %d scans for at least %d", scans, expired, most, 10*most)
	}
}

// The fields of one hash take several batches, and cold markers of other keys follow in its slot.
func TestColdMarkersDoNotHoldUpFields(t *testing.T) {
	const fields, keys, entries, millisPerEntry = 10_000, 10, 200, 10
	c := &cache{newLeader(t), noon}
	c.do(t, setExpiringFields("{t}large", 1000, 0, fields))
	for _, key := range names("{t}key", keys) {
		c.do(t, do("set", key, "v", "px", "1000"))
	}
	c.now += 1000
	loaded := map[string]bool{}
	c.evaluator.CachedForSweeps = func() engine.Reader { return loadedSpans{loadedReader{c.engine, loaded}} }
	for range entries {
		c.now += millisPerEntry - 1
		c.do(t, get("other"))
		runWarmUp(c.evaluator.WarmUpSweeps(c.now), watchedReader{c.engine, func(key []byte) { loaded[string(key)] = true }})
	}
	isStored, expired := len(subkeysIn(t, c.engine)) > 0, c.evaluator.TakeExpired()
	if isStored || expired < keys {
		t.Errorf("the hash is stored: %t; %d keys were deleted; want false and %d", isStored, expired, keys)
	}
}

// sharedRecords reports each record that is read with Get, which bypasses the cache of values.
type sharedRecords struct {
	engine.Reader
	bypassed func()
}

func (r sharedRecords) Get(key []byte) ([]byte, error) {
	if layout.IsRecordKey(key) {
		r.bypassed()
	}
	return r.Reader.Get(key)
}

// The markers of a warm-up arrive before its records. The sweep reads the records of lists, and with a size limit also
// those of strings.
func TestExpiryWaitsForRecords(t *testing.T) {
	const keys, entries, millisPerEntry, entriesPerWarmUp = 1000, 3000, 20, 20
	for _, isLimited := range []bool{false, true} {
		c := &cache{newLeader(t), noon}
		for _, key := range names("key", keys) {
			write := do("rpush", key, strings.Repeat("v", 2000))
			if isLimited {
				write = set(key, "v")
			}
			c.do(t, write, do("expire", key, "2"))
		}
		loaded, cold := map[string]bool{}, 0
		watched := watchedReader{c.engine, func(key []byte) {
			if layout.IsRecordKey(key) && !loaded[string(key)] {
				cold++
			}
		}}
		c.evaluator = kv.NewEvaluator(sharedRecords{watched, func() { cold++ }}, c.machine)
		if isLimited {
			c.evaluator.SetLimits(limit(100*mebibyte, placement.AllKeysLRU, 0))
			c.measure(t)
		}
		cold = 0
		c.evaluator.CachedForSweeps = func() engine.Reader { return loadedReader{c.engine, loaded} }
		var running *kv.WarmUp
		for entry := range entries {
			c.now += millisPerEntry - 1
			c.do(t, get("other"))
			running = cmp.Or(running, c.evaluator.WarmUpSweeps(c.now))
			if entry%entriesPerWarmUp == 0 {
				runWarmUp(running, watchedReader{c.engine, func(key []byte) { loaded[string(key)] = true }})
				running = nil
			}
		}
		expired := c.evaluator.TakeExpired()
		if expired != keys || cold > 0 {
			t.Errorf("with a limit: %t; %d of %d keys were deleted, with %d reads of the disk", isLimited, expired, keys, cold)
		}
	}
}
