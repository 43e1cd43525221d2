package affinity

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// Dispensable reports whether a node can stop safely: every shard with a replica on it would keep its quorum. Replicas
// on nodes that are unreachable or shutting down count as missing too.
func Dispensable(m *placement.Map, reports []Report, node katakv.NodeID) bool {
	for i := range m.Shards {
		s := &m.Shards[i]
		if _, ok := s.ReplicaOn(node); !ok {
			continue
		}
		// During a move, Raft's configuration may differ from the map, so any missing replica counts as a voter.
		missing := 0
		for _, replica := range s.Replicas {
			if r := find(reports, replica.Node); replica.Node == node || !r.Heard || r.Silent || r.Leaving {
				missing++
			}
		}
		if 2*missing >= len(s.Voters()) {
			return false
		}
	}
	return true
}
