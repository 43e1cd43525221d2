// Package eviction decides which keys a shard's leader evicts to keep databases within their size limits.
//
// Once a database has more bytes than its limit, each entry also evicts keys: [Evictor.AddToEntry]. If there are no
// writes, entries are made for that alone: [Evictor.Due].
//
// A cursor cycles over the keys of the database, and reads a group of them at a time. The keys are ranked by the
// eviction policy, and those that reach a threshold, which the previous cycle has set, are the victims. A victim whose
// data is not in memory waits in a queue for a warm-up.
//
// All databases may share one limit. Package quota then decides how much each shard evicts. Within a shard, the keys of
// all databases compete by the eviction policy, as in Redis.
//
// Times are the shard's, in milliseconds since 1970.
//
// # Concurrency
//
// An Evictor belongs to the shard's core. The functions of [Evictor.WarmUps] may run on any goroutine.
package eviction
