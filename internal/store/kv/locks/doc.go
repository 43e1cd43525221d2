// Package locks holds a shard's state of cross-shard transactions: the records of [Prepared] parts and of commit
// decisions, and the [Table] of the keys that those parts lock.
//
// # Concurrency
//
// A Table and its Locks are immutable once a part is logged, and may be read on any goroutine.
package locks
