package reactor

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// AppliedIndexes returns [raftlog.Options.Applied] for the replicas in a state engine. A replica restores only the
// entries after that index, and needs only the terms of the others.
func AppliedIndexes(metas []inventory.ShardMeta) map[raftlog.ReplicaKey]katakv.Index {
	applied := make(map[raftlog.ReplicaKey]katakv.Index, len(metas))
	for i := range metas {
		applied[raftlog.ReplicaKey{Shard: metas[i].Shard, Replica: metas[i].Replica}] = metas[i].Applied
	}
	return applied
}
