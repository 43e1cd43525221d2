package eviction

import (
	"math"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/quota"
)

// largeGroupShare replaces groupShare if the average key has more than readBytesPerStep. Reading the groups is then
// most of the cost of a write, because a cache that is sized by its limit has little memory for blocks.
const largeGroupShare = 4

// elsewhere is the reported size of the other shards.
type elsewhere struct {
	usages    []quota.Usage
	bytes     int64
	evictable bool
}

// SetUsages sets the reported sizes of the cluster's shards, which count toward the shared limit. It ignores reports
// that overlap this shard's slots, because it has newer numbers for those. e may be nil.
func (e *Evictor) SetUsages(all []quota.Usage) {
	if e == nil {
		return
	}
	others := elsewhere{usages: e.elsewhere.usages[:0]}
	for _, u := range all {
		if !u.Overlaps(e.slots) {
			others.usages = append(others.usages, u)
			others.bytes += u.Bytes()
			others.evictable = others.evictable || u.Evictable()
		}
	}
	e.elsewhere = others
}

// Usage returns what the shard holds after all proposed entries. It is empty unless all databases share a limit and
// are counted. e may be nil.
func (e *Evictor) Usage() quota.Usage {
	if e == nil || !e.enforcesSharedLimit() {
		return quota.Usage{}
	}
	return e.usage(math.MinInt64) // for others, a database is pinned until a sample has found a key again
}

// usage lists the databases that are not empty. Those whose sampling is paused are pinned.
func (e *Evictor) usage(now int64) quota.Usage {
	u := quota.Usage{Slots: e.slots}
	for database := range uint8(layout.Databases) {
		d := quota.Database{Number: database, Bytes: e.sizes.Bytes(database), Pinned: e.cursors[database].paused(now)}
		if d.Bytes > 0 {
			u.Databases = append(u.Databases, d)
		}
	}
	return u
}

func (e *Evictor) shared() *placement.DatabaseLimit { return &e.limits[placement.AllDatabases] }

func (e *Evictor) enforcesSharedLimit() bool { return e.shared().MaxBytes != 0 && e.sizes.Known() }

// overSharedLimit returns by how many bytes all shards exceed the shared limit.
func (e *Evictor) overSharedLimit() int64 {
	if !e.enforcesSharedLimit() {
		return 0
	}
	return e.sizes.Bytes(placement.AllDatabases) + e.elsewhere.bytes - e.shared().MaxBytes
}

// sharedLimitFull reports whether the shared limit is exceeded and no shard can evict.
func (e *Evictor) sharedLimitFull() bool {
	if e.overSharedLimit() <= 0 {
		return false
	}
	return e.shared().Eviction == placement.NoEviction || !e.Usage().Evictable() && !e.elsewhere.evictable
}

// sharedExcess returns how many bytes this shard must evict for the shared limit. That is its part of the cluster's
// excess, plus some slack so that eviction does not run for every write.
func (e *Evictor) sharedExcess(now int64) int64 {
	limit, over := e.shared(), e.overSharedLimit()
	if over <= 0 || limit.Eviction == placement.NoEviction {
		return 0
	}
	return quota.Excess(e.usage(now), e.elsewhere.usages, over+limit.MaxBytes/slack)
}

func (e *Evictor) samplesLargeValues() bool {
	if e.shared().Eviction.OnlyExpiring() {
		return false // expiry markers have no values
	}
	all := e.sizes.Held(placement.AllDatabases)
	return all.Bytes > all.Keys*readBytesPerStep
}

// evictShared evicts this shard's part of the excess over the shared limit, from samples of all databases.
func (b *batch) evictShared() {
	if b.shared().MaxBytes == 0 {
		return
	}
	if b.overSharedLimit() <= 0 {
		for database := range uint8(layout.Databases) {
			if b.sizes.Grows(database) {
				b.cursors[database].noVictims = false // the new keys may be evictable
			}
		}
		return
	}
	goal := b.sharedGoal()
	b.evictLeftovers(placement.AllDatabases, goal)
	for b.steps > 0 && b.canShrink(placement.AllDatabases, goal) {
		databases := b.evictableDatabases()
		if len(databases) == 0 {
			return
		}
		group, steps := b.sampleMixed(databases)
		b.steps -= steps
		if len(b.evictableDatabases()) < len(databases) {
			// The excess may be that of a database without evictable keys. Then other shards must evict their share.
			goal = b.sharedGoal()
		}
		b.evictFrom(placement.AllDatabases, group, goal, steps)
	}
}

func (b *batch) sharedGoal() int64 {
	return b.sizes.Bytes(placement.AllDatabases) - b.sharedExcess(b.entry.Time)
}

// evictableDatabases returns the databases that are not empty, and whose sampling is not paused.
func (b *batch) evictableDatabases() (databases []uint8) {
	for database := range uint8(layout.Databases) {
		if b.sizes.Bytes(database) > 0 && !b.cursors[database].paused(b.entry.Time) {
			databases = append(databases, database)
		}
	}
	return databases
}

// sampleMixed returns a sample of several databases, each in proportion to its number of keys, and the steps it took.
func (b *batch) sampleMixed(databases []uint8) (group []Candidate, steps int) {
	group = make([]Candidate, 0, groupKeys+len(databases))
	if len(databases) == 1 {
		return b.sample(group, databases[0], groupKeys, b.steps)
	}
	var total int64
	for _, database := range databases {
		total += b.sizes.Held(database).Keys
	}
	fraction := min(groupKeys/float64(max(total, 1)), 1)
	// If a sample lacked the keys of one database, those of the others would be evicted however recently they were
	// used. So the sample is completed even if the steps run out, or a cursor wraps around at the end of its database.
	for _, database := range databases {
		// credit carries fractions of a key over to the next sample. Rounding up would scan a database of a few keys
		// for every sample, with all the tombstones between them.
		c := &b.cursors[database]
		c.credit += float64(b.sizes.Held(database).Keys) * fraction
		count := int(c.credit)
		c.credit -= float64(count)
		wanted := len(group) + count
		var first, second int
		if count > 0 {
			group, first = b.sample(group, database, count, batchSteps)
		}
		if len(group) < wanted && !c.noVictims {
			group, second = b.sample(group, database, wanted-len(group), batchSteps-first)
		}
		steps += max(first+second, 1)
	}
	return group, steps
}
