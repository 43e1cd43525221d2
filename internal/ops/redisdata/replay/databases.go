package replay

import (
	"fmt"
	"maps"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
)

// databases maps Redis's database numbers to those of the node; a number without an entry stays.
//
// The node cannot swap its database 0. So SWAPDB only changes this map, and each database is loaded under the number
// that it has after the last SWAPDB.
type databases map[int64]int64

func (d databases) of(number int64) int64 {
	if mapped, ok := d[number]; ok {
		return mapped
	}
	return number
}

// swapped returns the map after a SWAPDB.
func (d databases) swapped(a, b int64) databases {
	next := databases{}
	maps.Copy(next, d)
	next[a], next[b] = d.of(b), d.of(a)
	return next
}

// inverse returns the inverse permutation. If d is the result of all SWAPDBs of an AOF, a replay that starts with the
// inverse ends with the identity, so every database ends up under its final number.
func (d databases) inverse() databases {
	inverse := databases{}
	for from, to := range d {
		inverse[to] = from
	}
	return inverse
}

// findDatabase returns the node's database for a database number in Redis's files, taking SWAPDB into account. It fails
// if clients could not select that database, because its keys would be unreachable.
func (r *replay) findDatabase(number int64) (int64, error) {
	mapped := r.databases.of(number)
	if !command.DatabaseExists(mapped) {
		return 0, fmt.Errorf("database %d is used, but KataKV has only databases 0 to %d: in Redis, MOVE its keys to "+
			"one of those, and let it rewrite its files", mapped, slot.Single-1)
	}
	if count := int64(r.Databases); count > 0 && mapped >= count {
		return 0, fmt.Errorf("database %d is used, but the configuration says 'databases %d': raise that",
			mapped, count)
	}
	return mapped, nil
}

// parseSwap returns the databases of a SWAPDB. Redis ignores an invalid one.
func parseSwap(args [][]byte) (a, b int64, ok bool) {
	if len(args) != 3 {
		return 0, 0, false
	}
	a, errA := command.ParseDatabase(args[1])
	b, errB := command.ParseDatabase(args[2])
	return a, b, errA == nil && errB == nil && min(a, b) >= 0
}
