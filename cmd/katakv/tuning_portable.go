//go:build !linux || portable

package main

// Timer slack and transparent huge pages are Linux features. Both only save CPU time.

func relaxTimers() {}

func growOnHugePages(int64) {}
