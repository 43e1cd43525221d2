// Package eviction decides which keys a shard's leader evicts to keep databases within their size limits.
//
// Once a database has more bytes than its limit, each entry also evicts keys: [Evictor.AddToEntry]. If there are no
// writes, entries are made for that alone: [Evictor.Due].
//
// A cursor cycles over the keys of the database, and reads a group of them at a time. The keys are ranked by the
// eviction policy, and those that reach a threshold, which the previous cycle has set, are the victims. The threshold
// is chosen so that an eighth of the keys reach it, or a quarter of large values under the shared limit, or the
// fraction that must be freed if that is more. Ranks are points in time, not ages, or all keys would reach the
// threshold after a pause. Once more than 1/32 of the bytes must be freed and the entry's search budget is spent, the
// worst keys of each group go regardless. A victim whose data is not in memory waits in a queue for a warm-up.
//
// All databases may share one limit. Package quota then decides how much each shard evicts. Within a shard, the keys of
// all databases compete by the eviction policy, as in Redis.
//
// Times are the shard's, in milliseconds since 1970.
//
// # Trade-offs
//
// Keys are on disk, so only a sample of neighbors is cheap. But neighbors are alike: expiry markers of one slot sort by
// time, and keys with one hash tag sort by name. The worst keys of such a sample may all be in use, and Redis's pool of
// candidates would run empty during a long run of them. Hence the threshold, which should give the same hit rate as
// Redis.
//
// A new leader learns its first threshold from at most 8,192 keys, so its first cycle can evict an eighth of a longer
// run. Keys in use are safe only while about a quarter of all keys are not.
//
// # Concurrency
//
// An Evictor belongs to the shard's core. The functions of [Evictor.WarmUps] may run on any goroutine.
package eviction
