package pebble

import (
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// Commits stall when maxSealed memtables wait and the newest is full too, or when level 0 has l0StopWrites layers. A
// core that stalls serves nobody, so the engine reports how near it is to either limit, and the node slows writers.

// Between these depths of level 0 the pressure rises to its maximum. Pebble itself may leave 20 layers: see
// lBaseMaxBytes. Writers of tens of MB/s are held at about 50 by the budget of compactions alone.
const pressedLayers, blockedLayers = 56, 120

// Pressure returns how near commits are to a stall. It takes no lock.
func (e *Engine) Pressure() engine.Pressure {
	w := e.writer
	pressure := layersPressure(int(w.throttle.layers.Load()))
	if len(w.sealTokens) < maxSealed {
		return pressure
	}
	return max(pressure, memtablePressure(e.memtables.Newest(), w.tableBytes))
}

// Congested reports whether very large commits that Pebble does not have yet take more memory than all memtables
// usually do. Writes should wait until [Options.Relieved] is called. It takes no lock.
func (e *Engine) Congested() bool { return e.memtables.RunBytes() > e.writer.mostBytes() }

// mostBytes returns the size of the memtables when all are full.
func (w *tableWriter) mostBytes() int64 { return (maxSealed + 1) * w.tableBytes }

// Hurry writes full memtables at full speed. It calls wait until that is done or wait returns false. It is for a caller
// that needs their memory: beside reads, the throttle would take seconds.
func (e *Engine) Hurry(wait func() bool) {
	w := e.writer
	defer w.throttle.skipPauses()()
	for waits := true; waits && len(w.sealTokens) > 0; {
		waits = wait()
	}
}

// WritesLargeRecords reports whether records that take a large part of the node's memory were flushed lately.
func (e *Engine) WritesLargeRecords() bool { return e.writer.large.areRecent() }

func layersPressure(layers int) engine.Pressure {
	return engine.PressureOf(int64(layers-pressedLayers), blockedLayers-pressedLayers)
}

// memtablePressure is the pressure while no further memtable can be sealed.
func memtablePressure(newest memtable.Fill, tableBytes int64) engine.Pressure {
	return engine.PressureOf(max(newest.Bytes, newest.Committed/maxCommitted), tableBytes)
}
