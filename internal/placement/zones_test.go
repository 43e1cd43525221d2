package placement_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

func TestCriticalZones(t *testing.T) {
	for _, test := range []struct {
		zones    string // one for each node; "-" is none
		replicas int
		want     string
		enough   bool
	}{
		{"- - -", 3, "", false},
		{"a a a", 3, "", false},
		{"a a -", 3, "", false},
		{"a b c", 3, "", true},
		{"a a b c", 3, "", true},
		{"a a b -", 3, "", true},
		{"a a b", 3, "a", false},
		{"a a b b", 3, "a b", false},
		{"a a b", 1, "", false},
		{"a a b", 2, "", false},
		{"a a b c", 4, "a", false},
		{"a a b b", 4, "a b", false},
		{"a a b b c", 5, "", true},
		{"a a a b c", 5, "a", false},
	} {
		zones := strings.Fields(test.zones)
		nodes := nodesAt(len(zones))
		for i := range nodes {
			nodes[i].Zone = strings.Trim(zones[i], "-")
		}
		m, err := placement.Bootstrap(1, nodes, 12, placement.Settings{Replicas: test.replicas})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, zone := range placement.CriticalZones(m) {
			names = append(names, zone.Zone)
		}
		if got := strings.Join(names, " "); got != test.want || placement.HasEnoughZones(m) != test.enough {
			t.Errorf("zones %s, %d replicas: got %q and enough zones %v, want %q and %v",
				test.zones, test.replicas, got, placement.HasEnoughZones(m), test.want, test.enough)
		}
	}
}

// inZones returns a new cluster with three replicas, and a node for each letter of zones.
func inZones(t *testing.T, zones string, shards int) *placement.Map {
	t.Helper()
	nodes := nodesAt(len(zones))
	for i := range nodes {
		nodes[i].Zone, nodes[i].FeatureLevel = zones[i:i+1], katakv.MaxFeatureLevel
	}
	m, err := placement.Bootstrap(1, nodes, shards, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// Several replicas of a shard may move in one plan. The zones must be right after each of them, not only in the end.
func TestNoStepOfAPlanMakesAZoneCritical(t *testing.T) {
	for _, joining := range []string{"cba", "bca", "cab"} {
		m := inZones(t, "abc", 4)
		for i := range joining {
			m = apply(t, m, placement.Change{AddNode: &placement.AddNode{
				Token: joining[i : i+1], Zone: joining[i : i+1], FeatureLevel: katakv.MaxFeatureLevel,
			}})
		}
		for id := range katakv.NodeID(3) {
			drain := &placement.SetNodeState{ID: id + 1, State: placement.NodeDraining}
			m = apply(t, m, placement.Change{SetNodeState: drain})
		}
		for _, move := range placement.Plan(m) {
			move.Configured = m.Shard(move.Shard).Configured
			m = carryOut(t, m, move)
			if critical := placement.CriticalZones(m); len(critical) > 0 {
				t.Fatalf("nodes join in %s: after %q, zones are critical: %v", joining, &move, critical)
			}
		}
	}
}

func TestMoveToAnotherZoneIsCancelledWhenItsSourceReturns(t *testing.T) {
	for _, test := range []struct {
		zones   string
		away    placement.NodeState
		cancels int
	}{
		{"cabb", placement.NodeDead, 1},
		{"cabb", placement.NodeDraining, 1},
		{"cabc", placement.NodeDead, 0},
		{"aaaa", placement.NodeDead, 0},
	} {
		m := inZones(t, test.zones, 4)
		m = apply(t, m, placement.Change{SetNodeState: &placement.SetNodeState{ID: 1, State: test.away}})
		m = apply(t, m, placement.Change{BeginMove: &placement.Plan(m)[0]})
		if cancels := placement.PlanCancels(m); len(cancels) > 0 {
			t.Errorf("zones %s: got %v while the source is %v", test.zones, cancels, test.away)
		}
		m = apply(t, m, placement.Change{SetNodeState: &placement.SetNodeState{ID: 1, State: placement.NodeActive}})
		if cancels := placement.PlanCancels(m); len(cancels) != test.cancels {
			t.Errorf("zones %s, no longer %v: got %v, want %d", test.zones, test.away, cancels, test.cancels)
		}
	}
}
