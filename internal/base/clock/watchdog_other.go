//go:build !linux

package clock

import (
	"errors"
	"time"
)

// Watchdog is available only on Linux.
type Watchdog struct{}

// NewWatchdog always fails.
func NewWatchdog() (*Watchdog, error) { return nil, errors.New("it requires Linux") }

// Reset does nothing.
func (*Watchdog) Reset(time.Duration) {}
