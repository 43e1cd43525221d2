//go:build !linux || portable

package daemon

// Timer slack and transparent huge pages are Linux features. Both only save CPU time.

// RelaxTimers does nothing on this system.
func RelaxTimers() {}

func growOnHugePages(int64) {}
