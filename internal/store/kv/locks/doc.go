// Package locks holds a shard's state of cross-shard transactions: the records of [Prepared] participants and of commit
// decisions, and the [Table] of the keys that those participants lock.
//
// # Concurrency
//
// A Table and its Locks are immutable once a participant is prepared, and may be read on any goroutine.
// [Unfinished] belongs to the goroutine that applies entries.
package locks
