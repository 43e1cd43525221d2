package kv

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Measure is a request to count what databases with a limit hold. [Measure.Run] may take as long as reading them takes,
// and belongs on another goroutine. Its result goes to [Evaluator.Measured].
type Measure struct {
	Shard  katakv.ShardID
	view   engine.Snapshot
	number uint64
	slots  slot.Range
	of     []uint8
}

// Measured is the result of a Measure.
type Measured struct {
	Shard       katakv.ShardID
	number      uint64
	bytes, keys [layout.Databases]int64
	large       map[layout.ValueID]int64
}

// BeginMeasure returns the request to count what databases hold, if a limit needs that and nobody counts yet. The
// reader must hold what [Evaluator.Applied] was told last. view returns a snapshot of it, which Run closes.
func (e *Evaluator) BeginMeasure(view func() engine.Snapshot) *Measure {
	l := e.limited
	if l == nil || l.held.known || l.measuring != 0 || e.shard.meta.Applied < l.untracked {
		return nil
	}
	l.measures++
	l.measuring, l.held = l.measures, newHeld()
	for i := range e.overlay.layers {
		l.held.add(e.overlay.layers[i].growth)
	}
	m := &Measure{Shard: e.shard.shard, view: view(), number: l.measuring, slots: *e.shard.meta.Slots}
	for database := range uint8(layout.Databases) {
		if l.counts(database) {
			m.of = append(m.of, database)
		}
	}
	return m
}

// errStopped ends a count that nobody needs any more.
var errStopped = errors.New("the node is stopping")

// measuredAtOnce is how many engine keys are counted before Run asks again whether to go on: about a millisecond's
// worth.
const measuredAtOnce = 4096

// Run counts. It stops with an error soon after goOn has returned false.
func (m *Measure) Run(goOn func() bool) (*Measured, error) {
	done := &Measured{Shard: m.Shard, number: m.number, large: map[layout.ValueID]int64{}}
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
				done.large[r.ValueID(database, layout.SlotOf(key))] = 0
			}
			return step()
		})
		failed = errors.Join(failed, err)
		err = m.view.Scan(layout.DatabaseIn(m.slots, layout.PrefixPart, database), func(key, value []byte) bool {
			size := int64(len(key) + len(value))
			done.bytes[database] += size
			if of, _ := layout.SplitPartKey(key); len(done.large) > 0 {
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

// Measured takes the result of the last Measure. Others are ignored.
func (e *Evaluator) Measured(m *Measured) {
	if l := e.limited; l != nil && l.measuring == m.number && !l.held.known {
		l.held.complete(m)
		l.measuring = 0
	}
}
