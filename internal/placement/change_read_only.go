package placement

import "github.com/katakv/katakv/internal/base/feature"

// SetReadOnly closes the cluster for writes of clients, or opens it again.
type SetReadOnly struct {
	ReadOnly bool `json:"readOnly"`
}

// String says what the step does.
func (r *SetReadOnly) String() string {
	if r.ReadOnly {
		return "refuse writes"
	}
	return "take writes"
}

func (r *SetReadOnly) apply(m *Map) (*Map, error) {
	if err := m.RequireLevel("read-only clusters", feature.Standby); err != nil && r.ReadOnly != m.Settings.ReadOnly {
		return nil, err
	}
	return m.withSettings(func(s *Settings) {
		if s.ReadOnly = r.ReadOnly; !s.Closed() {
			s.FollowSince = 0
		}
	})
}
