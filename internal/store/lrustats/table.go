package lrustats

import (
	"hash/crc32"
	"sync/atomic"
)

const (
	// MaxCells bounds a table to 64 MiB. More keys than that in one shard are rare, since large shards are split.
	MaxCells = 1 << 23
	minCells = 1 << 12

	// setCells is how many cells a key may use: as many as fit into a CPU cache line.
	setCells = 8
)

// A cell holds the access statistics of one key, or is zero.
//
//	+------------+-----------+-----------+
//	| tag        | frequency | last used |
//	| 24 bits    | 8 bits    | 32 bits   |
//	+------------+-----------+-----------+
//
// The tag is the upper part of the key's hash, whose lower part decides the set. Times are in units of tickMillis, and
// begin anew after two years.
const (
	tickBits   = 4
	tickMillis = 1 << tickBits
	minute     = 60_000 / tickMillis // in ticks

	frequencyShift, tagShift = 32, 40
	// tagFrom is the lowest bit of the hash that is in the tag.
	tagFrom = 8
)

// Table has the access statistics of keys.
type Table struct {
	cells []atomic.Uint64
	began atomic.Uint32 // the tick since which uses are recorded
}

// Use is how a key was used.
type Use struct {
	// Idle is for how many milliseconds the key was not used; of a key without statistics it is the age of the table.
	Idle int64
	// Frequency is the logarithmic counter of Redis's LFU policies, which falls by one each minute.
	Frequency uint8
}

// recencyBits is enough for the ticks until the year 2109.
const recencyBits = 38

// Recency orders keys for LRU, if u is as of now: it is the tick of the last use.
func (u Use) Recency(now int64) uint64 { return uint64(max(now-u.Idle, 0) >> tickBits) }

// Popularity orders keys for LFU, if u is as of now: by their counters, and then by [Use.Recency]. It adds the minutes
// that the counter loses, so it does not fall with time. It has at most 59 bits.
func (u Use) Popularity(now int64) uint64 {
	return (uint64(u.Frequency)+uint64(tickOf(now)/minute))<<recencyBits | u.Recency(now)
}

// Hash returns the hash by which a table knows a key.
func Hash(database uint8, key []byte) uint32 {
	// Checksums of similar keys differ in few bits. These steps spread them over all, as MurmurHash3 ends:
	// https://github.com/aappleby/smhasher/blob/master/src/MurmurHash3.cpp
	h := crc32.Checksum(key, castagnoli) + uint32(database)
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return h ^ h>>16
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// New returns a table with capacity for so many keys. now is the time in milliseconds.
func New(keys int, now int64) *Table {
	t := &Table{cells: make([]atomic.Uint64, cellsFor(keys))}
	t.began.Store(tickOf(now))
	return t
}

// cellsFor returns how many cells a table for so many keys has. Half of them are for keys that are gone, so that a key
// that comes back soon is still known.
func cellsFor(keys int) int {
	cells := minCells
	for cells < 2*keys && cells < MaxCells {
		cells *= 2
	}
	return cells
}

// Grown returns a table with the same LRU and LFU statistics and capacity for the given number of keys: t itself if it
// is large enough, otherwise a larger copy. An access that is recorded in t during the copy may be lost.
func (t *Table) Grown(keys int) *Table {
	wanted := cellsFor(keys)
	if wanted <= len(t.cells) {
		return t
	}
	next := &Table{cells: make([]atomic.Uint64, wanted)}
	next.began.Store(t.began.Load())
	for i := range t.cells {
		cell := t.cells[i].Load()
		if cell == 0 {
			continue
		}
		// Rehashing needs the key's hash. The cell's tag has its upper bits, and the number of the old set its low
		// byte.
		low := uint32(i/setCells) & (1<<tagFrom - 1)
		set := next.set(uint32(cell>>tagShift)<<tagFrom | low)
		for at := range set {
			if set[at].Load() == 0 {
				set[at].Store(cell)
				break
			}
		}
	}
	return next
}

// set returns the cells that a key may use.
func (t *Table) set(hash uint32) []atomic.Uint64 {
	at := int(hash) & (len(t.cells)/setCells - 1) * setCells
	return t.cells[at : at+setCells : at+setCells]
}

// tickOf returns the unit of time in which a time lies, in milliseconds.
func tickOf(now int64) uint32 { return uint32(now >> tickBits) }

// Use records an access to the key with this hash, for LRU and LFU eviction. now is in milliseconds, and random is a
// random number for the probabilistic LFU counter. The table is set-associative: an unknown key takes a free cell of
// its set, or else that of the least recently used key. No lock is taken, so concurrent calls may lose an update.
func (t *Table) Use(hash uint32, now int64, random uint64) {
	set, tag, tick := t.set(hash), uint64(hash>>tagFrom), tickOf(now)
	oldest, age := 0, uint32(0)
	for i := range set {
		cell := set[i].Load()
		if cell>>tagShift == tag && cell != 0 {
			used := cellOf(tag, incremented(frequencyAt(cell, tick), random), tick)
			if used != cell { // a needless store would invalidate the cache line on other CPUs
				set[i].Store(used)
			}
			return
		}
		// A free cell beats any age. An idle time from never on has wrapped around: that cell's time is in the future.
		switch idle := tick - uint32(cell); {
		case cell == 0:
			oldest, age = i, never
		case idle > age && idle < never:
			oldest, age = i, idle
		}
	}
	set[oldest].Store(cellOf(tag, firstFrequency, tick))
}

// never is more ticks than any age.
const never = 1 << 31

func cellOf(tag uint64, frequency uint8, tick uint32) uint64 {
	return tag<<tagShift | uint64(frequency)<<frequencyShift | uint64(tick)
}

// Of returns the idle time and LFU counter of the key with this hash as of now, in milliseconds, for eviction and
// OBJECT. If the table has no statistics of the key, it returns false, and values as if the key had last been used when
// the table began.
func (t *Table) Of(hash uint32, now int64) (Use, bool) {
	set, tag, tick := t.set(hash), uint64(hash>>tagFrom), tickOf(now)
	for i := range set {
		if cell := set[i].Load(); cell>>tagShift == tag && cell != 0 {
			return Use{Idle: millis(uint32(cell), tick), Frequency: frequencyAt(cell, tick)}, true
		}
	}
	began := t.began.Load()
	return Use{Idle: millis(began, tick), Frequency: decayed(firstFrequency, began, tick)}, false
}

// LeastIdle returns a lower bound of a key's idle time in milliseconds, for OBJECT IDLETIME in a table that is too
// small for all keys. A full set drops its least recently used key, so a key without statistics was last used before
// all keys of its set.
func (t *Table) LeastIdle(hash uint32, now int64) int64 {
	use, known := t.Of(hash, now)
	if known {
		return use.Idle
	}
	set, oldest := t.set(hash), int64(0)
	for i := range set {
		cell := set[i].Load()
		// A set with a free cell has dropped nothing, so the key was not used since the table began.
		if cell == 0 {
			return use.Idle
		}
		oldest = max(oldest, millis(uint32(cell), tickOf(now)))
	}
	return oldest
}

// millis returns the time between two ticks; zero if the second is the earlier one, since clocks of nodes differ.
func millis(from, to uint32) int64 { return int64(max(int32(to-from), 0)) << tickBits }
