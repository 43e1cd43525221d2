package kv

import (
	"bytes"
	"cmp"
	"errors"
	"math"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The sweeps for expiry, eviction and remembered requests each follow a cursor, so what they will read is known. Their
// warm-ups run ahead of the cursors. The expiry sweep reads many places in one batch, so it pauses if it has caught up
// with its warm-up. The others follow one span, and then read the disk themselves.

const (
	// expiryLead is how long before a batch of the expiry sweep its warm-up starts, in milliseconds.
	expiryLead = 300
	// warmedSteps is how far a warm-up runs ahead of the other sweeps. The next one starts when half of that is used.
	warmedSteps = 2048
	// databaseStripes is how many goroutines load the expired records of one database: two batches in about 50 ms.
	databaseStripes = 16
	// coldRest is the pause of an expiry sweep that has caught up with its warm-up: several reads of a rented disk.
	// After coldPatience without progress it reads one place from the disk, so that it cannot starve.
	coldRest, coldPatience = 30, 1000 // ms
	// warmedSlots is how many slots with markers the next two batches of a new leader find.
	warmedSlots = expireSteps / placeSteps
)

// sweepLead counts the steps that a sweep has taken since its last warm-up.
type sweepLead struct {
	steps int
	begun bool // there was a warm-up
}

// takeDue reports whether another warm-up should start.
func (l *sweepLead) takeDue() bool {
	due := l.steps >= warmedSteps/2 || l.steps > 0 && !l.begun
	if due {
		*l = sweepLead{begun: true}
	}
	return due
}

// misses reports whether a sweep's read would wait for the disk. It asks each time, because the first wait may be that
// of the same batch.
func (e *Evaluator) misses(read func(engine.Reader) error) bool {
	if e.CachedForSweeps == nil {
		return false
	}
	cached := e.CachedForSweeps()
	return cached != nil && errors.Is(read(cached), engine.ErrNotCached)
}

// awaitsWarmUp reports whether the expiry sweep must pause before it scans the due markers of a span, at most steps.
func (e *Evaluator) awaitsWarmUp(span engine.Span, steps int) bool {
	x, now := &e.expiries, e.pending.state.Time
	starves := x.coldSince != 0 && now >= x.coldSince+coldPatience
	cold := !starves && e.misses(func(cached engine.Reader) error {
		return cached.Scan(span, func(marker, _ []byte) bool {
			_, expireAt, _, err := layout.SplitExpiryKey(marker)
			steps--
			return err == nil && expireAt <= now && steps >= 0
		})
	})
	if cold {
		x.cold, x.coldSince = true, cmp.Or(x.coldSince, now)
	} else {
		x.coldSince = 0
	}
	return cold
}

// retryAfterWarmUp schedules the rest of a batch that has met cold markers. The engine may have emptied its cache, so
// earlier warm-ups do not count.
func (x *expiries) retryAfterWarmUp(now int64) {
	x.rest, x.alone, x.promptRest = now+coldRest, now+coldRest, now+coldRest
	for i := range x.places {
		x.places[i].warmed = false
	}
}

// WarmUpSweeps returns the warm-up for the next batches of the sweeps, or nil if none is due. now is the shard's time.
// Call it between entries, while reads wait for the disk.
func (e *Evaluator) WarmUpSweeps(now int64) *WarmUp {
	if e.shard.meta.Slots == nil {
		return nil
	}
	forExpiry := e.expiryWarmUps(now)
	sweeps := e.appendEvictionWarmUps(forExpiry)
	if e.requests.lead.takeDue() {
		sweeps = append(sweeps, sweepRequestsAhead)
	}
	if len(sweeps) == 0 {
		return nil
	}
	w := e.WarmUp(nil)
	w.sweeps, w.stamp.Time = sweeps, max(w.stamp.Time, now+expiryLead)
	if len(forExpiry) > 0 {
		e.expiries.warming = true
		w.Ended = func() { e.expiries.warming = false }
	}
	return w
}

// WarmUpTransactions returns the warm-up for a call of [ShardState.Transactions].
func (m *ShardState) WarmUpTransactions() *WarmUp {
	w := m.newWarmUp(nil, layout.Stamp{}, nil)
	w.evaluation = &evaluation{}
	w.sweeps = append(w.sweeps, func(scratch *Evaluator) {
		_, _ = scratch.shard.Transactions(scratch.tx.view.reader) // the real scan will meet any error too
	})
	return w
}

// expiryWarmUps returns one function for each place that the next two batches will probably visit. It returns none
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
	wanted := 2 * x.batchPlaces
	for i := 0; i < len(x.places) && wanted > 0; i++ {
		at := (x.nextPlace + i) % len(x.places)
		p := &x.places[at]
		if p.due() > soon {
			continue
		}
		wanted--
		if !p.warmed {
			from, left := p.first, 2*expireSteps
			p.warmed = true
			sweeps = append(sweeps, func(scratch *Evaluator) { scratch.expireIn(at, from, &left) })
			sweeps = e.appendExpiredRecords(sweeps, at, from)
		}
	}
	return sweeps
}

// appendExpiredRecords appends the functions that load the records which the sweep will delete in a place. Size
// accounting reads them all. A database other than 0 is a single place, so several goroutines share its records.
func (e *Evaluator) appendExpiredRecords(sweeps []func(*Evaluator), at int, from int64) []func(*Evaluator) {
	all, stripes := e.limited != nil, 1
	if at >= e.shard.meta.Slots.Len() {
		stripes = databaseStripes
	} else if !all {
		return sweeps
	}
	for stripe := range stripes {
		sweeps = append(sweeps, func(scratch *Evaluator) {
			for i, c := range scratch.dueKeys(at, from, all) {
				if i%stripes == stripe {
					c.load(scratch.tx.view.reader)
				}
			}
		})
	}
	return sweeps
}

// dueKeys returns the keys that the next two batches will delete in a place: all, or those that may have subkeys.
func (e *Evaluator) dueKeys(at int, from int64, all bool) (keys []candidate) {
	steps := 2 * expireSteps
	_ = e.tx.view.reader.Scan(e.shard.expirySpan(at, from), func(marker, value []byte) bool {
		database, expireAt, key, err := layout.SplitExpiryKey(marker)
		// A place is warmed up once for both batches.
		if err != nil || expireAt > e.pending.state.Time+2*expireInterval {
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
	from, left := e.shard.expirySpanOfSlots, 2*expireSteps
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
	for _, first := range firsts {
		if first.at <= e.pending.state.Time {
			e.expireIn(first.place, first.at, &left)
		}
	}
}

func (e *Evaluator) appendEvictionWarmUps(sweeps []func(*Evaluator)) []func(*Evaluator) {
	if e.limited == nil {
		return sweeps
	}
	for database := range layout.Databases {
		if e.limited.cursors[database].lead.takeDue() {
			left, all := e.evictionSpans(uint8(database))
			sweeps = append(sweeps, func(scratch *Evaluator) { scanSteps(scratch.tx.view.reader, left, all) })
		}
	}
	return e.limited.victims.appendWarmUps(sweeps)
}

func sweepRequestsAhead(scratch *Evaluator) {
	scratch.pending.state.Remembered = math.MaxInt64 // the engine may already have more than the copied state counts
	scratch.requests.sweep(warmedSteps)
}

// scanSteps reads spans, one after the other, for warmedSteps. The real sweep will meet any error too.
func scanSteps(r engine.Reader, spans ...engine.Span) {
	steps := warmedSteps
	for i := 0; i < len(spans) && steps > 0; i++ {
		_ = r.Scan(spans[i], func(_, value []byte) bool {
			steps -= 1 + len(value)/readBytesPerStep
			return steps > 0
		})
	}
}
