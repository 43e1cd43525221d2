package slowness

import "github.com/katakv/katakv/internal/raft/liveness"

const (
	// flappingOutages is how many more outages than its peers a node must have had. One or two may be maintenance.
	flappingOutages = 3
	// calmSteps is after how many intervals without an outage the earlier ones are forgotten: five minutes.
	calmSteps = 300
)

// flapping counts the recent outages of a node's network. Each interrupts the shards that the node leads, so a node
// with several should stay a follower, although its network is fine in between.
type flapping struct {
	// recent includes an ongoing outage. The verdict is thus made before the node is back and can regain its leaders.
	recent uint32
	flaps  bool
	// usual is what the peers reported when they last answered.
	usual uint32
	// forgotten is the number of outages that no longer count, and calm that of the intervals since the last one.
	forgotten, calm int
	// ended is the count of outages at the last step.
	ended int
}

// step compares this node's outages with those of its peers. A failure of the whole network counts against no node.
func (f *flapping) step(outages liveness.Outages, peers []Peer) {
	if len(peers) > 0 {
		reported := make([]uint32, len(peers))
		for i, p := range peers {
			reported[i] = p.Latency.Reliability.Outages
		}
		f.usual = upperMedian(reported)
	}
	f.calm++
	if outages.Ongoing || outages.Count != f.ended {
		f.calm = 0
	}
	f.ended = outages.Count
	if f.calm >= calmSteps {
		f.forgotten, f.flaps = outages.Count, false
	}
	before := f.recent
	f.recent = uint32(outages.Count - f.forgotten)
	if outages.Ongoing {
		f.recent++
	}
	// Only a new outage leads to a verdict. The peers' numbers also fall, when they restart.
	if f.recent > before && f.recent >= f.usual+flappingOutages {
		f.flaps = true
	}
}
