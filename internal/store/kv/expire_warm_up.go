package kv

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// expiryLead is how long before a batch of the expiry sweep its warm-up starts, in milliseconds.
	expiryLead = 300
	// expiryHorizon is how far ahead of the shard's time a warm-up runs. A place has one for the next two batches.
	expiryHorizon = expiryLead + 2*expireInterval
	// databaseStripes is how many goroutines load the expired records of one database: 400 in about 25 ms.
	databaseStripes = 16
	// coldRest is the pause of an expiry sweep that has caught up with its warm-up: several reads of a rented disk.
	// After coldPatience without progress it reads one place from the disk, so that it cannot starve.
	coldRest, coldPatience = 30, 1000 // ms
	// warmedSlots is how many slots with markers the next two batches of a new leader find.
	warmedSlots = expireSteps / placeSteps
	// A warm-up of the expiry sweep reads two batches. Those that writes have earned follow each other without a pause,
	// so it reads earnedBatches of them. maxWarmedPlaces limits the memory of its concurrent scans. The places of one
	// batch for fields of large hashes come in addition.
	earnedBatches, maxWarmedPlaces = 8, 2 * expireSteps / placeSteps
	// One goroutine of a warm-up reads up to warmedGroupSlots adjacent slots, which share the start of their scans. It
	// reads their collections one after the other, so the groups shrink until each has about groupRecords of those.
	warmedGroupSlots, groupRecords = 32, 16
)

// expiryReach estimates from the last batches of the expiry sweep how far its next warm-up must read.
type expiryReach struct {
	earned        int // steps that new markers had added to the last batch
	stepsPerPlace int
	// groupSlots is how many adjacent slots one goroutine reads, or zero before the first batch.
	groupSlots int
}

// batchWork is what a batch of the expiry sweep has done.
type batchWork struct {
	steps, places int
	// records counts the markers whose records had to be read.
	records int
}

func (r *expiryReach) update(earned int, done batchWork) {
	r.earned = earned
	if done.places > 0 {
		r.stepsPerPlace = done.steps / done.places
		r.groupSlots = min(groupRecords*done.places/max(done.records, 1), warmedGroupSlots)
	}
}

func (r *expiryReach) steps() int {
	if r.earned < expireSteps {
		return 2 * expireSteps
	}
	return min(earnedBatches*r.earned, maxEarnedSteps)
}

func (r *expiryReach) places() int {
	return min(1+r.steps()/max(r.stepsPerPlace, placeSteps), maxWarmedPlaces)
}

// stepsInMemory returns how much of a work budget the expiry sweep may use for the due markers of a span: all of it, or
// the part that is in memory. If that part is less than a usual batch, it marks the sweep as cold, and the sweep must
// wait for a warm-up.
func (e *Evaluator) stepsInMemory(span engine.Span, budget int) (steps int, isCold bool) {
	x, now := &e.expiries, e.pending.state.Time
	starves := x.coldSince != 0 && now >= x.coldSince+coldPatience
	inMemory := 0
	misses := !starves && e.misses(func(cached engine.Reader) (err error) {
		inMemory, err = e.readMarkers(cached.Scan, cached, span, budget)
		return err
	})
	if misses && inMemory <= expireSteps {
		x.cold, x.coldSince = true, cmp.Or(x.coldSince, now)
		return 0, true
	}
	x.coldSince = 0
	if misses {
		return inMemory - 1, false // the scan also reads the marker at which it stops
	}
	return budget, false
}

// readMarkers reads the markers of a span that the sweep may reach within a work budget, and the records that it needs
// for them from r. It returns how many markers it has read, also after an error.
func (e *Evaluator) readMarkers(scan engine.ScanFunc, r engine.Reader, span engine.Span, budget int) (int, error) {
	count := 0
	var missed error
	err := scan(span, func(marker, value []byte) bool {
		database, expireAt, key, err := layout.SplitExpiryKey(marker)
		count++
		if err != nil || expireAt > e.pending.state.Time || count > budget {
			return false
		}
		needsRecord := len(value) > 0 || e.limited != nil && e.limited.counts(database)
		if !needsRecord {
			return true
		}
		_, err = r.GetShared(layout.AppendRecordKey(nil, database, key))
		if errors.Is(err, engine.ErrNotCached) {
			missed = err
		}
		return missed == nil
	})
	return count, errors.Join(err, missed)
}

// requestWarmUp ends a batch: the next one needs a warm-up. If this batch has met cold markers, the engine may have
// emptied its cache, so earlier warm-ups do not count.
func (x *expiries) requestWarmUp() {
	x.warmed = false
	if !x.cold {
		return
	}
	for i := range x.places {
		x.places[i].warmed = false
	}
}

// expiryWarmUps returns functions that load the places which the next batches will probably visit. It returns none
// while the previous ones run: repeating a slow warm-up would only make it slower, and take CPU time from the core.
func (e *Evaluator) expiryWarmUps(now int64) (sweeps []func(*Evaluator)) {
	x, soon := &e.expiries, now+expiryLead
	due := x.places != nil && !e.shard.meta.Step.Pending && e.expiryDue(soon)
	if !due || x.warmed || x.warming {
		return nil
	}
	x.warmed = true
	if unseen := x.unseen; unseen < e.shard.meta.Slots.Len() {
		sweeps = append(sweeps, func(scratch *Evaluator) { scratch.expireUnseen(unseen) })
	}
	places, steps := x.takeColdPlaces(soon), x.reach.steps()
	for _, p := range places {
		sweeps = e.appendExpiredRecords(sweeps, p.place, p.at)
	}
	for group := range e.shard.expiryGroups(places, x.reach.groupSlots) {
		sweeps = append(sweeps, func(scratch *Evaluator) { scratch.loadPlaces(group, steps) })
	}
	return sweeps
}

// takeColdPlaces returns the first markers of the places that are due by a time, are within the reach of a warm-up, and
// have not had one.
func (x *expiries) takeColdPlaces(by int64) (cold []expiring) {
	due, _ := x.duePlaces(by, x.reach.places())
	for _, first := range append(due, x.promptPlaces(by)...) {
		p := &x.places[first.place]
		if !p.warmed {
			p.warmed = true
			cold = append(cold, first)
		}
	}
	return cold
}

// loadPlaces loads what so many steps of the sweep read in each place of a group.
func (e *Evaluator) loadPlaces(group []expiring, steps int) {
	e.shareScans(group, func(scan engine.ScanFunc) {
		for _, first := range group {
			recordsBefore := e.expiries.recordsRead
			e.expireIn(scan, first.place, first.at, new(steps))
			// The fields of one hash can use all steps. The core cannot know that, and waits for the markers behind it.
			stoppedAt := e.expiries.visited[len(e.expiries.visited)-1].first
			hasStoppedEarly := stoppedAt != 0 && stoppedAt <= e.pending.state.Time
			if hasStoppedEarly && e.expiries.recordsRead > recordsBefore {
				span := e.shard.expirySpan(first.place, first.at)
				_, _ = e.readMarkers(scan, e.tx.view.reader, span, steps) // the real sweep will meet any error too
			}
		}
	})
}

// appendExpiredRecords appends the functions that load the records which the sweep will delete in a place. Size
// accounting reads them all. A database other than 0 is a single place, so several goroutines share its records.
func (e *Evaluator) appendExpiredRecords(sweeps []func(*Evaluator), at int, from int64) []func(*Evaluator) {
	all, stripes, steps := e.limited != nil, 1, e.expiries.reach.steps()
	if at >= e.shard.meta.Slots.Len() {
		stripes = databaseStripes
	} else if !all {
		return sweeps
	}
	for stripe := range stripes {
		sweeps = append(sweeps, func(scratch *Evaluator) {
			for i, c := range scratch.dueKeys(at, from, steps, all) {
				if i%stripes == stripe {
					c.load(scratch.tx.view.reader)
				}
			}
		})
	}
	return sweeps
}

// dueKeys returns the keys that so many steps will delete in a place: all, or those that may have subkeys.
func (e *Evaluator) dueKeys(at int, from int64, steps int, all bool) (keys []candidate) {
	_ = e.tx.view.reader.Scan(e.shard.expirySpan(at, from), func(marker, value []byte) bool {
		database, expireAt, key, err := layout.SplitExpiryKey(marker)
		if err != nil || expireAt > e.pending.state.Time {
			return false
		}
		if all || len(value) > 0 {
			keys = append(keys, candidate{database: database, key: bytes.Clone(key)})
		}
		steps--
		return steps > 0
	})
	return keys
}

// expireUnseen loads what the next two batches of a new leader read, which search the slots from unseen on. It uses one
// scan, because after a bulk load each new one opens hundreds of files.
func (e *Evaluator) expireUnseen(unseen int) {
	from := e.shard.expirySpanOfSlots
	var firsts []expiring
	visit := func(marker, _ []byte) bool {
		_, expireAt, key, err := layout.SplitExpiryKey(marker)
		if err != nil {
			return false
		}
		place := e.shard.expiryPlace(0, key)
		firsts, unseen = append(firsts, expiring{place: place, at: expireAt}), place+1
		return len(firsts) < warmedSlots && unseen < e.shard.meta.Slots.Len()
	}
	toNextSlot := func([]byte) []byte { return from(unseen).Start }
	_ = engine.ScanSkipping(e.tx.view.reader, from(unseen), visit, toNextSlot) // the real sweep will meet any error too
	isLater := func(first expiring) bool { return first.at > e.pending.state.Time }
	due := slices.DeleteFunc(firsts, isLater)
	if len(due) > 0 {
		e.loadPlaces(due, 2*expireSteps)
	}
}
