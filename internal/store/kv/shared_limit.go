package kv

import (
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/quota"
)

// All databases may share one limit. Package quota decides how much each shard evicts. Within a shard, the keys of all
// databases compete by the eviction policy, as in Redis.

// elsewhere is the reported size of the other shards.
type elsewhere struct {
	usages    []quota.Usage
	bytes     int64
	evictable bool
}

// SetUsages sets the reported sizes of the cluster's shards, which count toward the size limit that all databases
// share. It ignores reports that overlap this shard's slots, because the evaluator has newer numbers for those.
func (e *Evaluator) SetUsages(all []quota.Usage) {
	others := elsewhere{usages: e.elsewhere.usages[:0]}
	for _, u := range all {
		if slots := e.shard.meta.Slots; slots != nil && !u.Overlaps(*slots) {
			others = elsewhere{append(others.usages, u), others.bytes + u.Bytes(), others.evictable || u.Evictable()}
		}
	}
	e.elsewhere = others
}

// Usage returns what the shard holds after all proposed entries. It is empty unless all databases share a limit and
// are counted.
func (e *Evaluator) Usage() quota.Usage {
	l := e.limited
	if l == nil || l.shared().MaxBytes == 0 || !l.held.known {
		return quota.Usage{}
	}
	return e.usage(l.heldSize, func(h *evictionCursor) bool { return h.noVictims })
}

// usage builds the shard's report for the shared size limit, with the bytes of each database that is not empty. size
// returns those bytes. pinned says from a database's eviction cursor whether it has no evictable keys.
func (e *Evaluator) usage(size func(int) int64, pinned func(*evictionCursor) bool) quota.Usage {
	var databases []quota.Database
	for database := range layout.Databases {
		if bytes := size(database); bytes > 0 {
			databases = append(databases,
				quota.Database{Number: uint8(database), Bytes: bytes, Pinned: pinned(&e.limited.cursors[database])})
		}
	}
	return quota.Usage{Slots: *e.shard.meta.Slots, Databases: databases}
}

func (l *limited) shared() *placement.DatabaseLimit { return &l.limits[placement.AllDatabases] }

// heldSize returns the bytes of a database, or of [placement.AllDatabases], for the size limit that all databases
// share. Unlike size, it leaves out the pending entry.
func (l *limited) heldSize(database int) (size int64) {
	if database != placement.AllDatabases {
		return l.held.bytes[database]
	}
	for _, bytes := range &l.held.bytes {
		size += bytes
	}
	return size
}

// overSharedLimit returns by how many bytes all shards exceed the shared limit, if this one has the given sizes.
func (e *Evaluator) overSharedLimit(size func(int) int64) int64 {
	l := e.limited
	if l.shared().MaxBytes == 0 || !l.held.known {
		return 0
	}
	return size(placement.AllDatabases) + e.elsewhere.bytes - l.shared().MaxBytes
}

// sharedLimitFull reports whether the shared limit is exceeded and no shard can evict.
func (e *Evaluator) sharedLimitFull() bool {
	l := e.limited
	if e.overSharedLimit(l.heldSize) <= 0 {
		return false
	}
	return l.shared().Eviction == placement.NoEviction || !e.Usage().Evictable() && !e.elsewhere.evictable
}

// sharedExcess returns how many bytes this shard must evict for the size limit that all databases share, if size
// returns the sizes of its databases. That is its part of the cluster's excess, plus some slack so that eviction does
// not run for every write.
func (e *Evaluator) sharedExcess(size func(int) int64, now int64) int64 {
	limit, over := e.limited.shared(), e.overSharedLimit(size)
	if over <= 0 || limit.Eviction == placement.NoEviction {
		return 0
	}
	own := e.usage(size, func(h *evictionCursor) bool { return h.paused(now) })
	return quota.Excess(own, e.elsewhere.usages, over+limit.MaxBytes/evictionSlack)
}

// largeGroupShare replaces groupShare if the average key has more than readBytesPerStep. Reading the groups is then
// most of the cost of a write, because a cache that is sized by its limit has little memory for blocks.
const largeGroupShare = 4

func (l *limited) samplesLargeValues() bool {
	if l.shared().Eviction.OnlyExpiring() {
		return false // expiry markers have no values
	}
	var keys int64
	for _, n := range &l.held.keys {
		keys += n
	}
	return l.heldSize(placement.AllDatabases) > keys*readBytesPerStep
}

// paused reports whether sampling is paused, because a recent cycle over the database has found nothing to evict.
func (h *evictionCursor) paused(now int64) bool { return h.noVictims && h.retryAt > now }

// evictShared adds evictions to the pending entry if the cluster exceeds the size limit that all databases share. It
// evicts this shard's part of the excess, from samples in which the keys of all databases compete. It subtracts its
// work from the budget.
func (e *Evaluator) evictShared(budget *evictionBudget) {
	l, d := e.limited, &e.pending
	if l.shared().MaxBytes == 0 {
		return
	}
	if e.overSharedLimit(l.size) <= 0 {
		for database, grown := range &l.growth.bytes {
			l.cursors[database].noVictims = l.cursors[database].noVictims && grown <= 0 // the new keys may be evictable
		}
		return
	}
	goal := l.size(placement.AllDatabases) - e.sharedExcess(l.size, d.state.Time)
	e.evictLeftovers(placement.AllDatabases, goal)
	for budget.steps > 0 && e.canShrink(placement.AllDatabases, goal) {
		databases := e.evictableDatabases()
		if len(databases) == 0 {
			return
		}
		before := budget.steps
		group := e.nextMixedGroup(databases, &budget.steps)
		if len(e.evictableDatabases()) < len(databases) {
			// The excess may be that of a database without evictable keys. Then other shards must evict their share.
			goal = l.size(placement.AllDatabases) - e.sharedExcess(l.size, d.state.Time)
		}
		e.evictFrom(placement.AllDatabases, group, goal, before-budget.steps, budget)
	}
}

// evictableDatabases returns the databases that may have keys to evict: they are not empty, and no recent search has
// found them without candidates.
func (e *Evaluator) evictableDatabases() (databases []uint8) {
	l := e.limited
	for database := range layout.Databases {
		if l.size(database) > 0 && !l.cursors[database].paused(e.pending.state.Time) {
			databases = append(databases, uint8(database))
		}
	}
	return databases
}

// nextMixedGroup returns a sample of eviction candidates from several databases, each in proportion to its number of
// keys. It subtracts its work from the budget *steps.
func (e *Evaluator) nextMixedGroup(databases []uint8, steps *int) []candidate {
	l, group := e.limited, make([]candidate, 0, groupKeys+len(databases))
	if len(databases) == 1 {
		return e.nextGroup(group, databases[0], groupKeys, steps)
	}
	var total int64
	for _, database := range databases {
		total += l.held.keys[database]
	}
	// If a sample lacked the keys of one database, those of the others would be evicted however recently they were
	// used. So the sample is completed even if the steps run out, or a cursor wraps around at the end of its database.
	for _, database := range databases {
		// credit carries fractions of a key over to the next sample. Rounding up would scan a database of a few keys
		// for every sample, with all the tombstones between them.
		h := &l.cursors[database]
		h.credit += float64(l.held.keys[database]) * min(groupKeys/float64(max(total, 1)), 1)
		count, before, left := int(h.credit), len(group), evictionSteps
		if h.credit -= float64(count); count > 0 {
			group = e.nextGroup(group, database, count, &left)
		}
		if missing := before + count - len(group); missing > 0 && !h.noVictims {
			group = e.nextGroup(group, database, missing, &left)
		}
		*steps -= max(evictionSteps-left, 1)
	}
	return group
}
