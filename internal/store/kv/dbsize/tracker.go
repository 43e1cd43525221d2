package dbsize

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Size is the size of a database in one shard, or a change of it.
type Size struct{ Bytes, Keys int64 }

func (s *Size) add(other Size) {
	s.Bytes += other.Bytes
	s.Keys += other.Keys
}

// Tracker follows the sizes of databases through a leader's entries. For each entry, call Begin, Count as often as
// needed, End, and Proposed if the log accepts it. Nil stands for a shard without limits, where a method says so.
type Tracker struct {
	shard  Shard
	slots  slot.Range
	limits *placement.DatabaseLimits
	// held is the state after all proposed entries.
	held held
	// pending is the count of the pending entry until End, and ended its result; nil: the changes are unknown.
	pending counter
	ended   *growth
	// untracked is the last proposed entry whose growth is not known. A Measure must come after it, and unmeasured has
	// the entries since, until one begins.
	untracked  katakv.Index
	unmeasured []*growth
	// measuring is the count that is running, or nil. It is compared by identity: the result of a count that an earlier
	// tracker has begun may still arrive, and lacks the entries since.
	measuring *Measure
}

// NewTracker returns a tracker for the databases with a limit. proposed is the last entry that is not applied, or zero.
func NewTracker(shard Shard, slots slot.Range, limits *placement.DatabaseLimits, proposed katakv.Index) *Tracker {
	return &Tracker{shard: shard, slots: slots, limits: limits, held: newHeld(), untracked: proposed}
}

// Serves reports whether the tracker counts exactly the databases that have one of the limits. t may be nil.
func (t *Tracker) Serves(limits *placement.DatabaseLimits) bool {
	return t != nil && slices.EqualFunc(t.limits[:], limits[:], func(a, b placement.DatabaseLimit) bool {
		return (a.MaxBytes == 0) == (b.MaxBytes == 0)
	})
}

// Counts reports whether the size of a database is counted. t may be nil.
func (t *Tracker) Counts(database uint8) bool {
	return t != nil && int(database) < layout.Databases && t.limits[database].MaxBytes > 0
}

// Known reports whether the initial count is complete. Until then, the sizes mean nothing. t may be nil.
func (t *Tracker) Known() bool { return t != nil && t.held.known }

// Held returns the size of a database, or of [placement.AllDatabases], after all proposed entries.
func (t *Tracker) Held(database uint8) (size Size) {
	if database != placement.AllDatabases {
		return t.held.sizes[database]
	}
	for _, each := range &t.held.sizes {
		size.add(each)
	}
	return size
}

// Bytes is like Held, but includes what has been counted of the pending entry, until End.
func (t *Tracker) Bytes(database uint8) (bytes int64) {
	if database == placement.AllDatabases {
		for each := range uint8(layout.Databases) {
			bytes += t.Bytes(each)
		}
		return bytes
	}
	g := &t.pending.growth
	if g.flushed[database] {
		return g.sizes[database].Bytes
	}
	bytes = t.held.sizes[database].Bytes + g.sizes[database].Bytes
	// The subkeys of deleted large values are not in g.sizes. Only their running totals say what is freed.
	for _, c := range g.large {
		if c.gone && c.of.Database == database {
			bytes -= t.held.large[c.of]
		}
	}
	return bytes
}

// Grows reports whether the counted writes of the pending entry add bytes to a database.
func (t *Tracker) Grows(database uint8) bool { return t.pending.sizes[database].Bytes > 0 }

// Proposed adds the changes of the entry at index to the sizes. If those are unknown, it discards the sizes, which are
// then measured anew after that entry is applied.
func (t *Tracker) Proposed(index katakv.Index) {
	switch {
	case t.ended == nil:
		t.held, t.measuring = newHeld(), nil
		t.untracked, t.unmeasured = index, nil
	case t.held.known || t.measuring != nil:
		t.held.add(t.ended)
	default:
		t.unmeasured = append(t.unmeasured, t.ended)
	}
}

// held has the sizes of databases.
type held struct {
	sizes [layout.Databases]Size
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

func newHeld() held { return held{large: map[layout.ValueID]int64{}, gone: map[layout.ValueID]bool{}} }

// add applies one entry's changes. A flush resets a database first. The deletion of a large value subtracts the running
// total of its subkeys.
func (h *held) add(g *growth) {
	for database, flushed := range g.flushed {
		if flushed {
			h.sizes[database], h.flushed[database] = Size{}, true
			maps.DeleteFunc(h.large, func(of layout.ValueID, _ int64) bool { return int(of.Database) == database })
		}
		h.sizes[database].add(g.sizes[database])
	}
	for _, c := range g.large {
		if !c.gone {
			h.large[c.of] += c.bytes
			continue
		}
		h.sizes[c.of.Database].Bytes -= h.large[c.of]
		delete(h.large, c.of)
		// The initial count is still running, and its snapshot may include the value. [held.complete] subtracts that.
		if !h.known {
			h.gone[c.of] = true
		}
	}
}

// complete adds the initial count of a snapshot to the changes since that snapshot, which makes the sizes absolute. It
// leaves out the databases that were flushed and the large values that were deleted meanwhile.
func (h *held) complete(first *Measured) {
	for database, flushed := range h.flushed {
		if !flushed {
			h.sizes[database].add(first.sizes[database])
		}
	}
	for of, bytes := range first.large {
		switch {
		case h.flushed[of.Database]:
		case h.gone[of]:
			h.sizes[of.Database].Bytes -= bytes
		default:
			h.large[of] += bytes
		}
	}
	h.known, h.gone = true, nil
}
