package quota

import (
	"cmp"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/base/slot"
)

// Usage is what one shard holds. It is immutable.
type Usage struct {
	Slots slot.Range
	// Databases are those that have keys in the shard.
	Databases []Database
}

// Database is what a shard holds of one database.
type Database struct {
	// Number is the internal number, at most [slot.Single].
	Number uint8
	Bytes  int64
	// Pinned is set if the eviction policy allows none of the keys to be evicted.
	Pinned bool
}

// Bytes returns the size of all databases of the shard.
func (u Usage) Bytes() (sum int64) {
	for _, d := range u.Databases {
		sum += d.Bytes
	}
	return sum
}

// Evictable reports whether the shard may have keys to evict.
func (u Usage) Evictable() bool {
	return slices.ContainsFunc(u.Databases, func(d Database) bool { return !d.Pinned })
}

// Overlaps reports whether two shards have a slot in common: they are the same, or one is split from the other.
func (u Usage) Overlaps(slots slot.Range) bool {
	return u.Slots.First <= slots.Last && slots.First <= u.Slots.Last
}

// Excess returns how many bytes the shard with the usage own must evict, so that it and the other shards together free
// the over bytes by which all databases exceed their shared limit. The largest databases shrink to a common size.
// Database 0 is sharded, so its share is divided again, among the shards with the most bytes per slot. Every other
// database lies in one shard. Pinned databases have no evictable keys, and are left out.
func Excess(own Usage, others []Usage, over int64) (excess int64) {
	databases := make([]share, slot.Single+1)
	for i := range databases {
		databases[i].weight = 1
	}
	var sharded []share
	for _, u := range append([]Usage{own}, others...) {
		for _, d := range u.Databases {
			if d.Pinned {
				continue
			}
			if databases[d.Number].bytes += d.Bytes; d.Number == 0 {
				sharded = append(sharded, share{d.Bytes, u.Slots.Len()})
			}
		}
	}
	// The copy keeps databases indexed by number, since level sorts its argument.
	common := level(slices.Clone(databases), over)
	for _, d := range own.Databases {
		switch cut := databases[d.Number].above(common); {
		case d.Pinned || cut == 0:
		case d.Number == 0:
			excess += share{d.Bytes, own.Slots.Len()}.above(level(sharded, cut))
		default:
			excess += cut
		}
	}
	return excess
}

// share is a size that is entitled to a part of the limit in proportion to its weight.
type share struct {
	bytes  int64
	weight int
}

func (s share) density() float64 { return float64(s.bytes) / float64(s.weight) }

// above returns the bytes by which the share exceeds a level.
func (s share) above(level float64) int64 {
	return max(s.bytes-int64(math.Floor(level*float64(s.weight))), 0)
}

// level returns the density (bytes per weight) to which the densest shares must be cut by eviction to free over bytes
// in total. Shares below that density lose nothing. It sorts shares.
func level(shares []share, over int64) float64 {
	slices.SortFunc(shares, func(a, b share) int { return cmp.Compare(b.density(), a.density()) })
	// kept sums the densest shares, minus the bytes to free. Shares join until cutting them all to the same density
	// leaves them no lower than the next one.
	kept := share{bytes: -over}
	for i, s := range shares {
		kept = share{kept.bytes + s.bytes, kept.weight + s.weight}
		if i+1 == len(shares) || kept.density() >= shares[i+1].density() {
			return max(kept.density(), 0)
		}
	}
	return 0
}
