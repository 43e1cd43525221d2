// Package expiry finds the keys of a shard that have expired, and decides when its leader deletes them.
//
// An expired key is absent for all clients at once. This package only frees its space. The engine holds a marker for
// each key with a TTL, in an index that is sorted by time. There is one such index for each place: a slot of database
// 0, or another database. A [Sweep] repeats three steps:
//
//  1. The schedule chooses the places that are due: [Sweep.StartSearch].
//  2. Outside the core, a [Search] reads their markers, and the records and subkey names that the deletions need.
//  3. Entries take the keys from a queue: [Sweep.Take]. A key that nothing has written since its search began is
//     deleted without a read. Any other one is recent, and so the core finds it in memory.
//
// The next search runs while entries empty the queue. All rules of pacing are in schedule.go.
//
// Times are the shard's, in milliseconds since 1970.
//
// # Concurrency
//
// A Sweep belongs to the shard's core. A Search belongs to the goroutine that runs it, from StartSearch until
// [Sweep.EndSearch].
package expiry
