package tablemap

import (
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// tablesAtOnce is how many tables are opened before lookups may use them: that takes about a tenth of a second.
const tablesAtOnce = 16

// Limits bound the open tables. The newest tables come first, because a lookup passes them on its way to older ones.
type Limits struct {
	Tables int
	// Bytes is for their filters and indexes. The last table may exceed it.
	Bytes int64
	// ComfortBytes is up to which total the tables of the last level keep their filters. Those take most of the memory,
	// but only serve lookups of absent keys.
	ComfortBytes int64
}

// openTables opens and closes the files of the map.
type openTables struct {
	limits  Limits
	db      *pebble.DB
	dir     string
	options *pebble.Options

	// open has the tables of latest. One that could not be opened is nil, and stays so.
	open   map[pebble.TableNum]*table
	latest *layers
	// retired is closed when all earlier layers are out of use, and their obsolete files are closed. It may be nil.
	retired chan struct{}
}

// arrangement is the result of [openTables.arrange].
type arrangement struct {
	layers *layers
	open   map[pebble.TableNum]*table
	bytes  int64
	// opened is how many tables are new, and allOpen is false if there are more to open.
	opened  int
	allOpen bool
}

// arrange lists Pebble's tables, which hold all records up to flushed. It reuses those that are open already, and opens
// at most mayOpen more, within the limits. A table that is not open still gets its key range in the layers, so that
// lookups there fall back to Pebble.
func (o *openTables) arrange(flushed pebble.SeqNum, mayOpen int) (arrangement, error) {
	levels, err := o.db.SSTables()
	if err != nil {
		return arrangement{}, err
	}
	slices.Reverse(levels[0]) // Pebble lists the oldest first
	all := slices.Concat(levels...)
	upperTables := len(all) - len(levels[len(levels)-1])
	unfiltered := upperTables // the tables of the last level before this one have been offered to dropFilters
	next := arrangement{layers: &layers{flushed: flushed}, open: map[pebble.TableNum]*table{}, allOpen: true}
	for i := range all {
		o.include(&next, &all[i], mayOpen)
		if i >= upperTables && next.bytes >= o.limits.Bytes {
			next.dropFilters(all[unfiltered:i+1], o.limits.ComfortBytes)
			unfiltered = i + 1
		}
	}
	next.dropFilters(all[upperTables:], o.limits.ComfortBytes)
	for i := range all {
		next.layers.add(placeOf(&all[i], next.open[all[i].FileNum]))
	}
	return next, nil
}

// include adds a table to the open ones of an arrangement, if the limits allow it.
func (o *openTables) include(next *arrangement, info *pebble.SSTableInfo, mayOpen int) {
	t, tried := o.open[info.FileNum]
	switch {
	case info.Virtual || len(next.open) >= o.limits.Tables || next.bytes >= o.limits.Bytes:
		return
	case tried:
	case next.opened == mayOpen:
		next.allOpen = false
		return
	default:
		name := o.options.FS.PathJoin(o.dir, fmt.Sprintf("%s.sst", info.BackingSSTNum))
		t, _ = openTable(name, info.FileNum, o.options) // it may be deleted already; any other error is left to Pebble
		next.opened++
	}
	next.open[info.FileNum] = t
	next.bytes += t.bytes()
}

// dropFilters frees the filters of some tables until the arrangement takes no more than limit. It spares the few
// tables with several kinds of keys, among which are the node's own records: those are often looked up and absent.
func (a *arrangement) dropFilters(infos []pebble.SSTableInfo, limit int64) {
	for i := 0; i < len(infos) && a.bytes > limit; i++ {
		t := a.open[infos[i].FileNum]
		oneKind := kindOf(infos[i].Smallest.UserKey) == kindOf(infos[i].Largest.UserKey)
		if t != nil && t.filter.data != nil && oneKind {
			lean := t.withoutFilter()
			a.open[t.number] = lean
			a.bytes -= t.bytes() - lean.bytes()
		}
	}
}

// replace makes next the latest arrangement. The tables that it lacks are closed once no reader uses earlier layers,
// for which nobody waits: a scan may take long.
func (o *openTables) replace(next arrangement) {
	var obsolete []*table
	for number, t := range o.open {
		if t != nil && next.open[number] == nil {
			obsolete = append(obsolete, t)
		}
	}
	previous, earlier, retired := o.latest, o.retired, make(chan struct{})
	o.latest, o.open, o.retired = next.layers, next.open, retired
	go func() {
		defer close(retired)
		previous.retire()
		if earlier != nil {
			<-earlier
		}
		for _, t := range obsolete {
			_ = t.file.Close() // it was only read
		}
	}()
}

// close closes all tables.
func (o *openTables) close() {
	o.replace(arrangement{layers: &layers{}})
	<-o.retired
}
