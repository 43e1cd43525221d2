package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Bootstrap returns the first map of a cluster, at epoch 1, with the meta shard and that many data shards, whose slot
// ranges are equally long. The nodes get the ids 1, 2, ... in the order given, whatever ids they have; a weight of 0
// means 1. Every shard has [Map.WantedVoters] voters; settings.Replicas must not exceed the number of nodes. A
// MaxValueBytes of 0 means the default. [Plan] and [PlanLeaders] find nothing to change in the result; see [spread].
// The feature level is the highest that all nodes support.
func Bootstrap(cluster katakv.ClusterID, nodes []Node, shards int, settings Settings) (*Map, error) {
	settings.MaxValueBytes = cmp.Or(settings.MaxValueBytes, katakv.MaxValueBytes)
	if shards < 1 || shards > katakv.MaxShards {
		return nil, fmt.Errorf("bootstrap: %d shards, want 1 to %d", shards, katakv.MaxShards)
	}
	if settings.Replicas > len(nodes) {
		return nil, fmt.Errorf(
			"bootstrap: %d replicas need as many nodes, but there are %d: add nodes or ask for fewer replicas",
			settings.Replicas, len(nodes))
	}
	if err := settings.validate(); err != nil {
		return nil, fmt.Errorf("bootstrap: %w", err)
	}
	m := &Map{
		Version: MapVersion, Cluster: cluster, Epoch: 1, Settings: settings,
		NextNode:  katakv.NodeID(len(nodes) + 1),
		NextShard: katakv.ShardID(shards + 1),
	}
	if err := m.numberNodes(nodes); err != nil {
		return nil, fmt.Errorf("bootstrap: %w", err)
	}
	m.FeatureLevel = m.supportedLevel()
	m.buildShards(shards)
	if err := m.Validate(); err != nil {
		return nil, fmt.Errorf("bootstrap: %w", err)
	}
	return m, nil
}

// numberNodes copies the nodes into the map and numbers them. It refuses two nodes with the same peer address, which
// can only be a mistake of the operator.
func (m *Map) numberNodes(nodes []Node) error {
	seen := make(map[string]katakv.NodeID, len(nodes))
	for i, n := range nodes {
		n.ID = katakv.NodeID(i + 1)
		n.Weight = cmp.Or(n.Weight, 1)
		if other, ok := seen[n.Addresses.Peer]; ok && n.Addresses.Peer != "" {
			return fmt.Errorf("nodes %v and %v have the same peer address %s", other, n.ID, n.Addresses.Peer)
		}
		seen[n.Addresses.Peer] = n.ID
		m.Nodes = append(m.Nodes, n)
	}
	return m.validateNodes()
}

// buildShards adds the meta shard and that many data shards to the first map of a cluster. It divides the slots
// equally, and spreads replicas and leaders over the nodes. Nodes are identified by their index in m.Nodes; a leader of
// -1 is not chosen yet.
func (m *Map) buildShards(shards int) {
	members := m.spreadAll(shards)
	leaders := slices.Repeat([]int{-1}, len(members))
	balanceLeaders(m.Nodes, members[:1], leaders[:1]) // the meta shard alone, as in PlanLeaders
	balanceLeaders(m.Nodes, members[1:], leaders[1:])
	ranges := slot.Split(shards)
	m.NextReplica = 1
	for i, nodes := range members {
		s := Shard{ID: katakv.ShardID(i), Leader: m.Nodes[leaders[i]].ID}
		if i > 0 {
			s.Slots = &ranges[i-1]
		}
		for _, n := range nodes {
			s.Replicas = append(s.Replicas, Replica{ID: m.NextReplica, Node: m.Nodes[n].ID})
			m.NextReplica++
		}
		m.Shards = append(m.Shards, s)
	}
}

// spreadAll returns, for each shard of a new cluster, the indexes in m.Nodes of the nodes that get its replicas. The
// meta shard comes first. It is placed separately if it has more voters than the data shards.
func (m *Map) spreadAll(shards int) [][]int {
	replicas := m.Settings.Replicas
	if meta := m.WantedVoters(katakv.MetaShard); meta != replicas {
		return append(spread(m.Nodes, 1, meta), spread(m.Nodes, shards, replicas)...)
	}
	return spread(m.Nodes, shards+1, replicas)
}
