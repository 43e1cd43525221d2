// Package indexer maintains the search indexes of a node's replicas. See docs/decisions/0078-search.md.
//
// A partition is one index in one replica. Its state is immutable: a list of segments with their deleted documents, and
// a position in the replica's dirty-key log, which lists the keys that each commit has changed (package dirtykeys). An
// entry is a key's record in a segment. A backfill indexes the existing keys in engine order, up to a cursor. The
// horizon is a Raft index. These invariants hold for every state:
//
//  1. A key has at most one live entry in all segments.
//  2. If a key lies before the backfill cursor and is not dirty after the position, its entry matches the engine.
//  3. Nothing was read from a later state of the replica than the horizon.
//
// So indexing the remaining dirty keys from any engine snapshot at or after the horizon yields exactly the documents of
// that snapshot. [Indexer.Read] does that, and publishes the result for later queries. Background jobs only make
// queries faster and states durable. Where an invariant cannot be proven, the partition is copied from another replica
// (transfer.go) or rebuilt.
//
// # Concurrency
//
// All methods may be called from any goroutine. The package starts none: the caller runs the jobs of [Indexer.Next].
// Indexer.mu guards only bookkeeping in memory. Cores take it, but never a [StateLock].
package indexer
