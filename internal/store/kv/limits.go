package kv

import (
	"errors"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// SetLimits sets the size limits of the cluster's databases, of which each shard enforces its share; nil: there are
// none. If the set of databases with a limit changes, their sizes must be measured anew. A call with the same pointer
// as the last time costs nothing.
func (e *Evaluator) SetLimits(all *placement.DatabaseLimits) {
	if all == e.allLimits {
		return
	}
	e.allLimits = all
	limits := placement.DatabaseLimits{}
	if all != nil && e.shard.meta.Slots != nil {
		limits = all.In(*e.shard.meta.Slots)
	}
	l := e.limited
	switch {
	case limits == placement.DatabaseLimits{}:
		e.limited, e.shard.accessStats = nil, nil
		return
	case l != nil && l.limits == limits:
		return
	}
	if l == nil || !sameDatabases(&l.limits, &limits) {
		l = &limited{held: newHeld()}
		// The size changes of the entries proposed so far were not counted, so the measurement must wait for them.
		if last, ok := e.overlay.last(); ok {
			l.untracked = last.index
		}
		e.limited = l
	}
	l.limits, l.cursors, l.shedTo = limits, [layout.Databases]evictionCursor{}, [layout.Databases]int64{}
	clear(l.thresholds[:])
	l.victims = waitingVictims{}
	if e.shard.accessStats == nil {
		e.shard.accessStats = &AccessStats{Table: lrustats.New(0, e.shard.meta.Time)}
	}
	// Readers on other goroutines share the old value, so it is replaced rather than changed.
	e.shard.accessStats = &AccessStats{Table: e.shard.accessStats.Table, of: limits}
}

// sameDatabases reports whether the same databases have a limit.
func sameDatabases(a, b *placement.DatabaseLimits) bool {
	return slices.EqualFunc(a[:], b[:], func(a, b placement.DatabaseLimit) bool {
		return (a.MaxBytes == 0) == (b.MaxBytes == 0)
	})
}

// proposed adds the size changes g of the proposed entry at index to the database sizes. If the changes are unknown, it
// discards the sizes, which are then measured anew after that entry is applied.
func (l *limited) proposed(index katakv.Index, g *growth) {
	if l.recount || g == nil {
		l.held, l.measuring, l.untracked = newHeld(), nil, index
		return
	}
	l.held.add(g)
}

// DatabaseSize is the size of a database with a limit, in one shard.
type DatabaseSize struct {
	Database uint8
	Bytes    int64
	Keys     int64
}

// Sizes returns the sizes of the databases with a limit after all proposed entries, as far as they are counted, and how
// many keys this leader has evicted.
func (e *Evaluator) Sizes() (sizes []DatabaseSize, evicted uint64) {
	l := e.limited
	if l == nil {
		return nil, e.evictedKeys
	}
	for database := range uint8(layout.Databases) {
		if l.counts(database) && l.held.known {
			sizes = append(sizes, DatabaseSize{database, l.held.bytes[database], l.held.keys[database]})
		}
	}
	return sizes, e.evictedKeys
}

// A leader counts the bytes of the databases with a size limit: those of the engine's keys and values for records and
// their subkeys. A background scan of an engine snapshot provides the initial count (see [Measure]). The leader adds
// what each of its own entries changes, for which it reads the old value of whatever it writes.
//
// Nothing of this is stored. A new leader counts anew.

// limited is a leader's size accounting and eviction state for the databases with a size limit. It is nil in a shard
// without any.
type limited struct {
	limits placement.DatabaseLimits
	// held is the state after all proposed entries, and growth what the pending entry changes.
	held    held
	growth  growth
	counter counter
	// recount is set if the pending entry changes the sizes in a way that is not counted.
	recount bool
	// measuring is the count that is running, or nil. It is compared by identity: the result of a count that an earlier
	// evaluator has begun may still arrive, and lacks the entries since.
	measuring *Measure
	// untracked is the last proposed entry whose growth is not known. The first count must come after it.
	untracked katakv.Index
	cursors   [layout.Databases]evictionCursor
	victims   waitingVictims
	// thresholds has one for each limit.
	thresholds [len(placement.DatabaseLimits{})]evictionThreshold
	// shedTo is the size to which a database is being evicted for disk space; zero: it is not.
	shedTo [layout.Databases]int64
}

// held has the sizes of databases.
type held struct {
	bytes, keys [layout.Databases]int64
	// large has the total bytes of the subkeys of each large string or collection. Those are deleted as one range
	// without being read, so the total must be known in advance.
	large map[layout.ValueID]int64
	// gone and flushed hold the large values and the databases that were deleted during the initial count, whose
	// snapshot still includes them.
	gone    map[layout.ValueID]bool
	flushed [layout.Databases]bool
	// known is set once the first count is there. Before that, the sizes are only what has changed since the snapshot.
	known bool
}

// growth is what one entry changes.
type growth struct {
	bytes, keys [layout.Databases]int64
	flushed     [layout.Databases]bool
	large       []largeChange
	evicted     uint64 // keys
}

// largeChange changes the bytes of the subkeys of a large string or collection, or deletes it.
type largeChange struct {
	of    layout.ValueID
	bytes int64
	gone  bool
}

// add applies one entry's size changes to the sizes of the databases. A flush resets a database first. The deletion of
// a large value subtracts the running total of its subkeys.
func (h *held) add(g *growth) {
	for database, flushed := range g.flushed {
		if flushed {
			h.bytes[database], h.keys[database], h.flushed[database] = 0, 0, true
			maps.DeleteFunc(h.large, func(of layout.ValueID, _ int64) bool { return int(of.Database) == database })
		}
		h.bytes[database] += g.bytes[database]
		h.keys[database] += g.keys[database]
	}
	for _, c := range g.large {
		if !c.gone {
			h.large[c.of] += c.bytes
			continue
		}
		h.bytes[c.of.Database] -= h.large[c.of]
		delete(h.large, c.of)
		// The initial count is still running, and its snapshot may include the value. [held.complete] subtracts that.
		if !h.known {
			h.gone[c.of] = true
		}
	}
}

// complete adds the initial count, which a background scan has made of a snapshot, to the size changes since that
// snapshot. It leaves out the databases that were flushed and the large values that were deleted meanwhile. Afterwards
// the sizes are absolute.
func (h *held) complete(first *Measured) {
	for database, flushed := range h.flushed {
		if !flushed {
			h.bytes[database] += first.bytes[database]
			h.keys[database] += first.keys[database]
		}
	}
	for of, bytes := range first.large {
		switch {
		case h.flushed[of.Database]:
		case h.gone[of]:
			h.bytes[of.Database] -= bytes
		default:
			h.large[of] += bytes
		}
	}
	h.known, h.gone = true, nil
}

func newHeld() held { return held{large: map[layout.ValueID]int64{}, gone: map[layout.ValueID]bool{}} }

// counts reports whether the sizes of a database are counted.
func (l *limited) counts(database uint8) bool {
	return int(database) < layout.Databases && l.limits[database].MaxBytes > 0
}

// size returns the bytes of a database, or of [placement.AllDatabases], including what has been counted of the pending
// entry. Eviction compares it with the limit.
func (l *limited) size(database int) int64 {
	if database == placement.AllDatabases {
		var sum int64
		for database := range layout.Databases {
			sum += l.size(database)
		}
		return sum
	}
	if l.growth.flushed[database] {
		return l.growth.bytes[database]
	}
	size := l.held.bytes[database] + l.growth.bytes[database]
	// The subkeys of deleted large values are not in growth.bytes. Only their running totals say what is freed.
	for _, c := range l.growth.large {
		if c.gone && int(c.of.Database) == database {
			size -= l.held.large[c.of]
		}
	}
	return size
}

// Measure is a request to count what databases with a limit hold. [Measure.Run] may take as long as reading them takes,
// and belongs on another goroutine. Its result goes to [Evaluator.Measured].
type Measure struct {
	Shard katakv.ShardID
	view  engine.Snapshot
	slots slot.Range
	of    []uint8
}

// Measured is the result of a Measure.
type Measured struct {
	Shard       katakv.ShardID
	measure     *Measure
	bytes, keys [layout.Databases]int64
	large       map[layout.ValueID]int64
}

// BeginMeasure returns a job that counts the initial sizes of the databases with a limit, for another goroutine to run.
// It returns nil if no count is needed, one is running, or entries with uncounted changes are not applied yet. The
// reader must be at the index that was last passed to [Evaluator.Applied]. view returns a snapshot of it, which Run
// closes.
func (e *Evaluator) BeginMeasure(view func() engine.Snapshot) *Measure {
	l := e.limited
	if l == nil || l.held.known || l.measuring != nil || e.shard.meta.Applied < l.untracked {
		return nil
	}
	// The snapshot lacks the entries that are proposed but not applied, so the changes since it begin with those.
	l.held = newHeld()
	for i := range e.overlay.layers {
		l.held.add(e.overlay.layers[i].growth)
	}
	m := &Measure{Shard: e.shard.shard, view: view(), slots: *e.shard.meta.Slots}
	l.measuring = m
	for database := range uint8(layout.Databases) {
		if l.counts(database) {
			m.of = append(m.of, database)
		}
	}
	return m
}

// errStopped ends a count that nobody needs any more.
var errStopped = errors.New("the node is stopping")

// measuredAtOnce is how many engine keys are counted before Run checks for cancellation again: about a millisecond's
// worth.
const measuredAtOnce = 4096

// Run scans the snapshot, and sums the bytes and keys of each database with a size limit. It also sums the subkeys of
// each large value, so that a later deletion of the value can be counted without reading them. It closes the snapshot.
// It stops with an error soon after goOn has returned false.
func (m *Measure) Run(goOn func() bool) (*Measured, error) {
	done := &Measured{Shard: m.Shard, measure: m, large: map[layout.ValueID]int64{}}
	seen := 0
	var failed error
	step := func() bool {
		if seen++; seen%measuredAtOnce == 0 && !goOn() {
			failed = errStopped
		}
		return failed == nil
	}
	for _, database := range m.of {
		err := m.view.Scan(layout.DatabaseIn(m.slots, layout.PrefixRecord, database), func(key, value []byte) bool {
			done.bytes[database] += int64(len(key) + len(value))
			done.keys[database]++
			if r, err := layout.DecodeRecord(value); err == nil && r.IsLarge() {
				// Only the record says whether a value is large. This registers it for the scan of subkeys below.
				done.large[r.ValueID(database, layout.SlotOf(key))] = 0
			}
			return step()
		})
		failed = errors.Join(failed, err)
		err = m.view.Scan(layout.DatabaseIn(m.slots, layout.PrefixSubkey, database), func(key, value []byte) bool {
			size := int64(len(key) + len(value))
			done.bytes[database] += size
			if of, _ := layout.SplitSubkey(key); len(done.large) > 0 {
				if bytes, large := done.large[of]; large {
					done.large[of] = bytes + size
				}
			}
			return step()
		})
		failed = errors.Join(failed, err)
	}
	return done, errors.Join(failed, m.view.Close())
}

// Drop is for a Measure that nobody runs.
func (m *Measure) Drop() { _ = m.view.Close() } // nothing was read

// Measured completes the database sizes with the result of the running Measure. It ignores the result of any other,
// which lacks the entries since.
func (e *Evaluator) Measured(m *Measured) {
	if l := e.limited; l != nil && l.measuring == m.measure && !l.held.known {
		l.held.complete(m)
		l.measuring = nil
	}
}
