//go:build !linux || portable

package daemon

// Timer slack and transparent huge pages are Linux features, and so is releasing the pages of a file. All are only
// optimizations.

// RelaxTimers does nothing on this system.
func RelaxTimers() {}

func growOnHugePages(int64) {}

func releaseProgramPages() {}
