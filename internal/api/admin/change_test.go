package admin_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
)

func TestPlanAndApply(t *testing.T) {
	backend := &fakeBackend{clusterMap: testMap(t)}
	address := serve(t, backend)
	fewer := placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 1}}

	plan, err := adminapi.Change(t.Context(), address, fewer, false)
	if err != nil {
		t.Fatal(err)
	}
	// Two shards give up two of three replicas each, and the meta shard none.
	if len(plan.Moves) != 4 || plan.Change.Epoch != 1 || len(plan.Risks) != 1 || plan.Summary == "" {
		t.Errorf("got %+v", plan)
	}
	if backend.clusterMap.Epoch != 1 {
		t.Fatal("a plan changed the cluster")
	}

	if _, err := adminapi.Change(t.Context(), address, plan.Change, true); err != nil {
		t.Fatal(err)
	}
	if got := backend.clusterMap.Settings.Replicas; got != 1 {
		t.Errorf("%d replicas", got)
	}
	if _, err := adminapi.Change(t.Context(), address, plan.Change, true); err == nil || !strings.Contains(err.Error(), "it was planned for epoch") {
		t.Errorf("an old plan: got %v", err)
	}
}

// TestNoChange sends what is none.
func TestNoChange(t *testing.T) {
	address := serve(t, &fakeBackend{clusterMap: testMap(t)})
	for _, test := range []struct{ kind, body, want string }{
		{"", `[]`, "400 invalid decode map change: found an array, expected an object (byte 1)"},
		{"", strings.Repeat(" ", 1<<17), "413 too-large the change exceeds the limit of 64 KiB"},
		{"multipart/form-data; boundary=x", "--x--", "400 invalid multipart bodies are not supported"},
	} {
		response, err := http.Post("http://"+address+"/v1/cluster/plan", test.kind, strings.NewReader(test.body))
		if err != nil {
			t.Fatal(err)
		}
		got, err := problemIn(response)
		if err != nil || !strings.HasPrefix(got, test.want) {
			t.Errorf("%.20q: got %s, %v, want %s", test.body, got, err, test.want)
		}
	}
}

// TestChangeMeetsAnother: a cluster that moves replicas changes all the time. Who has not seen a plan need not care.
func TestChangeMeetsAnother(t *testing.T) {
	fewer := placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 1}}
	hold := placement.Change{SetHold: &placement.SetHold{Hold: true}}
	backend := &fakeBackend{clusterMap: testMap(t), meanwhile: []placement.Change{hold}}
	if _, err := adminapi.Change(t.Context(), serve(t, backend), fewer, true); err != nil {
		t.Fatal(err)
	}
	if got := backend.clusterMap.Settings; got.Replicas != 1 || !got.Hold {
		t.Errorf("got %+v", got)
	}
}

// TestMoveByHand leaves out what the operator need not know.
func TestMoveByHand(t *testing.T) {
	m := testMap(t)
	m, err := m.Apply(placement.Change{AddNode: &placement.AddNode{
		FeatureLevel: katakv.MinFeatureLevel,
		Token:        "t", Addresses: placement.Addresses{Peer: "h:13", Cluster: "h:23", Plain: "h:33", HTTP: "h:43"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	backend := &fakeBackend{clusterMap: m}
	address := serve(t, backend)
	for range 2 { // the second time it begins from other replicas
		move := &placement.BeginMove{Shard: 1, Source: 1, Target: 4}
		if _, err := adminapi.Change(t.Context(), address, placement.Change{BeginMove: move}, true); err != nil {
			t.Fatal(err)
		}
		cancel := placement.Change{CancelMove: &placement.CancelMove{Shard: 1}}
		if _, err := adminapi.Change(t.Context(), address, cancel, true); err != nil {
			t.Fatal(err)
		}
		s := backend.clusterMap.Shard(1)
		if backend.clusterMap, err = backend.clusterMap.Apply(placement.Change{FinishMove: &placement.FinishMove{Shard: 1, Configured: s.Configured}}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRefusedChanges(t *testing.T) {
	address := serve(t, &fakeBackend{clusterMap: testMap(t)})
	for name, test := range map[string]struct {
		change placement.Change
		want   string
	}{
		"no step":             {placement.Change{}, "0 steps"},
		"the cluster's own":   {placement.Change{PromoteMove: &placement.PromoteMove{Shard: 1}}, "internal to the cluster"},
		"users":               {placement.Change{ChangeUsers: &placement.ChangeUsers{Users: []placement.UserChange{{Name: "a"}}}}, "use ACL SETUSER"},
		"too few would stay":  {placement.Change{SetNodeState: &placement.SetNodeState{ID: 1, State: placement.NodeDraining}}, "add a node"},
		"no such node":        {placement.Change{RemoveNode: &placement.RemoveNode{ID: 9}}, "not in the map"},
		"a move from nowhere": {placement.Change{BeginMove: &placement.BeginMove{Shard: 99, Source: 1}}, "no such shard"},
	} {
		for _, apply := range []bool{false, true} {
			if _, err := adminapi.Change(t.Context(), address, test.change, apply); err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s: got %v, want %q", name, err, test.want)
			}
		}
	}
	waiting := serve(t, &fakeBackend{})
	if _, err := adminapi.Change(t.Context(), waiting, placement.Change{SetHold: &placement.SetHold{Hold: true}}, true); err == nil ||
		!strings.Contains(err.Error(), "not part of a cluster") {
		t.Errorf("a node of no cluster: got %v", err)
	}
}

func TestClusterShowsMoves(t *testing.T) {
	m := testMap(t)
	move := &placement.BeginMove{Shard: 1, Source: 3}
	m, err := m.Apply(placement.Change{BeginMove: move})
	if err != nil {
		t.Fatal(err)
	}
	measured := placement.Usage{Bytes: 5, ReadsPerSecond: 1}
	survey := usage.Survey{Shards: map[katakv.ShardID]placement.Usage{2: measured}}
	_, body := request(t, "GET", serve(t, &fakeBackend{clusterMap: m, survey: survey}), "/v1/cluster")
	var view adminapi.ClusterView
	if err := json.Unmarshal([]byte(body), &view); err != nil {
		t.Fatal(err)
	}
	// What was given up by hand is wanted back.
	if view.Moving != 1 || view.Planned != 1 || view.Shards[1].Move != placement.MovePromoted || view.Nodes[katakv.NodeID(0)].State != "active" {
		t.Errorf("got %+v", view)
	}
	if got := view.Shards[2].Usage; got == nil || *got != measured || view.Shards[1].Usage != nil {
		t.Errorf("usage: got %+v, and %+v of a shard that was not measured", got, view.Shards[1].Usage)
	}
}

func TestPlanTellsCost(t *testing.T) {
	m := testMap(t)
	join := placement.Change{AddNode: &placement.AddNode{
		FeatureLevel: katakv.MinFeatureLevel,
		Token:        "t", Addresses: placement.Addresses{Peer: "h:13", Cluster: "h:23", Plain: "h:33", HTTP: "h:43"},
	}}
	backend := &fakeBackend{clusterMap: m}
	address := serve(t, backend)
	plan := func() *adminapi.Plan {
		t.Helper()
		p, err := adminapi.Change(t.Context(), address, join, false)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	if p := plan(); p.Cost != nil || p.Moves[0].Bytes != nil || p.Least != len(p.Moves) || p.Spare != 1 {
		t.Errorf("nothing was measured: got %+v", p)
	}

	const size = 1 << 30
	sizes := map[katakv.ShardID]placement.Usage{0: {Bytes: size}, 1: {Bytes: size}, 2: {Bytes: size}}
	backend.survey = usage.Survey{Shards: sizes, CopyLimit: size / 8}
	p := plan() // two of the three shards move, and have different leaders
	if p.Cost == nil || *p.Cost != (adminapi.Cost{Bytes: 2 * size, Seconds: 8}) {
		t.Errorf("at the limit: got %+v", p.Cost)
	}
	rates := map[katakv.NodeID]float64{1: size / 16, 2: size / 16, 3: size / 16}
	backend.survey = usage.Survey{Shards: sizes, CopyLimit: size / 8, CopyRates: rates, Suspects: []katakv.NodeID{2}}
	p = plan()
	if p.Cost == nil || *p.Cost != (adminapi.Cost{Bytes: 2 * size, Seconds: 16, Measured: true}) {
		t.Errorf("as measured: got %+v", p.Cost)
	}
	if risks := strings.Join(p.Risks, "\n"); p.Spare != 0 || !strings.Contains(risks, "no answer from n2") {
		t.Errorf("with a silent node: got %+v", p)
	}
}
