// Package engine is the ordered key space under the state machine: the interface [Engine], and [Memory], an
// implementation in memory with the same contract, for simulation. engine/pebble is the implementation on disk.
//
// One engine holds the data of all replicas of a node. It has no write-ahead log, as the Raft log serves as one. So a
// commit is visible when it returns, but durable only after a flush. After a crash the engine holds a consistent prefix
// of its commits: the first n of them whole, and nothing of the others. [Engine.Durable] reads the prefix that would
// survive a crash now. An [Ingestion] is independent of that order: it is durable when it returns, but only in its own
// spans.
//
// What it leaves to others: the layout of keys and records (kv), when to flush, and how much of the Raft log may be
// removed (core, node).
//
// # Concurrency
//
// Get, NewSnapshot and Durable may be called from any goroutine. So may Commit, as each core does, but concurrent
// commits must not change the same key. Flush and the methods of an Ingestion may run at the same time as these. Memory
// has one lock for all.
package engine
