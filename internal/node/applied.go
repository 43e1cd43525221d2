package node

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// RecordApplied makes later starts of a single node refuse a data directory that lacks any write applied so far. Calls
// must not overlap.
func (n *Node) RecordApplied() error {
	m := n.Topology().Map
	if m == nil || len(m.Nodes) > 1 {
		return nil
	}
	indexes := map[katakv.ShardID]katakv.Index{}
	for _, status := range n.Replicas() {
		indexes[status.Shard] = status.Applied // the only voter applies an entry after it has logged it
	}
	if err := n.Sync(); err != nil {
		return err
	}
	return n.dir.RecordApplied(m.Cluster, indexes)
}

// lastIndexes returns how far the engine and the log together reach, for each shard in the engine.
func lastIndexes(metas []inventory.ShardMeta, logged []raftlog.RecoveredReplica) map[katakv.ShardID]katakv.Index {
	last := map[katakv.ShardID]katakv.Index{}
	for i := range metas {
		last[metas[i].Shard] = metas[i].Applied
	}
	for _, r := range logged {
		if applied, found := last[r.Shard]; found && len(r.Entries) > 0 {
			last[r.Shard] = max(applied, katakv.Index(r.Entries[len(r.Entries)-1].GetIndex()))
		}
	}
	return last
}
