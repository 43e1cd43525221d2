package kv

// random is a generator of random numbers, SplitMix64: https://prng.di.unimi.it/splitmix64.c. Its value is its state,
// which each number changes, so that no number depends on a clock that may stand still. Zero means that it was not
// seeded.
type random uint64

// randomStep is what one number adds to the state.
const randomStep = 0x9e3779b97f4a7c15

func (r *random) next() uint64 {
	*r += randomStep
	n := uint64(*r)
	n = (n ^ n>>30) * 0xbf58476d1ce4e5b9
	n = (n ^ n>>27) * 0x94d049bb133111eb
	return n ^ n>>31
}

// seeded returns a generator whose numbers are unrelated to those of other seeds, even if the seeds are similar.
func seeded(seeds ...uint64) random {
	var r random
	for _, seed := range seeds {
		r = random(r.next() ^ seed)
	}
	return random(r.next())
}

// Random implements [command.Tx].
func (x *execution) Random() uint64 { return x.random.next() }
