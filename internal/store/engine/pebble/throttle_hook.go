package pebble

import (
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/base/clock"
)

// destination is where background work writes its keys. It selects the rule of the [throttle].
type destination uint8

const (
	toLevel0     destination = iota // also by way of Pebble's memtable
	toLowerLevel                    // only compactions write there
)

// throttledPolicy is a Bloom filter policy that produces the same filters as the wrapped one, and throttles the writers
// of tables. The filter writer serves as the hook because it is the only code of ours that Pebble calls for each key of
// a table.
type throttledPolicy struct {
	pebble.FilterPolicy
	throttle    *throttle
	destination destination
}

// NewWriter implements pebble.FilterPolicy.
func (p throttledPolicy) NewWriter(kind pebble.FilterType) pebble.FilterWriter {
	return &throttledWriter{FilterWriter: p.FilterPolicy.NewWriter(kind), meter: newKeyMeter(p.throttle, p.destination)}
}

type throttledWriter struct {
	pebble.FilterWriter
	meter keyMeter
}

// AddKey implements pebble.FilterWriter. It may sleep.
func (w *throttledWriter) AddKey(key []byte) {
	w.meter.countKey()
	w.FilterWriter.AddKey(key)
}

// keyMeter divides the work of one goroutine that writes keys into slices, and calls the [throttle] after each.
type keyMeter struct {
	throttle    *throttle
	destination destination
	keys        int
	began       time.Time // of a compaction's current slice
}

func newKeyMeter(t *throttle, to destination) keyMeter {
	return keyMeter{throttle: t, destination: to, began: clock.Wall()}
}

// countKey counts one key, and may sleep if that ends a slice.
func (m *keyMeter) countKey() {
	m.keys++
	switch m.destination {
	case toLevel0:
		if m.keys%pauseKeys == 0 {
			m.throttle.pause()
		}
	case toLowerLevel:
		if m.keys%clockKeys == 0 { // reading the clock for every key would cost too much
			m.chargeSlice()
		}
	}
}

// chargeSlice charges the current slice to the CPU budget and begins the next one, unless it is still too short.
func (m *keyMeter) chargeSlice() {
	work := clock.Wall().Sub(m.began)
	if work < shortestSlice {
		return
	}
	m.throttle.charge(work)
	m.began = clock.Wall() // the sleep does not count as work
}
