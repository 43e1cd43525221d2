package admin_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// TestWhyTheLevelWaits asks about clusters at level 1 whose nodes support different levels.
func TestWhyTheLevelWaits(t *testing.T) {
	for _, c := range []struct {
		name     string
		supports [3]katakv.FeatureLevel
		limit    katakv.FeatureLevel
		dead     bool // the last node
		want     string
	}{
		{"all alike", [3]katakv.FeatureLevel{1, 1, 1}, 0, false, ""},
		{"about to rise", [3]katakv.FeatureLevel{2, 2, 2}, 0, false, ""},
		{"one is newer", [3]katakv.FeatureLevel{2, 1, 1}, 0, false, "n2, n3 support 1 only: start a newer katakv there"},
		{"one is older", [3]katakv.FeatureLevel{2, 2, 1}, 0, false, "n3 supports 1 only: start a newer katakv there"},
		{"it is dead", [3]katakv.FeatureLevel{2, 2, 1}, 0, true, "n3 (dead) supports 1 only: start a newer katakv there, or remove dead nodes"},
		{"held back", [3]katakv.FeatureLevel{2, 2, 2}, 1, false, "limited by max-feature-level"},
	} {
		m := testMap(t)
		m.FeatureLevel, m.Settings.MaxFeatureLevel = 1, c.limit
		for i := range m.Nodes {
			m.Nodes[i].FeatureLevel = c.supports[i]
		}
		if c.dead {
			m.Nodes[2].State = placement.NodeDead
		}
		var view adminapi.ClusterView
		if err := adminapi.Fetch(t.Context(), serve(t, &fakeBackend{clusterMap: m}), "/v1/cluster", &view); err != nil {
			t.Fatal(err)
		}
		if view.FeatureLevel != 1 || !strings.HasPrefix(view.FeatureLevelNote, c.want) || c.want == "" && view.FeatureLevelNote != "" {
			t.Errorf("%s: got level %d, %q, want %q", c.name, view.FeatureLevel, view.FeatureLevelNote, c.want)
		}
	}
}
