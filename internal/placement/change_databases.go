package placement

// SetPlainDatabase0 chooses what the plain port shows as database 0. A change may hide keys: the proposer checks that.
type SetPlainDatabase0 struct {
	Database PlainDatabase0 `json:"database"`
}

// String says what the step does.
func (d *SetPlainDatabase0) String() string {
	if d.Database == DatabaseSingle {
		return "give the plain port a database 0 of its own, in one slot"
	}
	return "serve the sharded database 0 on the plain port"
}

func (d *SetPlainDatabase0) apply(m *Map) (*Map, error) {
	if d.Database.OrDefault() == m.Settings.PlainDatabase0.OrDefault() {
		return nil, ErrNoChange
	}
	return m.withSettings(func(s *Settings) { s.PlainDatabase0 = d.Database })
}
