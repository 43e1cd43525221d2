package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/expiry"
)

// slowSearches is a leader whose searches for expired keys take several entries, as on a slow disk.
type slowSearches struct {
	*cache
	// coreReads counts the keys that the core has read, unless a rehearsal had loaded them.
	coreReads int
	loaded    map[string]bool
	entries   int
}

// searchSlowly makes a cache's leader a new one.
func searchSlowly(c *cache) *slowSearches {
	s := &slowSearches{cache: c, loaded: map[string]bool{}}
	c.evaluator = kv.NewEvaluator(watchedReader{c.engine, func(key []byte) {
		if !s.loaded[string(key)] {
			s.coreReads++
		}
	}}, c.machine)
	return s
}

// entry makes an entry ten milliseconds after the last one.
func (s *slowSearches) entry(t *testing.T, ops ...command.Operation) {
	t.Helper()
	const millisPerEntry, entriesPerSearch = 10, 5
	s.now += millisPerEntry
	s.entries++
	if s.searching != nil && s.entries%entriesPerSearch == 0 {
		loading := watchedReader{s.engine, func(key []byte) { s.loaded[string(key)] = true }}
		load := func(rehearse func(engine.Reader)) { rehearse(loading) }
		err := s.searching.Run(expiry.Readers{Engine: s.engine, Load: load})
		if err != nil {
			t.Fatal(err)
		}
		s.evaluator.Expiry().EndSearch(s.searching)
		s.searching = nil
	}
	if s.searching == nil {
		s.searching = s.evaluator.Expiry().StartSearch(s.now)
	}
	data, _ := evaluateWithoutSearch(t, s.evaluator, s.next, s.now, ops...)
	if data != nil {
		s.evaluator.Proposed(data)
		s.next++
		s.apply(t, data)
	}
}

// valuesOfAllForms returns for each form of value the command that writes it.
func valuesOfAllForms(key string) []command.Operation {
	element := strings.Repeat("v", 1200)
	return []command.Operation{
		set(key, "v"), set(key, strings.Repeat("v", 100_000)), do("setbit", key, "1000000", "1"), do("sadd", key, "packed"),
		do("rpush", key, element, element, element, element, element),
		do("zadd", key, "1", element+"a", "2", element+"b", "3", element+"c", "4", element+"d"),
		do("rpush", append([]string{key}, names("element", 1000)...)...),
	}
}

func TestCoreReadsNothingToDeleteExpiredKeys(t *testing.T) {
	const keys, entries = 700, 100
	for _, isLimited := range []bool{false, true} {
		c := &cache{newLeader(t), noon}
		for i, key := range names("key", keys) {
			forms := valuesOfAllForms(key)
			database := uint8(i % 2)
			c.do(t, in(database, forms[i%len(forms)]), in(database, do("expire", key, "10")))
		}
		s := searchSlowly(c)
		if isLimited {
			s.evaluator.Limits().Set(limit(100*mebibyte, placement.AllKeysLRU, 0))
			s.measure(t)
		}
		s.now, s.coreReads = s.now+10_000, 0
		for range entries {
			s.entry(t, get("other"))
		}
		expired, left := s.evaluator.TakeExpired(), len(subkeysIn(t, s.engine))+len(markersIn(t, s.engine))
		if expired != keys || left > 0 || s.coreReads > 0 {
			t.Errorf("with a limit: %t; %d of %d keys were deleted, with %d reads on the core; %d markers and values are left",
				isLimited, expired, keys, s.coreReads, left)
		}
		if isLimited && s.size(t) != (kv.DatabaseSize{}) {
			t.Errorf("the empty database has the size %+v", s.size(t))
		}
	}
}

// A search finds a key, which is written at each possible moment before its deletion, by an entry that is applied at
// each possible moment. Some writes are proposed before the key expires.
func TestKeyChangesDuringItsSearch(t *testing.T) {
	const key, searchSteps, searchedAt = "k", 3, noon + 5000
	element := strings.Repeat("v", 2500)
	for name, change := range map[string]struct {
		ops  []command.Operation
		at   int64
		want string
	}{
		"replaced":       {[]command.Operation{do("rpush", key, element, element, element)}, searchedAt, "3"},
		"flushed":        {[]command.Operation{keyspace.FlushRange(slot.All, true), do("rpush", key, "new")}, searchedAt, "1"},
		"made to last":   {[]command.Operation{do("persist", key)}, noon, "2"},
		"grown in time":  {[]command.Operation{do("rpush", key, element)}, noon, "0"},
		"expiring again": {[]command.Operation{do("rpush", key, element, element), expireAt(key, 9000)}, searchedAt, "0"},
	} {
		for writtenAt := range searchSteps + 1 {
			for appliedAt := writtenAt; appliedAt <= searchSteps+1; appliedAt++ {
				l := newLeader(t)
				l.run(t, noon, do("rpush", key, element, element), expireAt(key, 100))
				var unapplied [][]byte
				for step := range searchSteps + 2 {
					if step == writtenAt {
						unapplied = append(unapplied, l.proposeWithoutSearch(t, change.at, change.ops...))
					}
					if step == appliedAt {
						l.apply(t, unapplied[0])
						unapplied = unapplied[1:]
					}
					if step < searchSteps {
						l.stepSearch(t, searchedAt)
					} else if step == searchSteps {
						unapplied = append(unapplied, l.proposeWithoutSearch(t, searchedAt+500, set("other", "v")))
					}
				}
				l.apply(t, unapplied[0])
				l.expire(t, noon+100_000)
				got, hasSubkeys := text(read(l.machine, l.engine, do("llen", key))), len(subkeysIn(t, l.engine)) > 0
				if got != change.want || hasSubkeys != (got > "1") {
					t.Errorf("%s at step %d, applied at %d: length %s, want %s; has subkeys: %t",
						name, writtenAt, appliedAt, got, change.want, hasSubkeys)
				}
				checkMarkers(t, l.engine)
			}
		}
	}
}

func (l *leader) proposeWithoutSearch(t *testing.T, now int64, ops ...command.Operation) []byte {
	t.Helper()
	data, _ := evaluateWithoutSearch(t, l.evaluator, l.next, now, ops...)
	l.evaluator.Proposed(data)
	l.next++
	return data
}

// The marker of a field becomes that of its key, after a search has read it.
func TestKeyExpiresWithItsField(t *testing.T) {
	l := newLeader(t)
	l.run(t, noon, do("hset", "h", "f", "v", "stays", "v"), fieldsExpire("h", 100, "f"))
	unapplied := l.proposeWithoutSearch(t, noon, expireAt("h", 100))
	l.search(t, noon+5000)
	deletion := l.proposeWithoutSearch(t, noon+6000, set("other", "v"))
	l.apply(t, unapplied)
	l.apply(t, deletion)
	l.expire(t, noon+100_000)
	checkMarkers(t, l.engine)
	if got := l.evaluator.TakeExpired(); got != 1 {
		t.Errorf("%d keys have expired, want 1", got)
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
// records the sweep must read.
func TestColdExpiryKeepsPaceWithWrites(t *testing.T) {
	const entries, keysPerEntry, millisPerEntry, ttlMillis, keysPerList = 600, 200, 10, 3000, 100
	tags, element := adjacentTags(), strings.Repeat("v", 5000)
	for _, database := range []uint8{0, 3} {
		s := searchSlowly(&cache{newLeader(t), noon})
		for entry := range entries {
			deadline := fmt.Sprint(s.now + ttlMillis)
			var ops []command.Operation
			for i := entry * keysPerEntry; i < (entry+1)*keysPerEntry; i++ {
				key := tags[i%len(tags)] + fmt.Sprint(i)
				write := set(key, "v")
				if i%keysPerList == 0 {
					write = do("rpush", key, element)
				}
				ops = append(ops, in(database, write), in(database, do("pexpireat", key, deadline)))
			}
			s.entry(t, ops...)
		}
		// A sweep that has caught up pauses for a second, and a slot rests until some keys are due.
		least := (entries - (ttlMillis+1500)/millisPerEntry) * keysPerEntry
		expired := s.evaluator.TakeExpired()
		if expired < least || s.coreReads > 0 {
			t.Errorf("database %d: %d keys were deleted with %d reads on the core, want at least %d without any",
				database, expired, s.coreReads, least)
		}
	}
}

// countedScans counts the scans of a reader that can skip within one, and share one.
type countedScans struct {
	engine.Engine
	scans *int
}

func (c countedScans) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return c.ScanSkipping(span, visit, nil)
}

func (c countedScans) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	*c.scans++
	return engine.ScanSkipping(c.Engine, span, visit, skip)
}

func (c countedScans) ShareScans(_ engine.Span, use func(engine.ScanFunc)) error {
	*c.scans++
	use(c.Engine.Scan)
	return nil
}

// Each scan looks into all layers of the engine, which costs more than the few due markers of a slot. A new leader
// must also find the slots that have markers.
func TestAdjacentSlotsShareAnExpiryScan(t *testing.T) {
	c, tags, scans := &cache{newLeader(t), noon}, adjacentTags(), 0
	for _, tag := range tags {
		c.do(t, do("set", tag+"due", "v", "ex", "10"), do("set", tag+"later", "v", "ex", "1000"))
	}
	c.evaluator, c.engine = kv.NewEvaluator(c.engine, c.machine), countedScans{c.engine, &scans}
	c.expire(t, c.now+20_000)
	expired := c.evaluator.TakeExpired()
	if expired != len(tags) || scans > expired/10 {
		t.Errorf("%d scans have found %d keys, want %d keys and a tenth as many scans", scans, expired, len(tags))
	}
}

// The fields of one cold hash take several batches, and markers of other keys follow in its slot.
func TestColdFieldsAreRehearsed(t *testing.T) {
	const fields, keys, entries = 10_000, 10, 200
	c := &cache{newLeader(t), noon}
	c.do(t, setExpiringFields("{t}large", 1000, 0, fields))
	for _, key := range names("{t}key", keys) {
		c.do(t, do("set", key, "v", "px", "1000"))
	}
	s := searchSlowly(c)
	s.now += 1000
	for range entries {
		s.entry(t, get("other"))
	}
	isStored, expired := len(subkeysIn(t, s.engine)) > 0, s.evaluator.TakeExpired()
	if isStored || expired < keys || s.coreReads > 0 {
		t.Errorf("the hash is stored: %t; %d keys were deleted with %d reads on the core; want false, %d and 0",
			isStored, expired, s.coreReads, keys)
	}
}
