package eviction

import (
	"cmp"
	"math"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Evictor is a leader's state of eviction. Nil stands for a shard without limits, where a method says so.
type Evictor struct {
	slots     slot.Range
	limits    placement.DatabaseLimits
	sizes     *dbsize.Tracker
	elsewhere elsewhere

	cursors [layout.Databases]cursor
	// thresholds has one for each limit.
	thresholds [len(placement.DatabaseLimits{})]threshold
	victims    waitingVictims
	// shedTo is the size to which a database is being evicted for disk space; zero: it is not.
	shedTo [layout.Databases]int64
}

// New returns an evictor for a shard's share of the limits. It takes over the sizes of the other shards from previous,
// which may be nil.
func New(slots slot.Range, limits *placement.DatabaseLimits, sizes *dbsize.Tracker, previous *Evictor) *Evictor {
	e := &Evictor{slots: slots, limits: *limits, sizes: sizes}
	if previous != nil {
		e.elsewhere = previous.elsewhere
	}
	return e
}

// Enforces reports whether the evictor has exactly these limits. e may be nil.
func (e *Evictor) Enforces(limits *placement.DatabaseLimits) bool {
	return e != nil && e.limits == *limits
}

// Due reports whether an entry should be made to evict keys, because a database exceeds its own limit or all databases
// together exceed the shared one. e may be nil.
func (e *Evictor) Due(now int64) bool {
	if e == nil || now < e.victims.retryAt {
		return false
	}
	for database := range uint8(layout.Databases) {
		if e.mustEvict(database, now) {
			return true
		}
	}
	return e.sharedExcess(now) > 0
}

// Full reports whether a database is over its own limit or the shared one, and nothing can be evicted. The answer does
// not change while the commands of one entry are executed.
func (e *Evictor) Full(database uint8) bool {
	if !e.sizes.Counts(database) || !e.sizes.Known() {
		return false
	}
	limit := &e.limits[database]
	cannotEvict := limit.Eviction == placement.NoEviction || e.cursors[database].noVictims
	return cannotEvict && e.sizes.Held(database).Bytes > limit.MaxBytes || e.sharedLimitFull()
}

// mustEvict reports whether a database is over its bound and eviction can help.
func (e *Evictor) mustEvict(database uint8, now int64) bool {
	limit := &e.limits[database]
	mayEvict := limit.MaxBytes > 0 && limit.Eviction != placement.NoEviction && !e.cursors[database].paused(now)
	return mayEvict && e.sizes.Known() && e.sizes.Bytes(database) > e.bound(database)
}

// bound returns the size above which keys of a database are evicted.
func (e *Evictor) bound(database uint8) int64 {
	return min(cmp.Or(e.shedTo[database], math.MaxInt64), e.limits[database].MaxBytes)
}

// Shed frees space on a nearly full disk. It sets a target size that is percent below the current one for each database
// with a limit and an eviction policy, even if it is within that limit. Later entries evict down to that target. Shed
// returns false if the sizes are not counted yet. e may be nil.
func (e *Evictor) Shed(percent int) bool {
	if e == nil || !e.sizes.Known() {
		return false
	}
	for database := range uint8(layout.Databases) {
		if e.limits[database].Eviction != placement.NoEviction {
			size := e.sizes.Held(database).Bytes
			e.shedTo[database] = size - size*int64(percent)/100
		}
	}
	return true
}

// Shedding reports whether a database is still above the target of Shed, and may have evictable keys. e may be nil.
func (e *Evictor) Shedding() bool {
	if e == nil {
		return false
	}
	for database, target := range e.shedTo {
		isAbove := target > 0 && e.sizes.Held(uint8(database)).Bytes > target
		if isAbove && !e.cursors[database].noVictims {
			return true
		}
	}
	return false
}

// StopShedding ends the eviction that Shed has started. e may be nil.
func (e *Evictor) StopShedding() {
	if e != nil {
		clear(e.shedTo[:])
	}
}
