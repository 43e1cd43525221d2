package monitoring

import "github.com/katakv/katakv/internal/placement"

// SyncedFollowers returns how many replicas besides its leader have every acknowledged write. While a cluster grows,
// its shards have fewer voters than its replication factor.
func SyncedFollowers(m *placement.Map) int {
	voters := m.Settings.Replicas
	for _, id := range m.DataShards() {
		voters = min(voters, len(m.Shard(id).Voters()))
	}
	return voters / 2
}
