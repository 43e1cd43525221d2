package liveness

import (
	"time"

	"github.com/katakv/katakv"
)

// RoundTrip is the mean time that a partner took to answer a probe; zero if it answered none.
type RoundTrip struct {
	Node katakv.NodeID
	Mean time.Duration
}

// roundTrips sums up the answered probes of one peer.
type roundTrips struct {
	total time.Duration
	count int
}

func (r *roundTrips) add(took time.Duration) { r.total, r.count = r.total+took, r.count+1 }

// TakeRoundTrips returns the mean round-trip time of probes since the previous call, for the detection of slow nodes,
// and resets the sums. It covers each partner (a peer that is probed regularly) that is not suspected.
func (w *Watch) TakeRoundTrips() (trips []RoundTrip) {
	for _, p := range w.peers {
		if p.partner && !p.suspect {
			trips = append(trips, RoundTrip{Node: p.node, Mean: p.trips.total / time.Duration(max(p.trips.count, 1))})
		}
		p.trips = roundTrips{}
	}
	return trips
}
