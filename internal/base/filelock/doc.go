// Package filelock takes and releases exclusive advisory locks on open files and directories.
//
// # Concurrency
//
// All functions may be called from any goroutine.
package filelock
