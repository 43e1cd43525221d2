package kv

import (
	"maps"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A leader counts the bytes of the databases with a limit: those of the engine's keys and values for records and their
// parts. It is told the first count by somebody who reads everything from a snapshot of the engine (see [Measure]), and
// adds what each of its own entries changes. For that it reads the old value of whatever it writes.
//
// Nothing of this is stored. A new leader counts anew.

// limited is what a leader knows of the databases with a limit. A nil one belongs to a shard without any.
type limited struct {
	limits placement.DatabaseLimits
	// held is the state after all proposed entries, and growth what the entry being made changes.
	held    held
	growth  growth
	counter counter
	// recount is set if the entry being made changes the sizes in a way that is not counted.
	recount bool
	// measuring has the snapshot's number while somebody counts, and measures is the number of the last one.
	measuring, measures uint64
	// untracked is the last proposed entry whose growth is not known. The first count must come after it.
	untracked katakv.Index
	hands     [layout.Databases]hand
	evicted   uint64
}

// held has the sizes of databases.
type held struct {
	bytes, keys [layout.Databases]int64
	// large has the bytes of the parts of long strings and collections whose parts are deleted as one range: nobody
	// reads them then.
	large map[layout.ValueID]int64
	// gone are large ones that were deleted while somebody counts, and flushed such databases. The count has them.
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

// largeChange changes the bytes of the parts of a large string or collection, or deletes it.
type largeChange struct {
	of    layout.ValueID
	bytes int64
	gone  bool
}

// add adds what an entry changes.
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
		if !h.known {
			h.gone[c.of] = true
		}
	}
}

// complete adds the first count to what has changed since.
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

// size returns the size of a database after the entry that is being made.
func (l *limited) size(database int) int64 {
	if l.growth.flushed[database] {
		return l.growth.bytes[database]
	}
	size := l.held.bytes[database] + l.growth.bytes[database]
	for _, c := range l.growth.large {
		if c.gone && int(c.of.Database) == database {
			size -= l.held.large[c.of]
		}
	}
	return size
}
