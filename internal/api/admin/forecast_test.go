package admin_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
)

// zonedMap returns a cluster with twelve shards, and a node in each of the zones.
func zonedMap(t *testing.T, zones string, settings placement.Settings) *placement.Map {
	t.Helper()
	var nodes []placement.Node
	for i, zone := range strings.Fields(zones) {
		address := fmt.Sprintf("h%d:1", i)
		nodes = append(nodes, placement.Node{
			Zone: zone, FeatureLevel: katakv.MaxFeatureLevel,
			Addresses: placement.Addresses{Peer: address, Cluster: address, Plain: address, HTTP: address},
		})
	}
	m, err := placement.Bootstrap(0xaa, nodes, 12, settings)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func joinIn(zone string) placement.Change {
	addresses := placement.Addresses{Peer: "new:1", Cluster: "new:2", Plain: "new:3", HTTP: "new:4"}
	return placement.Change{AddNode: &placement.AddNode{Token: "t", Zone: zone, Addresses: addresses}}
}

func planOf(t *testing.T, backend *fakeBackend, change placement.Change) *adminapi.Plan {
	t.Helper()
	plan, err := adminapi.Change(t.Context(), serve(t, backend), change, false)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestPlansWarnOfCriticalZones(t *testing.T) {
	const zoneA = "afterwards, the loss of zone a would stop 13 of 13 shards: add a node in another zone"
	drain := placement.Change{SetNodeState: &placement.SetNodeState{ID: 4, State: placement.NodeDraining}}
	five := placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 5}}
	for _, test := range []struct {
		zones  string
		change placement.Change
		want   string
	}{
		{"a a b c", drain, zoneA},
		{"a b c a", drain, ""},
		{"a a a a", drain, ""},
		{"a a b", joinIn("c"), ""},
		{"a a a", joinIn("b"), zoneA},
		{"a a b b c", five, ""},
		{"a a a b c", five, zoneA},
	} {
		backend := &fakeBackend{clusterMap: zonedMap(t, test.zones, placement.Settings{Replicas: 3})}
		risks := slices.DeleteFunc(planOf(t, backend, test.change).Risks,
			func(risk string) bool { return !strings.Contains(risk, "zone") })
		if got := strings.Join(risks, "; "); got != test.want {
			t.Errorf("zones %s, %v: got %q, want %q", test.zones, test.change, got, test.want)
		}
	}
}

func TestPlansShowSplits(t *testing.T) {
	const size = 1 << 20
	m := zonedMap(t, "a a a a", placement.Settings{Replicas: 3, AutoSplit: true})
	survey := usage.Survey{Shards: map[katakv.ShardID]placement.Usage{katakv.MetaShard: {}}, CopyLimit: size}
	for _, id := range m.DataShards() {
		survey.Shards[id] = placement.Usage{Bytes: size, HalfBytes: m.Shard(id).Slots.First + 1}
	}
	backend := &fakeBackend{clusterMap: m, survey: survey}

	plan := planOf(t, backend, joinIn("a"))
	if len(plan.Splits) != 12 || plan.Shards != 24 || len(plan.Moves) != 25*3/5 || plan.Cost == nil {
		t.Fatalf("a fifth node: got %+v", plan)
	}
	for _, move := range plan.Moves {
		if half := int64(size / 2); move.Shard != katakv.MetaShard && max(*move.Bytes-half, half-*move.Bytes) > size/100 {
			t.Errorf("%v has %d bytes, want about %d", move.Shard, *move.Bytes, half)
		}
	}

	smaller := placement.Change{SetSplitBytes: &placement.SetSplitBytes{SplitBytes: 64 << 20}}
	survey.Shards[3] = placement.Usage{Bytes: 100 << 20, HalfBytes: m.Shard(3).Slots.First + 1}
	if plan := planOf(t, backend, smaller); len(plan.Splits) != 1 || plan.Splits[0].Shard != 3 {
		t.Errorf("a lower split-bytes: got the splits %v, want one of s3", plan.Splits)
	}

	backend = &fakeBackend{clusterMap: zonedMap(t, "a a a a", placement.Settings{Replicas: 3})}
	if plan := planOf(t, backend, joinIn("a")); len(plan.Splits) != 0 || plan.Shards != 12 {
		t.Errorf("without auto-split: got %+v", plan)
	}
}

// The moves that empty zone c would happen as soon as there is space, without another plan.
func TestPlansWarnOfCriticalZonesWhileMovesWait(t *testing.T) {
	const size = 1 << 30
	m := zonedMap(t, "a a b c", placement.Settings{Replicas: 3})
	ms := placement.Measurements{Sizes: map[katakv.ShardID]int64{}, Nodes: map[katakv.NodeID]placement.NodeSpace{}}
	for _, s := range m.Shards {
		ms.Sizes[s.ID] = size
		for _, r := range s.Replicas {
			space := ms.Nodes[r.Node]
			space.DataBytes += size
			space.FreeBytes, space.ReserveBytes, space.Stored = size, size, append(space.Stored, s.ID)
			ms.Nodes[r.Node] = space
		}
	}
	drain := placement.Change{SetNodeState: &placement.SetNodeState{ID: 4, State: placement.NodeDraining}}
	plan := planOf(t, &fakeBackend{clusterMap: m, survey: usage.Survey{Placement: ms}}, drain)
	const want = "loss of zone a would stop 13 of 13 shards"
	if risks := strings.Join(plan.Risks, "; "); len(plan.Waiting) == 0 || !strings.Contains(risks, want) {
		t.Errorf("got %d waiting moves and the risks %q, want %q", len(plan.Waiting), risks, want)
	}
}
