package placement

import (
	"cmp"
	"fmt"

	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
)

// SetKeyspaceEvents chooses the keyspace events to which clients may subscribe.
type SetKeyspaceEvents struct {
	Events keyevent.Classes `json:"events"`
}

// String says what the step does.
func (e *SetKeyspaceEvents) String() string {
	return fmt.Sprintf("publish these keyspace events: %s", cmp.Or(e.Events.String(), "none"))
}

func (e *SetKeyspaceEvents) apply(m *Map) (*Map, error) {
	set := func(s *Settings) { s.KeyspaceEvents = e.Events }
	return m.withFeature("keyspace notifications", feature.KeyspaceEvents, set)
}
