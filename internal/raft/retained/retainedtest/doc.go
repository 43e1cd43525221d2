// Package retainedtest has a disk in memory for retained log entries, for tests and the simulator.
//
// # Concurrency
//
// A Disk and its files are for one goroutine.
package retainedtest
