package eviction

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/lrustats"
)

const (
	// groupKeys is how many keys make a group, and one in groupShare keys of a cycle is evicted. A smaller fraction
	// chooses better, and costs more: all keys are read.
	groupKeys, groupShare = 128, 8
	// slack is the fraction of the limit that is freed beyond it, so that a group is not looked at for one key.
	slack = 128
	// batchSteps is how many keys one entry looks at: about half a millisecond's worth. It may look at more for what
	// it has written: so eviction keeps up with writers, and costs them about as much as their writes.
	batchSteps, stepsPerWrite, writtenBytesPerStep = 1024, 16, 256
	// maxBatchSteps limits for how long an entry with large values delays others: some ten milliseconds.
	maxBatchSteps = 1 << 15
	// maxSearchSteps is how many more keys an entry may look at to pass those that are worth keeping: some five
	// milliseconds' worth. A cycle has no more keys for that, but its victims may lie close together.
	maxSearchSteps = 1 << 14
	// maxSearchCycles ends that search in a small database: one cycle ends, one corrects the threshold, and one evicts.
	maxSearchCycles = 3
)

// Shard is what eviction needs of a leader. The shard keeps any error of a read, and fails the entry with it.
type Shard interface {
	// Scan visits what the engine holds in a span.
	Scan(span engine.Span, visit func(key, value []byte) bool)
	// Misses reports whether read would wait for the disk.
	Misses(read func(engine.Reader) error) bool
	// IsExempt reports whether a key is never evicted.
	IsExempt(database uint8, key []byte) bool
	// IsReserved reports whether a cross-shard executor has reserved a key, and would have to retry after its eviction.
	IsReserved(database uint8, key []byte) bool
	// HasRoom reports whether the pending entry can take another eviction.
	HasRoom() bool
	// Evict adds the deletion of a key to the pending entry, and reports whether it has. It must not if that entry has
	// written the key, or if [Candidate.IsOutdated].
	Evict(c Candidate) bool
}

// Entry describes the pending entry before its evictions.
type Entry struct {
	Index         katakv.Index
	Time          int64
	Writes, Bytes int
	// Uses are the access statistics of the keys.
	Uses *lrustats.Table
	// HasReservations is false if no key is reserved.
	HasReservations bool
}

// batch is the eviction within one entry. Where its methods take a limit, that is the number of a database, or
// [placement.AllDatabases].
type batch struct {
	*Evictor
	shard Shard
	entry Entry
	// steps is the work that is left. Steps that find too few victims are paid from search.
	steps, search int
	cycles        int // that the batch has completed
}

// AddToEntry adds evictions to the pending entry: first for the limit that all databases share, then for each database
// that exceeds its own. It evicts until the database is slightly below its limit or the entry's work budget is spent.
func (e *Evictor) AddToEntry(shard Shard, entry Entry) {
	exact := e.sizes.Count()
	if !exact {
		return
	}
	steps := batchSteps + stepsPerWrite*entry.Writes + entry.Bytes/writtenBytesPerStep
	b := batch{Evictor: e, shard: shard, entry: entry, steps: min(steps, maxBatchSteps), search: maxSearchSteps}
	b.evictWaiting()
	if len(e.victims.queue) >= maxWaitingVictims {
		return
	}
	b.evictShared()
	for database := range uint8(layout.Databases) {
		if e.mustEvict(database, entry.Time) {
			b.evictDatabase(database)
		}
	}
}

func (b *batch) evictDatabase(database uint8) {
	bound := b.bound(database)
	goal := bound - bound/slack
	b.evictLeftovers(database, goal)
	for b.steps > 0 && b.canShrink(database, goal) {
		group, steps := b.sample(nil, database, groupKeys, b.steps)
		b.steps -= steps
		if b.cursors[database].paused(b.entry.Time) {
			return
		}
		b.evictFrom(database, group, goal, steps)
	}
}

func (b *batch) canShrink(limit uint8, goal int64) bool {
	return b.sizes.Bytes(limit) > goal && b.shard.HasRoom()
}

// evictFrom evicts the keys of a sample that reach the threshold, and stops early at goal bytes. The sample took so
// many steps.
func (b *batch) evictFrom(limit uint8, group []Candidate, goal int64, steps int) {
	t, size := &b.thresholds[limit], b.sizes.Bytes(limit)
	if size <= goal {
		return
	}
	share := groupShare
	if limit == placement.AllDatabases && b.samplesLargeValues() {
		share = largeGroupShare
	}
	excess, population := float64(size-goal)/float64(size), b.population(limit)
	t.observe(group, steps, population)
	group = b.spareReserved(group)
	slices.SortFunc(group, func(a, b Candidate) int { return cmp.Compare(b.rank, a.rank) })
	count := 0
	for count < len(group) && t.reachedBy(group[count].rank) {
		count++
	}
	// To keep up with the writers, a sample must yield 1/share, or twice the fraction that must be freed.
	needed := max((len(group)+share-1)/share, int(2*excess*float64(len(group))))
	needed = min(needed, len(group))
	overdue := b.search == 0 && size-goal > size/patientShare
	switch {
	case b.limits[limit].Eviction.Random():
		count = len(group)
	case overdue: // the limit matters more than which keys stay
		count = max(count, needed)
	}
	t.chosen = group[:count]
	futile := b.evictChosen(limit, goal)
	missing := needed - (count - futile)
	if missing > 0 {
		searched := min(steps*missing/needed, b.search)
		b.steps += searched
		b.search -= searched
	}
	if !t.cycleComplete(population) {
		return
	}
	t.advance(max(1/float64(share), excess))
	b.cycles++
	if b.cycles >= maxSearchCycles {
		b.search = 0
	}
}

// spareReserved removes the reserved keys from a sample, unless all are reserved: the size limit must still hold.
func (b *batch) spareReserved(group []Candidate) []Candidate {
	isFree := func(c Candidate) bool { return !b.isReserved(c) }
	if !b.entry.HasReservations || !slices.ContainsFunc(group, isFree) {
		return group
	}
	return slices.DeleteFunc(group, b.isReserved)
}

func (b *batch) isReserved(c Candidate) bool { return b.shard.IsReserved(c.Database, c.Key) }

// evictLeftovers evicts the keys that an earlier entry has chosen, unless they were used or reserved since.
func (b *batch) evictLeftovers(limit uint8, goal int64) {
	t := &b.thresholds[limit]
	t.chosen = slices.DeleteFunc(t.chosen, func(c Candidate) bool { return b.rankOf(c) < c.rank || b.isReserved(c) })
	b.evictChosen(limit, goal)
}

// evictChosen evicts chosen keys down to goal bytes, or queues those that are not in memory. It returns how many it
// could not evict.
func (b *batch) evictChosen(limit uint8, goal int64) (futile int) {
	t := &b.thresholds[limit]
	for len(t.chosen) > 0 && b.canShrink(limit, goal) {
		c := t.chosen[0]
		t.chosen = t.chosen[1:]
		if b.shard.Misses(c.read) {
			b.victims.add(victim{Candidate: c, limit: limit, goal: goal, chosenAt: b.entry.Time})
			continue
		}
		deleted := b.evict(c)
		if !deleted {
			futile++
		}
	}
	t.cycle.futile += futile
	return futile
}

func (b *batch) evict(c Candidate) (deleted bool) {
	deleted = b.shard.Evict(c)
	b.sizes.Count()
	return deleted
}
