package placement

import (
	"fmt"

	"github.com/katakv/katakv"
)

// admitValueLimit refuses a limit on the size of a value that is too high, or lower than the current one. Only the
// default may be lowered, down to that of earlier releases: their users' scripts set such limits to raise it.
func admitValueLimit(m *Map, limit int) error {
	current := m.Settings.MaxValueBytes
	replacesDefault := current == katakv.MaxValueBytes && limit >= katakv.DefaultMaxValueBytes
	switch {
	case limit < current && !replacesDefault:
		return fmt.Errorf("max-value-bytes is %d and cannot be lowered, because stored values may be that "+
			"large: for a lower limit, restore a backup into a new cluster", current)
	case limit > katakv.MaxValueBytes:
		return fmt.Errorf("max-value-bytes is at most %dMiB: split larger values over several keys",
			katakv.MaxValueBytes>>20)
	}
	return nil
}
