package pebble

import "time"

const (
	// measurePeriod is for how long commits and reads are counted to classify the load.
	measurePeriod = 100 * time.Millisecond

	// busyBytes is the number of committed bytes per second above which the engine counts as busy. Even with pauses
	// of memoryReadSleep, flushes keep up with ten times this rate.
	busyBytes = 512 << 10

	// busyFileReads is the number of reads of Pebble per second above which the engine counts as busy. At a higher
	// rate, reads lose more time to a deep level 0 than to the compactions that remove it.
	busyFileReads = 1000

	// idleReads is how many reads a period with few commits must have for background work to slow down in their
	// favor. With fewer, the engine is idle.
	idleReads = 50

	// idleCommits is how many commits per second an idle engine may have. The byte rate alone would mislead: writers
	// that are slowed down by background work commit few bytes.
	idleCommits = 30
)

// activity is the kind of load that clients have recently put on an engine.
type activity uint8

const (
	busy          activity = iota // many commits, or many reads of Pebble
	readingMemory                 // few of those, and many reads from memory or the map of tables
	idle                          // few of all
)

// activity classifies the load of a period, which decides how much flushes and compactions are throttled. Many small
// commits count as busy too, because writers that background work has slowed down commit few bytes.
func (r rates) activity() activity {
	switch {
	case r.committed > busyBytes || r.fileReads > busyFileReads:
		return busy
	case r.manyReads:
		return readingMemory
	case r.commits > idleCommits:
		return busy
	}
	return idle
}
