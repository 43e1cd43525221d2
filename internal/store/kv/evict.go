package kv

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// Once a database has more bytes than its limit, each entry that the leader makes also evicts keys, and entries are
// made for that alone if there are no writes.
//
// A cursor cycles over the keys of the database, and reads a group of them at a time. It ranks them by the eviction
// policy, and evicts those that reach an [evictionThreshold], which the previous cycle has set.

const (
	// groupKeys is how many keys make a group, and one in groupShare keys of a cycle is evicted. A smaller fraction
	// chooses better, and costs more: all keys are read.
	groupKeys, groupShare = 128, 8
	// evictionSlack is the fraction of the limit that is freed beyond it, so that a group is not looked at for one key.
	evictionSlack = 128
	// evictionSteps is how many keys one entry looks at: about half a millisecond's worth. It may look at more for what
	// it has written: so eviction keeps up with writers, and costs them about as much as their writes.
	evictionSteps, evictionStepsPerWrite, evictionBytesPerStep = 1024, 16, 256
	// maxEvictionSteps limits for how long an entry with large values delays others: some ten milliseconds.
	maxEvictionSteps = 1 << 15
	// maxSearchSteps is how many more keys an entry may look at to pass those that are worth keeping: some five
	// milliseconds' worth. A cycle has no more keys for that, but its victims may lie close together.
	maxSearchSteps = 1 << 14
	// maxSearchCycles ends that search in a small database: one cycle ends, one corrects the threshold, and one evicts.
	maxSearchCycles = 3
	// rankTieBits is how many bits of a key's hash break ties, so that a threshold can divide keys that are equal.
	rankTieBits = 5
	// noVictimsPause is how long sampling pauses, in milliseconds, after it has found no evictable key.
	noVictimsPause = 1000
)

// evictionCursor is the cursor at which sampling for eviction continues in a database.
type evictionCursor struct {
	// at is the next engine key; nil: the first one.
	at []byte
	// noVictims is set after a whole cycle without evictable keys. Sampling then pauses until retryAt.
	noVictims bool
	retryAt   int64
	// sampled counts the candidates of the current cycle, and lastSampled those of the previous one.
	sampled, lastSampled int
	// credit is the fraction of a key that earlier groups of several databases still owe this one.
	credit float64
	lead   sweepLead
}

// candidate is a key that may be evicted. The highest rank goes first.
type candidate struct {
	database uint8
	key      []byte
	expireAt int64 // zero unless the policy is volatile
	rank     uint64
}

// evictionBudget is the work that the pending entry has left. Steps that find too few victims are paid from search.
type evictionBudget struct {
	steps, search int
	cycles        int // that the entry has completed
}

// DeletionDue reports whether the core should make an entry to delete keys that have expired, or must be evicted, when
// now is the shard's time. The entry may find none.
func (e *Evaluator) DeletionDue(now int64) bool {
	return e.rebaseDue() || e.Expiry().entryDue(now) || e.evictionDue(now)
}

// evictionDue reports whether the shard must evict keys, because a database exceeds its own size limit or all databases
// together exceed the shared one.
func (e *Evaluator) evictionDue(now int64) bool {
	if e.limited == nil || now < e.limited.victims.retryAt {
		return false
	}
	for database := range layout.Databases {
		if e.mustEvict(database, e.limited.held.bytes[database], now) {
			return true
		}
	}
	return e.sharedExcess(e.limited.heldSize, now) > 0
}

// mustEvict reports whether a database of the given size is over its limit and eviction can help: its policy allows
// eviction, its size has been counted, and sampling is not paused for lack of evictable keys.
func (e *Evaluator) mustEvict(database int, size, now int64) bool {
	l := e.limited
	limit := &l.limits[database]
	return limit.MaxBytes > 0 && size > l.bound(database) && limit.Eviction != placement.NoEviction &&
		l.held.known && !l.cursors[database].paused(now)
}

// bound returns the size above which keys of a database are evicted.
func (l *limited) bound(database int) int64 {
	return min(cmp.Or(l.shedTo[database], math.MaxInt64), l.limits[database].MaxBytes)
}

// Shed frees space on a nearly full disk. It sets a target size that is percent below the current one for each database
// with an eviction policy, even if the database is within its limit. Later entries evict down to that target. Shed
// returns false if the sizes are not counted yet.
func (e *Evaluator) Shed(percent int) bool {
	l := e.limited
	if l == nil || !l.held.known {
		return false
	}
	for database, size := range l.held.bytes {
		if l.limits[database].Eviction != placement.NoEviction {
			l.shedTo[database] = size - size*int64(percent)/100
		}
	}
	return true
}

// Shedding reports whether a database is still above the target size that [Evaluator.Shed] has set to free disk space,
// and may have evictable keys.
func (e *Evaluator) Shedding() bool {
	if l := e.limited; l != nil {
		for database, size := range l.shedTo {
			if size > 0 && l.held.bytes[database] > size && !l.cursors[database].noVictims {
				return true
			}
		}
	}
	return false
}

// StopShedding ends the eviction that [Evaluator.Shed] has started.
func (e *Evaluator) StopShedding() {
	if e.limited != nil {
		clear(e.limited.shedTo[:])
	}
}

// evict adds evictions to the pending entry: first for the limit that all databases share, then for each database that
// exceeds its own. It evicts until the database is slightly below its limit or the entry's work budget is spent.
func (e *Evaluator) evict() {
	l, d := e.limited, &e.pending
	if e.countGrowth(); l.recount { // the entry frees more than was counted
		return
	}
	e.evictWaiting()
	if len(l.victims.queue) >= maxWaitingVictims {
		return
	}
	// The budget grows with the entry's own writes, so that eviction keeps up with the writers.
	steps := evictionSteps + evictionStepsPerWrite*len(d.list) + d.bytes/evictionBytesPerStep
	budget := evictionBudget{steps: min(steps, maxEvictionSteps), search: maxSearchSteps}
	e.evictShared(&budget)
	for database := range uint8(layout.Databases) {
		if !e.mustEvict(int(database), l.size(int(database)), d.state.Time) {
			continue
		}
		bound := l.bound(int(database))
		goal := bound - bound/evictionSlack
		e.evictLeftovers(database, goal)
		for budget.steps > 0 && e.canShrink(database, goal) {
			before := budget.steps
			group := e.nextGroup(nil, database, groupKeys, &budget.steps)
			if l.cursors[database].paused(d.state.Time) {
				break
			}
			e.evictFrom(database, group, goal, before-budget.steps, &budget)
		}
	}
}

// canShrink reports whether a database, or [placement.AllDatabases], is above goal bytes, and the pending entry can
// take another eviction.
func (e *Evaluator) canShrink(database uint8, goal int64) bool {
	return e.limited.size(int(database)) > goal && e.pending.bytes < maxSweptBytes && e.tx.failure == nil
}

// spareReserved removes the keys that a cross-shard executor has reserved from a sample of eviction candidates, because
// evicting one would make the executor retry. If all keys are reserved it removes none: the size limit must still hold.
func (e *Evaluator) spareReserved(group []candidate) []candidate {
	reserved := func(c candidate) bool { return e.isReserved(c.database, c.key) }
	if !e.HasReservations() || !slices.ContainsFunc(group, func(c candidate) bool { return !reserved(c) }) {
		return group
	}
	return slices.DeleteFunc(group, reserved)
}

// evictFrom evicts the keys of a sample that reach the threshold, and stops early once the database has shrunk to goal
// bytes. The sample took so many steps. The database may be [placement.AllDatabases].
func (e *Evaluator) evictFrom(database uint8, group []candidate, goal int64, steps int, budget *evictionBudget) {
	l := e.limited
	t, size := &l.thresholds[database], l.size(int(database))
	if size <= goal {
		return
	}
	share := groupShare
	if database == placement.AllDatabases && l.samplesLargeValues() {
		share = largeGroupShare
	}
	excess, population := float64(size-goal)/float64(size), l.population(database)
	t.observe(group, steps, population)
	group = e.spareReserved(group)
	slices.SortFunc(group, func(a, b candidate) int { return cmp.Compare(b.rank, a.rank) })
	count := 0
	for count < len(group) && t.reachedBy(group[count].rank) {
		count++
	}
	// To keep up with the writers, a sample must yield 1/share, or twice the fraction that must be freed.
	needed := min(max((len(group)+share-1)/share, int(2*excess*float64(len(group)))), len(group))
	overdue := budget.search == 0 && size-goal > size/patientShare
	switch {
	case l.limits[database].Eviction.Random():
		count = len(group)
	case overdue: // the limit matters more than which keys stay
		count = max(count, needed)
	}
	t.chosen = group[:count]
	futile := e.evictChosen(database, goal)
	if missing := needed - (count - futile); missing > 0 {
		searched := min(steps*missing/needed, budget.search)
		budget.steps += searched
		budget.search -= searched
	}
	if !t.cycleComplete(population) {
		return
	}
	t.advance(max(1/float64(share), excess))
	budget.cycles++
	if budget.cycles >= maxSearchCycles {
		budget.search = 0
	}
}

// evictLeftovers evicts the keys that an earlier entry has chosen, unless they were used or reserved since.
func (e *Evaluator) evictLeftovers(database uint8, goal int64) {
	t := &e.limited.thresholds[database]
	t.chosen = slices.DeleteFunc(t.chosen, func(c candidate) bool {
		return e.rankOf(c.database, c.key, c.expireAt) < c.rank || e.isReserved(c.database, c.key)
	})
	e.evictChosen(database, goal)
}

// evictChosen evicts chosen keys until the database has shrunk to goal bytes. It returns how many it could not evict.
func (e *Evaluator) evictChosen(database uint8, goal int64) (futile int) {
	t := &e.limited.thresholds[database]
	for len(t.chosen) > 0 && e.canShrink(database, goal) {
		v := victim{candidate: t.chosen[0], limited: int(database), goal: goal, chosenAt: e.pending.state.Time}
		t.chosen = t.chosen[1:]
		taken := e.evictOrQueue(v)
		if !taken {
			futile++
		}
	}
	t.cycle.futile += futile
	return futile
}

// population estimates how many candidates a cycle over a database, or over [placement.AllDatabases], finds.
func (l *limited) population(database uint8) (count int) {
	if database == placement.AllDatabases {
		for each := range uint8(layout.Databases) {
			count += l.population(each)
		}
		return count
	}
	h, keys := &l.cursors[database], int(l.held.keys[database])
	if h.noVictims {
		return 0
	}
	return min(cmp.Or(h.lastSampled, keys), keys)
}

// evictKey adds the eviction of a key to the pending entry, unless that entry has written the key. A key that has
// expired already is deleted too, but is neither counted nor reported as evicted. It reports whether it deletes.
func (e *Evaluator) evictKey(c candidate) bool {
	t, database, key := &e.tx, c.database, c.key
	t.begin()
	t.database = database
	if e.pending.hasRecord(database, key) {
		return false
	}
	f := t.lookupEvenDamaged(key)
	if !f.stored && f.damage == nil {
		return false // an entry that is not applied yet deletes it
	}
	policy := e.limited.limits[database].Eviction
	persisted := policy.OnlyExpiring() && f.record.ExpireAt == 0
	extended := policy == placement.VolatileTTL && f.record.ExpireAt > c.expireAt
	if f.stored && (persisted || extended) {
		return false // its TTL has changed since it was sampled
	}
	if f.present || f.damage != nil {
		t.Event(keyevent.Evicted, "evicted", key)
		e.limited.growth.evicted++
	}
	t.Delete(key)
	return true
}

// nextGroup samples keys for eviction. It scans a database from its eviction cursor, appends up to count candidates to
// group, and advances the cursor, which wraps around at the end. It subtracts the work from *steps, and stops when none
// are left. For a volatile policy it scans the expiry markers, which exist only for keys with a TTL.
func (e *Evaluator) nextGroup(group []candidate, database uint8, count int, steps *int) []candidate {
	l := e.limited
	h, expiring := &l.cursors[database], l.limits[database].Eviction.OnlyExpiring()
	ended, read, before, stepsBefore := true, 0, len(group), *steps
	span, _ := e.evictionSpans(database)
	err := e.tx.view.reader.Scan(span, func(key, value []byte) bool {
		if len(group) == before+count || *steps <= 0 {
			h.at, ended = bytes.Clone(key), false
			return false
		}
		read += len(value)
		*steps -= 1 + read/readBytesPerStep
		read %= readBytesPerStep
		if c, ok := e.candidate(database, key, value, expiring); ok {
			group = append(group, c)
		}
		return true
	})
	e.tx.fail(err, "look for keys to evict")
	h.lead.steps += stepsBefore - *steps
	h.sampled += len(group) - before
	if ended {
		// If a whole cycle has found no candidate, sampling pauses. Otherwise every entry would scan in vain.
		h.noVictims, h.retryAt = h.sampled == 0, e.pending.state.Time+noVictimsPause
		h.at, h.lastSampled, h.sampled = nil, h.sampled, 0
	} else if h.sampled > 0 {
		h.noVictims = false
	}
	return group
}

// evictionSpans returns the engine keys that sampling has left in its current cycle over a database, and all of them.
func (e *Evaluator) evictionSpans(database uint8) (left, all engine.Span) {
	prefix := byte(layout.PrefixRecord)
	if e.limited.limits[database].Eviction.OnlyExpiring() {
		prefix = layout.PrefixExpiry
	}
	all = layout.DatabaseIn(*e.shard.meta.Slots, prefix, database)
	at := e.limited.cursors[database].at
	if at == nil {
		return all, all
	}
	return engine.Span{Start: at, End: all.End}, all
}

// readBytesPerStep is how much of values is read in the time of one step.
const readBytesPerStep = 4096

// candidate turns a scanned engine key into a ranked eviction candidate. The key is that of an expiry marker if
// expiring is set, and else that of a record. ok is false for what is never evicted: CDC streams, staging keys, and
// markers that stand for the TTL of a hash field.
func (e *Evaluator) candidate(database uint8, key, value []byte, expiring bool) (c candidate, ok bool) {
	expiry := int64(0)
	if expiring {
		var err error
		if _, expiry, c.key, err = layout.SplitExpiryKey(key); err != nil || layout.IsFieldsMarker(value) {
			return c, false
		}
	} else if _, c.key, _ = layout.SplitRecordKey(key); c.key == nil {
		return c, false
	}
	if cdc.FeedStreamOf(e.settings.Feeds, database, c.key) != nil || command.IsStaging(c.key) {
		return c, false
	}
	c.database, c.key, c.rank = database, bytes.Clone(c.key), e.rankOf(database, c.key, expiry)
	c.expireAt = expiry
	return c, true
}

// rankOf ranks a key by the eviction policy of its database. The key with the highest rank is evicted first. Unless the
// policy is random, the mere passing of time does not raise a rank, so that it can be compared with an older threshold.
func (e *Evaluator) rankOf(database uint8, key []byte, expireAt int64) uint64 {
	hash, now := lrustats.Hash(database, key), e.pending.state.Time
	var worth uint64
	switch policy := e.limited.limits[database].Eviction; {
	case policy.Random(): // an order that favors neither a database nor, over time, a key
		return uint64(hash * (2*uint32(e.pending.index) + 1))
	case policy == placement.VolatileTTL:
		worth = min(uint64(expireAt), math.MaxUint64>>rankTieBits)
	case policy == placement.AllKeysLRU || policy == placement.VolatileLRU:
		use, _ := e.shard.accessStats.Of(hash, now)
		worth = use.Recency(now)
	default:
		use, _ := e.shard.accessStats.Of(hash, now)
		worth = use.Popularity(now)
	}
	return ^(worth<<rankTieBits | uint64(hash)%(1<<rankTieBits))
}
