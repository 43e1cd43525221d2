package placement

import (
	"errors"
	"fmt"
)

// withSettings returns the map with changed settings, or [ErrNoChange].
func (m *Map) withSettings(change func(*Settings)) (*Map, error) {
	next := *m
	change(&next.Settings)
	if next.Settings == m.Settings {
		return nil, ErrNoChange
	}
	return &next, next.Settings.validate()
}

// SetReplicas sets how many voters each shard should have. [Plan] then adds or removes replicas.
type SetReplicas struct {
	Replicas int `json:"replicas"`
}

// String says what the step does.
func (r *SetReplicas) String() string {
	return fmt.Sprintf("set the replication factor to %d", r.Replicas)
}

// apply returns the map with a new replication factor. Raising it needs enough active nodes. An explicit factor also
// cancels [Growth.Replicas], the automatic increase of a cluster that was created with one node.
func (r *SetReplicas) apply(m *Map) (*Map, error) {
	next, err := m.withSettings(func(s *Settings) { s.Replicas = r.Replicas })
	if err == nil && r.Replicas > m.Settings.Replicas {
		err = next.checkEnoughNodes()
	}
	if errors.Is(err, ErrNoChange) && m.Growth.Replicas != 0 { // the same factor still cancels the increase
		next, err = new(*m), nil
	}
	if err == nil {
		next.Growth.Replicas = 0
	}
	return next, err
}
