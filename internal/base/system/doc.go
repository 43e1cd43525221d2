// Package system hides how Linux and macOS differ in reporting memory and in ending child processes.
//
// Throughout the repository, a file named *_portable.go replaces a Linux-only mechanism. macOS always uses these files,
// and the build tag "portable" selects them on Linux, so that they can be tested there. Files named *_darwin.go hold
// the few calls that only macOS has.
//
// # Concurrency
//
// All functions may be called from any goroutine.
package system
