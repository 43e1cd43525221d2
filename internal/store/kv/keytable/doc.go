// Package keytable finds the latest write of a key among writes that are not applied yet. Unlike a Go map, a [Table]
// copies no keys, drops its oldest entries without looking them up, and is cleared in time proportional to its
// contents.
//
// # Concurrency
//
// A Table is for one goroutine at a time.
package keytable
