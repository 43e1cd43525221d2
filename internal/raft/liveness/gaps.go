package liveness

import (
	"time"

	"github.com/katakv/katakv"
)

// GapLimits are the upper bounds of the histogram buckets of Gaps. On an idle machine all gaps are in the first bucket.
// A gap longer than FirmGrant loses the lease.
var GapLimits = [...]time.Duration{
	50 * time.Millisecond, 60 * time.Millisecond, 80 * time.Millisecond, 120 * time.Millisecond, FirmGrant,
	160 * time.Millisecond, 200 * time.Millisecond, 240 * time.Millisecond, 300 * time.Millisecond,
	400 * time.Millisecond, 600 * time.Millisecond, DefaultTimeout,
}

// Gaps is a histogram, for one peer, of the times from the sending of an answered probe to the arrival of the next
// answer: how old the last sign of life was at most. The time of a peer's restart is not counted.
type Gaps struct {
	Node katakv.NodeID
	// Counts has the number of gaps in each bucket of GapLimits; the last element counts those above all limits.
	Counts [len(GapLimits) + 1]uint64
	// Sum is the total of all gaps, and Longest the longest one.
	Sum, Longest time.Duration
}

// add adds the time between two signs of life of the peer to the histogram.
func (g *Gaps) add(gap time.Duration) {
	class := 0
	for class < len(GapLimits) && gap > GapLimits[class] {
		class++
	}
	g.Counts[class]++
	g.Sum += gap
	g.Longest = max(g.Longest, gap)
}

// Gaps returns, for metrics, the histogram of the times between signs of life of each peer that has answered since the
// watch began, ordered by node.
func (w *Watch) Gaps() []Gaps {
	var all []Gaps
	for _, p := range w.peers {
		if p.gaps.Sum > 0 {
			all = append(all, p.gaps)
		}
	}
	return all
}
