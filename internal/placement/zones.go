package placement

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
)

// CriticalZone is a zone whose loss would cost shards their quorum.
type CriticalZone struct {
	Zone   string
	Shards []katakv.ShardID
}

// CriticalZones returns the zones, by name, whose loss would stop shards that tolerate the loss of any one node. It
// looks only at where the voters are, not at which nodes are up.
//
// It returns nothing for a cluster that is not meant to survive the loss of a zone: one whose nodes name fewer than two
// zones, or whose replication factor is below three. Nodes without a zone are not assumed to fail together.
func CriticalZones(m *Map) []CriticalZone {
	named := map[string]bool{}
	for i := range m.Nodes {
		if zone := m.Nodes[i].Zone; zone != "" {
			named[zone] = true
		}
	}
	if len(named) < 2 || m.withReplicasDue().Settings.Replicas < tolerantVoters {
		return nil
	}
	stopped := map[string][]katakv.ShardID{}
	for i := range m.Shards {
		for _, zone := range m.criticalZonesOf(&m.Shards[i]) {
			stopped[zone] = append(stopped[zone], m.Shards[i].ID)
		}
	}
	var zones []CriticalZone
	for _, zone := range slices.Sorted(maps.Keys(stopped)) {
		zones = append(zones, CriticalZone{Zone: zone, Shards: stopped[zone]})
	}
	return zones
}

// criticalZonesOf returns the named zones that hold more voters of a shard than it can lose, if it can lose any.
func (m *Map) criticalZonesOf(s *Shard) (zones []string) {
	voters := s.Voters()
	if len(voters) < tolerantVoters {
		return nil
	}
	held := map[string]int{}
	for _, r := range voters {
		n := m.Node(r.Node)
		if n == nil || n.Zone == "" {
			continue
		}
		held[n.Zone]++
		if held[n.Zone] == expendableVoters(len(voters))+1 {
			zones = append(zones, n.Zone)
		}
	}
	return zones
}

// expendableVoters returns how many of its voters a shard can lose and keep its quorum.
func expendableVoters(voters int) int { return (voters - 1) / 2 }

// HasEnoughZones reports whether [Plan] can spread the replicas over the active nodes so that no zone is critical.
func HasEnoughZones(m *Map) bool {
	replicas := m.withReplicasDue().Settings.Replicas
	sizes, places := map[string]int{}, 0
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if n.State == NodeActive && sizes[n.Zone] < expendableVoters(replicas) {
			sizes[n.Zone]++
			places++
		}
	}
	return places >= replicas
}
