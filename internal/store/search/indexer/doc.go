// Package indexer maintains the search indexes of a node's replicas. Only definitions are replicated, since postings
// would multiply the log. Indexing runs outside the cores, where it would delay all their shards.
//
// A partition is one index in one replica. Its state is immutable: a list of segments with their deleted documents, and
// a position in the replica's dirty-key log, which lists the keys that each commit has changed (package dirtykeys), and
// is written in the same engine batch. An entry is a key's record in a segment. A backfill indexes the existing keys in
// engine order, up to a cursor. The horizon is a Raft index. These invariants hold for every state:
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
// # Design
//
//   - Dirty keys carry the applied index, so a Raft snapshot or a recovery leaves a detectable gap.
//   - The manifest contains the definitions, because log replay writes dirty keys before the cluster is reachable.
//   - A document is not indexed again if the fingerprint of its indexed values is unchanged. A change to one indexed
//     field, or a new or shorter TTL, indexes the whole document again.
//   - After a split, both shards share the segments. Merges drop the other shard's documents.
//   - A checkpoint writes one segment file and one manifest for the whole node, so more indexes need no more syncs.
//   - A leader delays writes while about 8,000 documents or 8 MiB are unindexed. Those writes get only half of the
//     memory for requests in flight, so that others pass. The delay is off while indexing fails, so that deletions can
//     free a full disk.
//   - A block is verified at most once in 10 s, or after a major page fault, because verifying every read would cost as
//     much as the search.
//
// A dirty mark per key would have to be cleared in step with the core's commits. Postings in the engine would need a
// seek per slot and term. Indexing from the Raft log would delay its truncation, and segments in the Raft snapshot
// would delay the replica's vote. Package segment explains the choice of format.
//
// # Concurrency
//
// All methods may be called from any goroutine. The package starts none: the caller runs the jobs of [Indexer.Next].
// Indexer.mu guards only bookkeeping in memory. Cores take it, but never a [StateLock].
package indexer
