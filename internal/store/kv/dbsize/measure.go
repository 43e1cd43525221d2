package dbsize

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// measuredAtOnce is how many engine keys are counted before Run checks for cancellation again: about a millisecond's
// worth.
const measuredAtOnce = 4096

// errStopped ends a count that nobody needs any more.
var errStopped = errors.New("the node is stopping")

// Measure is a request to count what databases with a limit hold. [Measure.Run] may take as long as reading them takes,
// and belongs on another goroutine. Its result goes to [Tracker.Measured].
type Measure struct {
	Shard katakv.ShardID
	view  engine.Snapshot
	slots slot.Range
	of    []uint8
}

// Measured is the result of a Measure.
type Measured struct {
	Shard   katakv.ShardID
	measure *Measure
	sizes   [layout.Databases]Size
	large   map[layout.ValueID]int64
}

// BeginMeasure returns the initial count, or nil if none is needed, one is running, or entries with unknown changes are
// not applied yet. view returns a snapshot with exactly the entries up to applied. t may be nil.
func (t *Tracker) BeginMeasure(shard katakv.ShardID, applied katakv.Index, view func() engine.Snapshot) *Measure {
	if t == nil || t.held.known || t.measuring != nil || applied < t.untracked {
		return nil
	}
	// The snapshot lacks the entries that are proposed but not applied, so the changes since it begin with those.
	for _, g := range t.unmeasured {
		if g.index > applied {
			t.held.add(g)
		}
	}
	m := &Measure{Shard: shard, view: view(), slots: t.slots}
	for database := range uint8(layout.Databases) {
		if t.Counts(database) {
			m.of = append(m.of, database)
		}
	}
	t.measuring, t.unmeasured = m, nil
	return m
}

// Measured completes the sizes with the result of the running Measure, and ignores that of any other. t may be nil.
func (t *Tracker) Measured(m *Measured) {
	if t != nil && t.measuring == m.measure {
		t.held.complete(m)
		t.measuring = nil
	}
}

// Run scans the snapshot and closes it. It stops with an error soon after goOn has returned false.
func (m *Measure) Run(goOn func() bool) (*Measured, error) {
	done := &Measured{Shard: m.Shard, measure: m, large: map[layout.ValueID]int64{}}
	seen := 0
	var failed error
	scan := func(prefix byte, database uint8, count func(key, value []byte)) {
		err := m.view.Scan(layout.DatabaseIn(m.slots, prefix, database), func(key, value []byte) bool {
			done.sizes[database].Bytes += int64(len(key) + len(value))
			count(key, value)
			seen++
			if seen%measuredAtOnce == 0 && !goOn() {
				failed = errStopped
			}
			return failed == nil
		})
		failed = errors.Join(failed, err)
	}
	for _, database := range m.of {
		scan(layout.PrefixRecord, database, done.countRecord)
		scan(layout.PrefixSubkey, database, done.countSubkey)
	}
	return done, errors.Join(failed, m.view.Close())
}

// countRecord also registers a large value for the scan of subkeys: only the record says whether a value is large.
func (m *Measured) countRecord(key, value []byte) {
	database := layout.DatabaseOf(key)
	m.sizes[database].Keys++
	r, err := layout.DecodeRecord(value)
	if err == nil && r.IsLarge() {
		m.large[r.ValueID(database, layout.SlotOf(key))] = 0
	}
}

func (m *Measured) countSubkey(key, value []byte) {
	of, _ := layout.SplitSubkey(key)
	bytes, isLarge := m.large[of]
	if isLarge {
		m.large[of] = bytes + int64(len(key)+len(value))
	}
}

// Drop is for a Measure that nobody runs.
func (m *Measure) Drop() { _ = m.view.Close() } // nothing was read
