package backpressure

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
)

// OfShard returns the pressure that a shard's writes meet, given those of the live nodes. Writes need the leader and
// a majority of the voters, so a slow minority does not count.
func OfShard(s *placement.Shard, leader katakv.NodeID, live map[katakv.NodeID]engine.Pressure) engine.Pressure {
	voters := 0
	pressures := make([]engine.Pressure, 0, katakv.MaxReplicas)
	for _, r := range s.Replicas {
		if r.Learner {
			continue
		}
		voters++
		pressure, isLive := live[r.Node]
		if isLive {
			pressures = append(pressures, pressure)
		}
	}
	quorum := voters/2 + 1
	if len(pressures) < quorum {
		return 0 // the shard accepts no writes
	}
	slices.Sort(pressures)
	return max(live[leader], pressures[quorum-1])
}
