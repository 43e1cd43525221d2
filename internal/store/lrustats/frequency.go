package lrustats

// The counter of uses works as Redis's does with its default settings, so that OBJECT FREQ shows familiar numbers. The
// higher it is, the less likely a use increases it: a million uses make it 255.
const (
	// firstFrequency keeps a new key from being evicted before it can be used again.
	firstFrequency = 5
	maxFrequency   = 255
	// logFactor is Redis's lfu-log-factor.
	logFactor = 10
)

// incremented returns a key's LFU counter after one more access. As in Redis, the counter is logarithmic: it is
// incremented only with a probability that falls as it rises above its initial value, so eight bits cover a million
// accesses. random is a uniformly distributed number.
func incremented(frequency uint8, random uint64) uint8 {
	if frequency == maxFrequency {
		return frequency
	}
	above := uint64(max(int(frequency)-firstFrequency, 0))
	if random%(above*logFactor+1) == 0 {
		return frequency + 1
	}
	return frequency
}

// frequencyAt returns the counter of a cell at a tick.
func frequencyAt(cell uint64, tick uint32) uint8 {
	return decayed(uint8(cell>>frequencyShift), uint32(cell), tick)
}

// decayed returns a key's LFU counter after its decay between the ticks from and to. As in Redis, it loses one for each
// minute that has begun, so keys that were once hot can be evicted.
func decayed(frequency uint8, from, to uint32) uint8 {
	// Ticks wrap around, and another node's clock may be ahead.
	if int32(to-from) <= 0 {
		return frequency
	}
	minutes := to/minute - from/minute
	return uint8(max(int64(frequency)-int64(minutes), 0))
}
