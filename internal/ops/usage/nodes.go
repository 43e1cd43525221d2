package usage

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// AddNodes fills [Survey.Nodes] and [Survey.Placement]. Suspects and NearlyFull must be set. lastReport returns the
// last report of a node, or nil. That of a suspect still tells the size of its disk.
func (s *Survey) AddNodes(m *placement.Map, lastReport func(katakv.NodeID) *wire.Measured) {
	s.Nodes = make(map[katakv.NodeID]placement.NodeUsage, len(m.Nodes))
	s.Placement = placement.Measurements{Full: s.NearlyFull}
	stored, hasDisks := make(map[katakv.NodeID]map[katakv.ShardID]int64, len(m.Nodes)), false
	for i := range m.Nodes {
		id := m.Nodes[i].ID
		report := lastReport(id)
		if report == nil {
			continue
		}
		n := placement.NodeUsage{Disk: placement.Disk(report.Disk)}
		stored[id] = make(map[katakv.ShardID]int64, len(report.Usages))
		for _, row := range report.Usages {
			stored[id][row.Shard] = int64(row.Bytes)
			n.ReplicaBytes += int64(row.Bytes)
			n.ReadsPerSecond += float64(row.Reads) / Window.Seconds()
			n.WritesPerSecond += float64(row.Writes) / Window.Seconds()
		}
		if slices.Contains(s.Suspects, id) { // its load has ended, and its replicas may have been rebuilt elsewhere
			n = placement.NodeUsage{Disk: n.Disk}
		}
		s.Nodes[id] = n
		hasDisks = hasDisks || report.Disk != wire.Disk{}
	}
	if hasDisks && m.FeatureLevel >= feature.MeasuredPlacement {
		s.Placement = s.measurements(m, stored)
	}
}

// measurements returns what placement needs. stored has the bytes of each replica, by node and shard.
func (s *Survey) measurements(
	m *placement.Map, stored map[katakv.NodeID]map[katakv.ShardID]int64,
) placement.Measurements {
	ms := placement.Measurements{
		Sizes:       make(map[katakv.ShardID]int64, len(m.Shards)),
		Nodes:       make(map[katakv.NodeID]placement.NodeSpace, len(s.Nodes)),
		Unconfirmed: make(map[katakv.ShardID]int64),
	}
	for i := range m.Nodes {
		id := m.Nodes[i].ID
		n, reported := s.Nodes[id]
		if reported {
			ms.Nodes[id] = placement.NodeSpace{Disk: n.Disk}
		}
		if n.Disk.IsShort() || slices.Contains(s.NearlyFull, id) {
			ms.Full = append(ms.Full, id)
		}
	}
	for i := range m.Shards {
		shard := &m.Shards[i]
		size, known := s.sizeOf(shard, stored)
		if !known {
			for _, r := range shard.Replicas {
				ms.Unconfirmed[shard.ID] = max(ms.Unconfirmed[shard.ID], stored[r.Node][shard.ID])
			}
			continue
		}
		ms.Sizes[shard.ID] = size
		for _, r := range shard.Replicas {
			// Replicas differ by their garbage. One with less than half was measured before its data arrived.
			bytes, reported := stored[r.Node][shard.ID]
			if reported && bytes >= size/2 {
				space := ms.Nodes[r.Node]
				space.Stored = append(space.Stored, shard.ID)
				ms.Nodes[r.Node] = space
			}
		}
	}
	return ms
}

// sizeOf returns the median size of a shard's reachable voters, once most of them have reported. After a split, those
// have also measured the parent again.
func (s *Survey) sizeOf(
	shard *placement.Shard, stored map[katakv.NodeID]map[katakv.ShardID]int64,
) (size int64, known bool) {
	var sizes []int64
	reachable := 0
	for _, r := range shard.Replicas {
		rows := stored[r.Node]
		if !r.Votes() || rows == nil || slices.Contains(s.Suspects, r.Node) {
			continue
		}
		reachable++
		bytes, reported := rows[shard.ID]
		if reported {
			sizes = append(sizes, bytes)
		}
	}
	if 2*len(sizes) <= reachable {
		return 0, false
	}
	slices.Sort(sizes)
	return sizes[len(sizes)/2], true
}
