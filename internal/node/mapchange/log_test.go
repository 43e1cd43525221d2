package mapchange

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
)

// TestChangesAreLogged checks that each change of the cluster is one line, which names who it is about, and that moves are none.
func TestChangesAreLogged(t *testing.T) {
	nodes := make([]placement.Node, 4)
	for i := range nodes {
		nodes[i].Weight = 1
		nodes[i].FeatureLevel = 1
	}
	m, err := placement.Bootstrap(9, nodes, 4, placement.Settings{Replicas: 3, MaxValueBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	m.FeatureLevel = 0
	free := m.Nodes[0].ID // that s1 is not on
	for i := range m.Nodes {
		if _, taken := m.Shard(1).ReplicaOn(m.Nodes[i].ID); !taken {
			free = m.Nodes[i].ID
		}
	}
	for _, tt := range []struct {
		change placement.Change
		want   string // words of the only line, or empty: there is none
	}{
		{placement.Change{AddNode: &placement.AddNode{Token: "t", Addresses: placement.Addresses{Peer: "kata-5:7100"}}}, `joined the cluster" node=n5 address=kata-5:7100`},
		{placement.Change{SetNodeState: &placement.SetNodeState{ID: 5, State: placement.NodeDraining}}, `level=INFO msg="a node is being drained: its replicas move to others" node=n5`},
		{placement.Change{SetNodeState: &placement.SetNodeState{ID: 5}}, `replicas are rebalanced onto it" node=n5`},
		{placement.Change{SetNodeState: &placement.SetNodeState{ID: 5, State: placement.NodeDead}}, `level=WARN msg="a node is declared dead`},
		{placement.Change{RemoveNode: &placement.RemoveNode{ID: 5}}, `removed from the cluster" node=n5`},
		{placement.Change{SplitShard: &placement.SplitShard{Shard: 2, At: m.Shard(2).Slots.Last}}, `a shard was split" shard=s2 new=s5 slots=`},
		{placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: m.Shard(1).Leader, Target: free}}, ""},
		{placement.Change{SetHold: &placement.SetHold{Hold: true}}, ""},
		{placement.Change{RaiseFeatureLevel: &placement.RaiseFeatureLevel{Level: 1}}, `the feature level was raised: nodes can no longer be downgraded" now=1`},
	} {
		next, err := m.Apply(tt.change)
		if err != nil {
			t.Fatal(err)
		}
		var logged strings.Builder
		Log(slog.New(slog.NewTextHandler(&logged, nil)), m, next)
		lines := strings.Count(logged.String(), "\n")
		if want := min(len(tt.want), 1); lines != want || !strings.Contains(logged.String(), tt.want) {
			t.Errorf("%v: got %q, want one line with %q", tt.change, &logged, tt.want)
		}
		if (lines == 1) != loggedByAll(&tt.change) && tt.change.RaiseFeatureLevel == nil { // nobody asks for that
			t.Errorf("%v: the node that is asked logs it as well, or nobody does", tt.change)
		}
		m = next
	}
}
