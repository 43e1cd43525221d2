// Package memgroup runs processes in a Linux control group, of version 1 or 2, whose memory limit includes the page
// cache, or which has a CPU quota. It needs root, or a delegated hierarchy.
//
// With version 1 the group is a child of the caller's group. Version 2 forbids that while the caller's group has
// processes, so there the parent is the nearest group that enables the controller for its children.
//
// # Concurrency
//
// A Group is immutable, and starts no goroutines.
package memgroup
