// Package txn encodes transactions as operations: MULTI and WATCH on one shard, transactions that roll back and
// their conditions, and the prepares, steps and reservations of cross-shard transactions.
//
// # Concurrency
//
// Package state is immutable after initialization.
package txn
