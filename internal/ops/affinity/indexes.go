package affinity

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// HasLastIndex reports whether a node has the only replica of a shard that can answer searches. Without that replica,
// searches would fail until another one has built its indexes. Nodes that are stopping do not count, except this one.
func HasLastIndex(s *placement.Shard, reports []Report, node katakv.NodeID) bool {
	if s.Slots == nil { // the meta shard has no indexes
		return false
	}
	own := find(reports, node)
	if r, ok := s.ReplicaOn(node); !ok || r.Quarantined || !own.Heard || own.IndexStamp == 0 ||
		slices.Contains(own.Reindexing, s.ID) {
		return false
	}
	return !slices.ContainsFunc(s.Replicas, func(replica placement.Replica) bool {
		// A node that has other definitions cannot know yet which indexes it lacks.
		r := find(reports, replica.Node)
		return r.Node != node && r.Heard && !r.Silent && !r.Leaving && r.IndexStamp == own.IndexStamp &&
			!slices.Contains(r.Reindexing, s.ID)
	})
}

func hasAnyLastIndex(m *placement.Map, reports []Report, node katakv.NodeID) bool {
	return slices.ContainsFunc(m.Shards, func(s placement.Shard) bool { return HasLastIndex(&s, reports, node) })
}
