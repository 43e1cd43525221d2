package adminapi

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// RestartBlockers returns why no further node may be stopped yet: shards without a leader, nodes that do not answer,
// replicas that lack the latest writes or their search indexes, or are on dead nodes. It returns "" if there is no such
// reason.
func (v *ClusterView) RestartBlockers() string {
	var silent, lagging, reindexing, reasons []string
	dead := map[katakv.NodeID]bool{}
	for i := range v.Nodes {
		switch n := &v.Nodes[i]; {
		case n.State == placement.NodeDead.String():
			dead[n.ID] = true
		case n.Silent:
			silent = append(silent, n.ID.String())
		case n.Lagging > 0:
			lagging = append(lagging, n.ID.String())
		case n.Reindexing > 0:
			reindexing = append(reindexing, n.ID.String())
		}
	}
	if v.Problem != "" {
		reasons = append(reasons, v.Problem)
	}
	if len(silent) > 0 {
		reasons = append(reasons, "there is no answer from "+strings.Join(silent, ", "))
	}
	if len(lagging) > 0 {
		reasons = append(reasons, "replicas on "+strings.Join(lagging, ", ")+" lack the latest writes")
	}
	if len(reindexing) > 0 {
		reasons = append(reasons, "search indexes on "+strings.Join(reindexing, ", ")+" are not ready")
	}
	if slices.ContainsFunc(v.Shards, func(s ShardRow) bool { return lostItsMargin(s.Replicas, dead) }) {
		reasons = append(reasons, "stopping another node can lose a quorum until the replicas of dead nodes "+
			"are rebuilt, which needs a spare node")
	}
	return strings.Join(reasons, "; ")
}

// lostItsMargin reports whether a shard has voters on dead nodes, and needs all its others for a quorum.
func lostItsMargin(replicas []placement.Replica, dead map[katakv.NodeID]bool) bool {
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
