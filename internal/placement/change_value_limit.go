package placement

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// SetMaxValueBytes raises the limit on the size of a value. It never lowers it: stored values may be as large as the
// current limit, and above a lower one clients could neither modify them nor write them back after a DUMP.
type SetMaxValueBytes struct {
	MaxValueBytes int `json:"maxValueBytes"`
}

// String says what the step does.
func (v *SetMaxValueBytes) String() string {
	return fmt.Sprintf("accept values of up to %d bytes", v.MaxValueBytes)
}

// apply returns the map with a higher limit on the size of a value, if the feature level allows changing it. The limit
// is never lowered, because stored values may already be that large.
func (v *SetMaxValueBytes) apply(m *Map) (*Map, error) {
	switch current := m.Settings.MaxValueBytes; {
	case v.MaxValueBytes == current:
		return nil, ErrNoChange
	case v.MaxValueBytes < current:
		return nil, fmt.Errorf("max-value-bytes is %d and cannot be lowered, because stored values may be that "+
			"large: for a lower limit, restore a backup into a new cluster", current)
	case v.MaxValueBytes > katakv.MaxValueBytes:
		return nil, fmt.Errorf("max-value-bytes is at most %dMiB: split larger values over several keys",
			katakv.MaxValueBytes>>20)
	}
	return m.withFeature("changes of max-value-bytes", feature.RaiseValueLimit,
		func(s *Settings) { s.MaxValueBytes = v.MaxValueBytes })
}
