package controller_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// TestFeatureLevelRises replaces the programs of a cluster's nodes one by one.
func TestFeatureLevelRises(t *testing.T) {
	w := newModel(t, 4, 7, 3)
	limit := func(level katakv.FeatureLevel) {
		w.change(placement.Change{SetMaxFeatureLevel: &placement.SetMaxFeatureLevel{Level: level}})
	}
	report := func(id katakv.NodeID, level katakv.FeatureLevel) {
		w.change(placement.Change{UpdateNode: &placement.UpdateNode{ID: id, Addresses: addressesOf(int(id)), FeatureLevel: level}})
	}
	want := func(level katakv.FeatureLevel, why string) {
		t.Helper()
		w.settle()
		if w.m.FeatureLevel != level {
			t.Fatalf("%s: the level is %d, want %d", why, w.m.FeatureLevel, level)
		}
	}
	for id := katakv.NodeID(1); id <= 3; id++ {
		report(id, katakv.MaxFeatureLevel)
		want(katakv.MinFeatureLevel, "n4 supports no more")
	}
	w.change(placement.Change{SetNodeState: &placement.SetNodeState{ID: 4, State: placement.NodeDead}})
	w.down[4] = true
	want(katakv.MinFeatureLevel, "n4 is dead, and may come back")
	limit(katakv.MinFeatureLevel)
	w.change(placement.Change{RemoveNode: &placement.RemoveNode{ID: 4}})
	want(katakv.MinFeatureLevel, "n4 was removed, but there is a limit")
	limit(0)
	want(katakv.MaxFeatureLevel, "there is no limit any more")
}
