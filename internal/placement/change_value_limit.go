package placement

import (
	"fmt"

	"github.com/katakv/katakv"
)

// admitValueLimit refuses a limit on the size of a value that is too high, or lower than the current one.
func admitValueLimit(m *Map, limit int) error {
	switch current := m.Settings.MaxValueBytes; {
	case limit < current:
		return fmt.Errorf("max-value-bytes is %d and cannot be lowered, because stored values may be that "+
			"large: for a lower limit, restore a backup into a new cluster", current)
	case limit > katakv.MaxValueBytes:
		return fmt.Errorf("max-value-bytes is at most %dMiB: split larger values over several keys",
			katakv.MaxValueBytes>>20)
	}
	return nil
}
