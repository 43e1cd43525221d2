package controller_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
)

func TestPlanJoinAtTheAddressOfAMember(t *testing.T) {
	second := []katakv.NodeID{2}
	for name, test := range map[string]struct {
		voter, hold bool
		liveness    controller.Liveness
		replaces    bool
	}{
		"it is reachable":                 {},
		"it has no votes":                 {liveness: controller.Liveness{Suspects: second}, replaces: true},
		"only this node misses the voter": {voter: true, liveness: controller.Liveness{Suspects: second}},
		"a majority misses the voter":     {voter: true, liveness: controller.Liveness{Silent: second}, replaces: true},
		"hold is set":                     {hold: true, liveness: controller.Liveness{Silent: second}},
	} {
		w := newPairModel(t)
		if test.voter {
			w.join()
			w.runSafely(200)
		}
		w.m.Settings.Hold, w.m.Node(2).Addresses.Peer = test.hold, "second:7100"
		changes, err := controller.PlanJoin(w.m, test.liveness, &placement.AddNode{
			Token: "wiped", Addresses: w.m.Node(2).Addresses, FeatureLevel: katakv.MaxFeatureLevel,
		})
		w.down[2] = err == nil
		for _, change := range changes {
			w.change(change)
		}
		w.runSafely(200)
		if removed := w.m.Node(2) == nil; removed != test.replaces || (err == nil) != test.replaces {
			t.Errorf("%s: got the nodes %+v and the error %v", name, w.m.Nodes, err)
		}
	}
}
