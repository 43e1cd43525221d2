package placement

// SetReadOnly makes the cluster reject clients' writes, or accept them again.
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

// apply returns the map with read-only mode set or cleared. Once the cluster accepts writes, its data can differ from a
// former primary's. So FollowSince is cleared, and any later replication cannot continue from the old progress.
func (r *SetReadOnly) apply(m *Map) (*Map, error) {
	return m.withSettings(func(s *Settings) {
		if s.ReadOnly = r.ReadOnly; !s.Closed() {
			s.FollowSince = 0
		}
	})
}
