package reactor_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// TestReadiness asks for the cluster's health and for that of node 1, which has replicas of some shards.
func TestReadiness(t *testing.T) {
	m, err := placement.Bootstrap(1, currentNodes(5), 10, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	var own, other *placement.Shard // one with a replica on node 1 and one without
	for i := range m.Shards {
		if _, ok := m.Shards[i].ReplicaOn(1); ok {
			own = &m.Shards[i]
		} else {
			other = &m.Shards[i]
		}
	}
	var away []katakv.NodeID // the others that have a replica of own
	for _, r := range own.Replicas {
		if r.Node != 1 {
			away = append(away, r.Node)
		}
	}
	var all []katakv.ShardID
	for i := range m.Shards {
		all = append(all, m.Shards[i].ID)
	}
	for _, c := range []struct {
		name          string
		health        reactor.Health
		cluster, node string // the beginning of each problem
	}{
		{"all is well", reactor.Health{Map: m}, "", ""},
		{"no cluster", reactor.Health{}, "not part of a cluster", "not part of a cluster"},
		{"another's shard is down", reactor.Health{Map: m, Down: []katakv.ShardID{other.ID}, Leaderless: []katakv.ShardID{other.ID}}, "1 of 11 shards take no writes: " + other.ID.String(), ""},
		{"its own waits for a leader", reactor.Health{Map: m, Down: []katakv.ShardID{own.ID}, Leaderless: []katakv.ShardID{own.ID}, Suspects: away[:1]}, "1 of 11", "1 of this node's shards"},
		{"its own is lost", reactor.Health{Map: m, Down: []katakv.ShardID{own.ID}, Leaderless: []katakv.ShardID{own.ID}, Suspects: away}, "1 of 11", ""},
		{"nothing works", reactor.Health{Map: m, Down: all, Leaderless: all, Suspects: []katakv.NodeID{2, 3, 4, 5}}, "11 of 11", "no shard has a leader"},
		{"it lags", reactor.Health{Map: m, Lagging: []wire.Lagging{{Shard: own.ID, Node: 1}}}, "", "1 replica of this node lacks"},
		{"another node lags", reactor.Health{Map: m, Lagging: []wire.Lagging{{Shard: own.ID, Node: away[0]}}}, "", ""},
		{"its own leader's disk is full", reactor.Health{Map: m, Down: []katakv.ShardID{own.ID}}, "1 of 11", ""},
	} {
		check := func(what string, got error, want string) {
			if (got == nil) != (want == "") || got != nil && !strings.HasPrefix(got.Error(), want) {
				t.Errorf("%s: %s: got %v, want %q", c.name, what, got, want)
			}
		}
		check("the cluster", c.health.Problem(), c.cluster)
		check("node 1", c.health.NodeProblem(1), c.node)
	}
}

// A node that has lost its disk joins without replicas. Its readiness must not allow the next node to be stopped.
func TestReplacementIsNotReadyUntilRebuilt(t *testing.T) {
	m, err := placement.Bootstrap(1, currentNodes(3), 3, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	m.Nodes[2].State, m.Nodes[2].Addresses.Peer = placement.NodeDead, "same:1"
	for peer, ready := range map[string]bool{"same:1": false, "other:1": true} {
		m.Nodes = append(m.Nodes[:3], placement.Node{ID: 4, Addresses: placement.Addresses{Peer: peer}})
		if err := (&reactor.Health{Map: m}).NodeProblem(4); (err == nil) != ready {
			t.Errorf("a new node at %s: got %v, want ready: %v", peer, err, ready)
		}
	}
}
