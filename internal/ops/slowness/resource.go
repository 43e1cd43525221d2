package slowness

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// noiseFloor is the latency below which all nodes count as equally fast, so a healthy cluster gossips nothing.
	noiseFloor = 10 * time.Millisecond
	// A latency is gossiped again once it has changed by more than 1/changeDivisor.
	changeDivisor = 4

	// A node becomes slow above slowFactor times the latency of its peers, and recovers at up to recoveredFactor times.
	slowFactor, recoveredFactor = 5, 3
	// minPeers is how many peers a verdict needs. With only one, every quorum includes the slow node anyway.
	minPeers = 2

	// windowSteps is the number of samples whose median is the typical latency: two outliers have no effect.
	windowSteps = 5
)

// window holds the latest samples, initially zeros.
type window struct {
	samples [windowSteps]time.Duration
	next    int
}

func (w *window) add(d time.Duration) { w.samples[w.next], w.next = d, (w.next+1)%windowSteps }

func (w *window) latest() time.Duration { return w.samples[(w.next+windowSteps-1)%windowSteps] }

func (w *window) median() time.Duration {
	sorted := w.samples
	slices.Sort(sorted[:])
	return sorted[windowSteps/2]
}

// resource is the latency of a disk or network, and the verdict on it. Time is counted in intervals, so a pause of the
// process is one sample, however long it lasts.
type resource struct {
	verdict
	typical time.Duration
	recent  window
}

func (r *resource) speed() wire.Speed { return wire.Speed{Typical: r.typical, Slow: r.slow} }

// measure adds a latency sample of a disk or network, and updates typical, the median that is gossiped. To limit
// gossip, typical is zero up to the noise floor, and ignores small changes.
func (r *resource) measure(sample time.Duration) {
	r.recent.add(sample)
	switch typical := r.recent.median(); {
	case typical <= noiseFloor:
		r.typical = 0
	case (typical - r.typical).Abs() > r.typical/changeDivisor:
		r.typical = typical.Round(time.Millisecond)
	}
}

// judge updates, once per interval, the verdict on whether this node's disk or network is slow compared with the peers'
// latencies. Recovery has a lower threshold than detection, so that the verdict does not flap. excused is the latency
// that a shortage of CPU explains. judge sorts peers.
func (r *resource) judge(peers []time.Duration, excused time.Duration) {
	if len(peers) == 0 {
		return
	}
	own, usual := r.recent.median(), upperMedian(peers)
	if r.slow {
		r.awaitRecovery(!exceeds(own, recoveredFactor, usual))
	} else {
		r.awaitSlowness(len(peers) >= minPeers && exceeds(own-excused, slowFactor, usual))
	}
}

// differsFrom reports whether this latency or a peer's is high enough to matter for a verdict on either node. One
// slow sample is enough, because the next write may be far off.
func (r *resource) differsFrom(peer time.Duration) bool {
	own := r.recent.median()
	return exceeds(max(own, r.recent.latest()), recoveredFactor, peer) || exceeds(peer, recoveredFactor, own)
}

func exceeds(latency time.Duration, factor int, other time.Duration) bool {
	return latency > time.Duration(factor)*max(other, noiseFloor)
}
