// Package freeport chooses loopback ports for servers that other processes will open, and reserves them until this
// process ends.
//
// # Concurrency
//
// All functions may be called from any goroutine.
package freeport
