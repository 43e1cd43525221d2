// Package keycounts counts the keys of one database in one shard, finds the largest, and draws random ones, without
// reading them all each time.
//
// A replicated counter would be O(1), but every SET would have to read the old record first, perhaps from disk. It
// would also need a recount at each split, and a correction for expired keys. Instead, a count divides the keys into
// cells, which are ranges of about 128 adjacent keys, and caches each cell's totals. An [Index] journals the keys that
// are written afterwards. The next count reads only the cells with a journaled key or a TTL that has run out. The
// totals of [View.Count] are always exact. [View.Estimate] is for callers that must not wait.
//
// The index of a large database is saved beside the keys, so it survives a restart. It is not replicated: a replica
// that has never counted reads all keys once. A database takes up to about 7 MiB per shard. The design suits monitoring
// that asks every few seconds, not DBSIZE in the request path of an application with a high write rate.
//
// # Concurrency
//
// An Index belongs to the goroutine that applies the shard's log. A [View] may be counted on any goroutine, also
// concurrently with other views.
package keycounts
