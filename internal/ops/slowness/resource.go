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
	// slowSteps is by how many the slow intervals must outnumber the others. It outlasts a burst of compactions.
	slowSteps = 10
	// recoverySteps is how many good intervals in a row end a verdict. A node may be fast only while it leads nothing,
	// so each relapse doubles that, up to maxDoublings times: 16 minutes.
	recoverySteps = 30
	maxDoublings  = 5
	// forgetSteps is how long after a recovery a new verdict counts as a relapse.
	forgetSteps = 1800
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
	wire.Speed
	recent window
	// evidence counts the intervals that contradict the current verdict.
	evidence int
	// doublings apply to the next recovery. They are forgotten after probation more intervals without a verdict.
	doublings, probation int
}

// measure adds a latency sample of a disk or network, and updates Typical, the median that is gossiped. To limit
// gossip, Typical is zero up to the noise floor, and ignores small changes.
func (r *resource) measure(sample time.Duration) {
	r.recent.add(sample)
	switch typical := r.recent.median(); {
	case typical <= noiseFloor:
		r.Typical = 0
	case (typical - r.Typical).Abs() > r.Typical/changeDivisor:
		r.Typical = typical.Round(time.Millisecond)
	}
}

// judge updates, once per interval, the verdict on whether this node's disk or network is slow compared with the peers'
// latencies. Recovery has a lower threshold than detection, so that the verdict does not flap. excused is the latency
// that a shortage of CPU explains. judge sorts peers.
func (r *resource) judge(peers []time.Duration, excused time.Duration) {
	if len(peers) == 0 {
		return
	}
	slices.Sort(peers)
	// The upper median: more than half of the peers must be much faster.
	own, usual := r.recent.median(), peers[len(peers)/2]
	if r.Slow {
		r.awaitRecovery(!exceeds(own, recoveredFactor, usual))
	} else {
		r.awaitSlowness(len(peers) >= minPeers && exceeds(own-excused, slowFactor, usual))
	}
}

// awaitSlowness handles one interval of a disk or network that counts as healthy. It marks it as slow once slow
// intervals outnumber the others by slowSteps, so that a short burst has no effect. When the probation after the last
// recovery ends, the backoff for relapses is reset.
func (r *resource) awaitSlowness(slow bool) {
	if r.probation = max(r.probation-1, 0); r.probation == 0 {
		r.doublings = 0
	}
	if !slow {
		r.evidence = max(r.evidence-1, 0)
	} else if r.evidence++; r.evidence >= slowSteps {
		r.Slow, r.evidence = true, 0
	}
}

// awaitRecovery handles one interval of a disk or network that is marked as slow. It clears the mark after enough good
// intervals in a row. Each relapse doubles that number, because a node may be fast only while it leads nothing.
func (r *resource) awaitRecovery(good bool) {
	if !good {
		r.evidence = 0
	} else if r.evidence++; r.evidence >= recoverySteps<<r.doublings {
		r.Slow, r.evidence = false, 0
		r.doublings, r.probation = min(r.doublings+1, maxDoublings), forgetSteps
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
