// Package pinning takes the snapshots that let a read of several shards, such as KEYS or DBSIZE, see one moment. The
// shards' leaders pin their states, confirm that those were all current at once, and answer reads from them while
// writes continue. See docs/decisions/0106-snapshot-reads.md. Searches use the same holds to pause cross-shard
// transactions: see docs/decisions/0108-atomic-searches.md.
//
// # Concurrency
//
// Any goroutine may use a [Service] or a [Snapshot]. One goroutine of the service takes snapshots for all callers that
// wait. Each snapshot has another, which renews and releases its pins.
package pinning
