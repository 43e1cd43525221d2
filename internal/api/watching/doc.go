// Package watching serves watches of keys and ranges, for the HTTP port and the Redis ports. A watch delivers the
// present records, and then the latest state of each key that changes. See docs/decisions/0112-watches.md.
//
//	leaders ── written keys ──> Hub ── lanes read each key once ──> topic ──> Watcher, Watcher, ...
//	                             └──── lost reports: list, compare ───┘
//
// All watchers of the same keys share a topic, which has a copy of their records. A [Watcher] is only a position in
// that copy, so a slow one takes no memory and delays nobody.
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
