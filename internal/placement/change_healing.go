package placement

import (
	"fmt"
	"time"
)

// SetHold starts or ends a hold: while it lasts no move begins, and no node is declared dead.
type SetHold struct {
	Hold bool `json:"hold"`
}

// String says what the step does.
func (h *SetHold) String() string {
	if h.Hold {
		return "hold all moves"
	}
	return "resume moves"
}

func (h *SetHold) apply(m *Map) (*Map, error) {
	return m.withSettings(func(s *Settings) { s.Hold = h.Hold })
}

// SetDeadAfter sets how long a node may be silent before it is declared dead.
type SetDeadAfter struct {
	DeadAfter time.Duration `json:"deadAfter"`
}

// String says what the step does.
func (d *SetDeadAfter) String() string {
	return fmt.Sprintf("declare nodes dead after %v of silence", d.DeadAfter)
}

func (d *SetDeadAfter) apply(m *Map) (*Map, error) {
	return m.withSettings(func(s *Settings) { s.DeadAfter = d.DeadAfter })
}
