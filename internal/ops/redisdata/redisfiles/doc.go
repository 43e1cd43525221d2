// Package redisfiles finds and opens the files that a Redis would load, recognizes their contents later, and replaces
// them by snapshots.
//
// All files of a [Set] are open, so they stay readable after the process has dropped its privileges. Only a [Publisher]
// writes. Its [Record] lets a later start tell its snapshots from files that the user or a Redis has put there, and
// lists the files that it has [Kept] before it replaced them. While the files may lack writes, [Publisher.Guard] keeps
// Redis from starting with them.
//
// # Concurrency
//
// Any number of goroutines may read a [File]. A Publisher has one user at a time.
package redisfiles
