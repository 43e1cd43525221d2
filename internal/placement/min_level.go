package placement

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
)

// A map of an earlier release than the previous one is below [katakv.MinFeatureLevel]. This program cannot write that
// level's formats, so it runs only the meta shard, and makes only the changes that lead to the minimum. Until then, the
// earlier program can return.

// BelowMinLevel reports whether the data shards must wait for the feature level to rise.
func (m *Map) BelowMinLevel() bool { return m.FeatureLevel < katakv.MinFeatureLevel }

// MinLevelError returns the answer of the node self while the map is below the minimum. It names the nodes to upgrade.
func (m *Map) MinLevelError(self katakv.NodeID) *katakv.Error {
	var names []string
	for _, id := range m.outdatedNodes() {
		if id != self {
			names = append(names, id.String())
		}
	}
	if names == nil {
		return katakv.Errorf(katakv.CodeLoading, "the cluster's feature level is being raised from %d to %d, "+
			"which needs a majority of the nodes", m.FeatureLevel, katakv.MinFeatureLevel)
	}
	limit := ""
	if m.limitedBelowMinLevel() {
		limit = " Nodes of the previous release raise the level after 'katakv set max-feature-level=0' on one of them."
	}
	return katakv.Errorf(katakv.CodeLoading, "the cluster is at feature level %d, and this program needs %d: start it "+
		"on %s too, or run 'katakv dead' for a node that is lost.%s To go back, start the earlier program here",
		m.FeatureLevel, katakv.MinFeatureLevel, strings.Join(names, ", "), limit)
}

func (m *Map) limitedBelowMinLevel() bool {
	return m.Settings.MaxFeatureLevel != 0 && m.Settings.MaxFeatureLevel < katakv.MinFeatureLevel
}

// outdatedNodes returns the nodes that keep the map below the minimum. Dead nodes do not, since removing them needs
// the data shards. A lower max-feature-level is overruled only once all nodes run this program.
func (m *Map) outdatedNodes() (ids []katakv.NodeID) {
	needed := katakv.MinFeatureLevel
	if m.limitedBelowMinLevel() {
		needed = katakv.MaxFeatureLevel
	}
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if n.FeatureLevel < needed && n.State != NodeDead {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// mayRiseToMinLevel reports whether the map is below the minimum, and no node keeps it there.
func (m *Map) mayRiseToMinLevel() bool { return m.BelowMinLevel() && len(m.outdatedNodes()) == 0 }

// atMinLevel returns the map at the minimum. It lifts max-feature-level and the levels of dead nodes with it, which a
// valid map needs. A dead node that returns with its earlier program is refused in the handshake.
func (m *Map) atMinLevel() *Map {
	next := *m
	next.FeatureLevel = katakv.MinFeatureLevel
	if next.Settings.MaxFeatureLevel != 0 {
		next.Settings.MaxFeatureLevel = max(next.Settings.MaxFeatureLevel, katakv.MinFeatureLevel)
	}
	next.Nodes = slices.Clone(m.Nodes)
	for i := range next.Nodes {
		next.Nodes[i].FeatureLevel = max(next.Nodes[i].FeatureLevel, katakv.MinFeatureLevel)
	}
	return &next
}

// LeadsToMinLevel reports whether a change may be proposed while the map is below the minimum.
func (c *Change) LeadsToMinLevel() bool { return c.UpdateNode != nil || c.SetNodeState != nil }
