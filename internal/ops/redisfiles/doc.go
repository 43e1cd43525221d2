// Package redisfiles finds and opens the files that a Redis would load, and recognizes their contents later. It never
// writes to them.
//
// All files of a [Set] are open, so they stay readable after the process has dropped its privileges.
//
// # Concurrency
//
// Any number of goroutines may read a [File].
package redisfiles
