package placement

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// LevelError says that the cluster's feature level is above what this program supports, so that it must not take part.
type LevelError struct {
	Cluster katakv.ClusterID
	Level   katakv.FeatureLevel
}

// Error says which program is needed.
func (e *LevelError) Error() string {
	return fmt.Sprintf("this program supports feature level %d, the cluster is at %d: start a newer katakv",
		katakv.MaxFeatureLevel, e.Level)
}

// CheckLevel returns a [*LevelError] if a cluster is at a level that this program does not support.
func CheckLevel(cluster katakv.ClusterID, level katakv.FeatureLevel) error {
	if level > katakv.MaxFeatureLevel {
		return &LevelError{Cluster: cluster, Level: level}
	}
	return nil
}

// PlanLevel returns the change that raises the feature level to what all nodes support and the settings allow, or nil.
// Dead nodes count too, since they may come back. A map below the minimum first rises to that.
func PlanLevel(m *Map) *RaiseFeatureLevel {
	if m.mayRiseToMinLevel() {
		return &RaiseFeatureLevel{Level: katakv.MinFeatureLevel}
	}
	if m.BelowMinLevel() {
		return nil
	}
	if level := m.supportedLevel(); level > m.FeatureLevel {
		return &RaiseFeatureLevel{Level: level}
	}
	return nil
}

// supportedLevel returns the highest feature level that all nodes support and the settings allow.
func (m *Map) supportedLevel() katakv.FeatureLevel {
	level := m.Nodes[0].FeatureLevel
	for i := range m.Nodes {
		level = min(level, m.Nodes[i].FeatureLevel)
	}
	if limit := m.Settings.MaxFeatureLevel; limit != 0 {
		level = min(level, limit)
	}
	return level
}

// checkSupport returns an error if a node's program, which supports level, does not support the cluster's feature
// level.
func (m *Map) checkSupport(level katakv.FeatureLevel) error {
	if level < m.FeatureLevel {
		return fmt.Errorf("its program supports feature level %d, the cluster is at %d: start a newer katakv",
			level, m.FeatureLevel)
	}
	return nil
}

// RaiseFeatureLevel raises the cluster's feature level. It can never be lowered again.
type RaiseFeatureLevel struct {
	Level katakv.FeatureLevel `json:"level"`
}

// String says what the step does.
func (r *RaiseFeatureLevel) String() string {
	return fmt.Sprintf("raise the feature level to %d", r.Level)
}

// apply returns the map with a higher feature level. It checks the nodes again, because an older one may have joined
// since the change was planned.
func (r *RaiseFeatureLevel) apply(m *Map) (*Map, error) {
	if r.Level <= m.FeatureLevel {
		return nil, ErrNoChange
	}
	if r.Level == katakv.MinFeatureLevel && m.mayRiseToMinLevel() {
		return m.atMinLevel(), nil
	}
	if r.Level > m.supportedLevel() {
		return nil, errors.New("not all nodes support it, or the settings limit it")
	}
	next := *m
	next.FeatureLevel = r.Level
	return &next, nil
}

// admitLevelLimit refuses a limit below the cluster's feature level.
func admitLevelLimit(m *Map, limit katakv.FeatureLevel) error {
	if limit != 0 && limit < m.FeatureLevel {
		return fmt.Errorf("the cluster is at feature level %d already, which cannot be lowered", m.FeatureLevel)
	}
	return nil
}
