package adminapi

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// RestartBlockers returns why a rolling restart must not stop the next node yet, or "" if it may. The reasons are
// shards that accept no writes, unreachable or missing nodes, replicas that lack the latest writes or their search
// indexes, and shards that have no voter to spare because of dead nodes.
func (v *ClusterView) RestartBlockers() string {
	var silent, lagging, reindexing, reasons []string
	dead := map[katakv.NodeID]bool{}
	for i := range v.Nodes {
		switch n := &v.Nodes[i]; {
		case n.State == placement.NodeDead.String():
			dead[n.ID] = true
		case n.Silent:
			silent = append(silent, n.Label())
		case n.Lagging > 0:
			lagging = append(lagging, n.Label())
		case n.Reindexing > 0:
			reindexing = append(reindexing, n.Label())
		}
	}
	if v.Problem != "" {
		reasons = append(reasons, v.Problem)
	}
	if len(silent) > 0 {
		reasons = append(reasons, "there is no answer from "+strings.Join(silent, ", "))
	}
	if len(v.MissingPeers) > 0 {
		reasons = append(reasons, "replication waits for "+strings.Join(v.MissingPeers, ", ")+" to join")
	}
	if len(lagging) > 0 {
		reasons = append(reasons, "replicas on "+strings.Join(lagging, ", ")+" lack the latest writes")
	}
	if len(reindexing) > 0 {
		reasons = append(reasons, "search indexes on "+strings.Join(reindexing, ", ")+" are not ready")
	}
	if slices.ContainsFunc(v.Shards, func(s ShardRow) bool { return noSpareVoter(s.Replicas, dead) }) {
		reasons = append(reasons, "stopping another node can lose a quorum until the replicas of dead nodes "+
			"are rebuilt, which needs a spare node")
	}
	return strings.Join(reasons, "; ")
}

// noSpareVoter reports whether a shard has voters on dead nodes, and would lack a quorum if one more voter stopped.
// Shards without dead voters do not count: one with a single replica never has a voter to spare, so waiting would not
// help.
func noSpareVoter(replicas []placement.Replica, dead map[katakv.NodeID]bool) bool {
	voters, live := 0, 0
	for _, r := range replicas {
		if r.Votes() {
			voters++
			if !dead[r.Node] {
				live++
			}
		}
	}
	return live < voters && live-1 <= voters/2
}
