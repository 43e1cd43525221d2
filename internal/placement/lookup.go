package placement

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
)

// Others returns the ids of all nodes except self.
func (m *Map) Others(self katakv.NodeID) []katakv.NodeID {
	var others []katakv.NodeID
	for i := range m.Nodes {
		if id := m.Nodes[i].ID; id != self {
			others = append(others, id)
		}
	}
	return others
}

// Removed reports whether a node was in the cluster and no longer is. Ids start at 1, and are never reused.
func (m *Map) Removed(id katakv.NodeID) bool { return id != 0 && id < m.NextNode && m.Node(id) == nil }

// Node returns the node with the id, or nil. The caller must not change it.
func (m *Map) Node(id katakv.NodeID) *Node {
	i, ok := slices.BinarySearchFunc(m.Nodes, id, func(n Node, id katakv.NodeID) int { return cmp.Compare(n.ID, id) })
	if !ok {
		return nil
	}
	return &m.Nodes[i]
}

// NodeByToken returns the node that joined with the token, or nil. The caller must not change it.
func (m *Map) NodeByToken(token string) *Node {
	for i := range m.Nodes {
		if token != "" && m.Nodes[i].Token == token {
			return &m.Nodes[i]
		}
	}
	return nil
}

// ActiveNodes counts the nodes that may have replicas.
func (m *Map) ActiveNodes() int {
	active := 0
	for i := range m.Nodes {
		if m.Nodes[i].State == NodeActive {
			active++
		}
	}
	return active
}

// WantedVoters returns how many voters the shard should have: as many as the settings say. The meta shard gets at least
// [metaReplicas] as soon as there are that many active nodes.
func (m *Map) WantedVoters(shard katakv.ShardID) int {
	if shard == katakv.MetaShard && m.Settings.Replicas < metaReplicas && m.ActiveNodes() >= metaReplicas {
		return metaReplicas
	}
	return m.Settings.Replicas
}

// HasReplicas reports whether the node has any replica, including those that a move adds or removes.
func (m *Map) HasReplicas(node katakv.NodeID) bool {
	for i := range m.Shards {
		if _, ok := m.Shards[i].ReplicaOn(node); ok {
			return true
		}
	}
	return false
}

// Shard returns the shard with the id, or nil. The caller must not change it.
func (m *Map) Shard(id katakv.ShardID) *Shard {
	i, ok := m.Position(id)
	if !ok {
		return nil
	}
	return &m.Shards[i]
}

// Position returns where in Shards the shard with the id is.
func (m *Map) Position(id katakv.ShardID) (i int, ok bool) {
	return slices.BinarySearchFunc(m.Shards, id,
		func(s Shard, id katakv.ShardID) int { return cmp.Compare(s.ID, id) })
}

// DataShards returns the ids of the shards that hold keys: all but the meta shard.
func (m *Map) DataShards() []katakv.ShardID {
	ids := make([]katakv.ShardID, 0, len(m.Shards)-1)
	for i := range m.Shards[1:] {
		ids = append(ids, m.Shards[i+1].ID)
	}
	return ids
}
