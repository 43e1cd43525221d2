package usage

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Survey combines the measurements of all nodes, as far as one of them has received them.
type Survey struct {
	// Shards are the size and load of shards. A shard is missing until the node of its leader has measured it.
	Shards map[katakv.ShardID]placement.Usage
	// Copies is the progress of replicas that are being copied, by shard.
	Copies map[katakv.ShardID]wire.Copy
	// CopyRates are how many bytes a second nodes have sent lately while copying replicas. Nodes that sent none are
	// missing.
	CopyRates map[katakv.NodeID]float64
	// CopyLimit is how many bytes a second a node may send for that.
	CopyLimit float64
	// Suspects are the nodes that this node suspects to be down.
	Suspects []katakv.NodeID
	// NearlyFull are the nodes whose disk was nearly full when they last reported.
	NearlyFull []katakv.NodeID
	// Nodes has the nodes that have reported, and Placement what the planning of moves knows.
	Nodes     map[katakv.NodeID]placement.NodeUsage
	Placement placement.Measurements
	// Unarchived are the nodes that lead shards of which the archive lacks changes.
	Unarchived []Unarchived
	// Verified is when the archive was last verified, as far as this node knows; zero: it knows of no time.
	Verified time.Time
	// FollowedUntil is the time up to which a standby has all writes of its primary; zero if the cluster is no standby,
	// or during the base copy. FollowProblem is why replication is interrupted, or empty.
	FollowedUntil time.Time
	FollowProblem string
	// FollowLeftOut says what a standby does not replicate, and why.
	FollowLeftOut string
}

// Unarchived says that the archive lacks changes of shards that a node leads.
type Unarchived struct {
	Node    katakv.NodeID
	Since   time.Time
	Problem string // why
}

// Combine computes the size and load of each shard from the nodes' gossiped reports. Operations are summed over all
// replicas. Size, split points and copy progress come from the leader alone, and a shard whose leader has not reported
// it is left out.
//
// leaders are the nodes that lead the shards of m, in the same order. reportOf returns the last report of a node, or
// nil if the node is unreachable. The caller fills in the fields after CopyRates.
func Combine(m *placement.Map, leaders []katakv.NodeID, reportOf func(katakv.NodeID) *wire.Measured) Survey {
	s := Survey{
		Shards: make(map[katakv.ShardID]placement.Usage, len(m.Shards)), Copies: map[katakv.ShardID]wire.Copy{},
		CopyRates: map[katakv.NodeID]float64{},
	}
	leader := make(map[katakv.ShardID]katakv.NodeID, len(m.Shards))
	for i := range m.Shards {
		leader[m.Shards[i].ID] = leaders[i]
	}
	measured := make(map[katakv.ShardID]bool, len(m.Shards))
	for i := range m.Nodes {
		node := m.Nodes[i].ID
		report := reportOf(node)
		if report == nil {
			continue
		}
		for _, row := range report.Usages {
			u := s.Shards[row.Shard]
			u.ReadsPerSecond += float64(row.Reads) / Window.Seconds()
			u.WritesPerSecond += float64(row.Writes) / Window.Seconds()
			if leader[row.Shard] == node {
				u.Bytes, measured[row.Shard] = int64(row.Bytes), true
				u.HalfBytes, u.HalfLoad = row.HalfBytes, row.HalfLoad
			}
			s.Shards[row.Shard] = u
		}
		for _, c := range report.Copies {
			if leader[c.Shard] == node {
				s.Copies[c.Shard] = c
			}
		}
		if report.CopyRate > 0 {
			s.CopyRates[node] = float64(report.CopyRate)
		}
	}
	for shard := range s.Shards {
		if !measured[shard] {
			delete(s.Shards, shard)
		}
	}
	return s
}
