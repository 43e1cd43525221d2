// Package loopdev formats image files with ext4 and attaches them to Linux loop devices. Callers mount the devices.
//
// # Concurrency
//
// All functions may be called from any goroutine, and by several processes at once.
package loopdev
