// Package watching serves watches of keys and ranges, for the HTTP port and the Redis ports. A watch delivers the
// present records, and then the latest state of each key that changes.
//
//	leaders ── written keys ──> Hub ── lanes read each key once ──> topic ──> Watcher, Watcher, ...
//	                             └──── lost reports: list, compare ───┘
//
// All watchers of the same keys share a topic, which has a copy of their records. A [Watcher] is only a position in
// that copy, so a slow one takes no memory and delays nobody. Leaders report the keys that they write, as for
// client-side caching. After a lost report or a new leader, a refresh lists the keys and revisions of the affected
// slots, and the lanes read those that differ. A new watcher causes the same comparison, which makes its first records
// current.
//
// Invariants:
//
//  1. Only a lane changes a topic's records, and each key has one lane. Its reads are strong and follow each other, so
//     a key never goes back to an earlier state.
//  2. A read changes only the topics that existed before it began. Those get the report of any later write, or learn
//     that reports were lost.
//  3. A refresh begins its comparison after the lanes have finished the reads that were under way.
//
// It leaves to the ports: parsing, authentication, the permission for the database, and encoding.
//
// # Trade-offs
//
// The copy takes memory for the whole range, and events are states, from which transactions cannot be rebuilt. Each
// watcher has a connection, so one change for thousands of them takes as many system calls. While any watcher exists,
// all leaders report all their writes to its node. A client that reconnects gets all records again; the Go client
// compares their revisions with those that it has delivered.
//
// The change feed would need a setting and history on disk, and each reader would scan every write. Resuming from a
// revision also needs a history, and has no single number across shards. A listing for each watcher would repeat the
// same work thousands of times after a failover.
//
// # Concurrency
//
// A [Hub] may be used from any goroutine, and a [Watcher] from one at a time. Hub.mu is taken under the lock of the
// tracking table, also on a core. It is never held together with topic.mu.
//
//	goroutine   runs while
//	listener    there are topics
//	lane        it has keys to read
//	refresh     its topic has stale slots
//	expiry      the lanes read the expired keys of its topic
package watching
