//go:build !linux || portable

package daemon

// Timer slack and transparent huge pages are Linux features. Both are only optimizations.

// RelaxTimers does nothing on this system.
func RelaxTimers() {}

func growOnHugePages(int64) {}
