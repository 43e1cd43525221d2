package activity

import "sync/atomic"

// samplesPerStep is the number of samples after which the sampling probability is halved. It starts at 1 in every
// second. So a quiet node records all commands, and one with a million a second about 1,700.
const samplesPerStep = 128

// Dice is a cheap random generator for one goroutine, which needs no shared memory. Any value is a seed.
type Dice uint64

// roll is Knuth's linear congruential generator for MMIX. Only its high bits are good.
func (d *Dice) roll() uint64 {
	*d = *d*6364136223846793005 + 1442695040888963407
	return uint64(*d) >> 32
}

// sampler chooses commands at random. A sample's weight is the inverse of its probability, so sums of weights are
// unbiased estimates.
type sampler struct {
	state atomic.Uint64 // the second in the upper half, its samples in the lower half
}

// pick decides whether the next command is sampled for the hot key statistics. It returns the sample's weight, the
// inverse of its probability, or zero if the command is not sampled. The probability starts at 1 in each second and
// halves after every samplesPerStep samples, which bounds the cost under load.
func (s *sampler) pick(second uint32, dice *Dice) int64 {
	state := s.state.Load()
	// A later second makes the unsigned difference wrap around, and resets the count.
	if uint32(state>>32)-second > 1 { // callers may lag by a second
		state = uint64(second) << 32
		s.state.Store(state)
	}
	halvings := min(uint32(state)/samplesPerStep, 32)
	// The top halvings bits of a 32-bit random number are all zero with a probability of 2^-halvings.
	if dice.roll()>>(32-halvings) != 0 {
		return 0
	}
	s.state.Add(1)
	return 1 << halvings
}
