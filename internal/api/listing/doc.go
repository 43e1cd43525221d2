// Package listing reads a range of keys from the shards, page by page, for the HTTP port and the Redis ports. It merges
// the shards' records into one order, takes the snapshot of a strong listing, hides what the user may not read, and
// reserves the memory for what it holds.
//
// It leaves to the ports: parsing, the permission to list at all, and encoding the records.
//
// # Key order
//
// Database 0 is stored by slot and then by key, and the others by a checksum of the key. An index of all keys by name
// would double the writes of every SET. Instead, the hash tag is the partition key: a range under one tag is one scan
// of one slot, which the leader answers under its lease. Any other range is merged in rounds (round.go):
//
//  1. Each shard visits its slots on an engine snapshot, outside the core. It keeps the best keys (kv/scan_sorted.go),
//     and narrows its bounds as it goes, so most slots cost one seek.
//  2. The client's node merges the replies, up to the first key after which a shard has more.
//  3. Values over 1 KiB are fetched afterwards, only for the keys of the page. Their memory is reserved first.
//
// The cursor is the last key, so paging needs no state and survives splits. A strong response reads pinned states
// (package pinning), unless one request to one shard completes it.
//
// Each page over all slots costs 16,384 seeks, which may read the disk. That is too slow for an application's request
// path, and exports use the stored order instead.
//
// # Deleting a range
//
// An atomic deletion is one command that deletes each key as DEL does. Events, changes, indexes and caches therefore
// need no code for ranges, but its size needs a limit. A transaction cannot contain it, because transactions find their
// conflicts by the keys that they name. An atomic deletion over all slots would stop all writes while it searches.
//
// # Concurrency
//
// A [Listing] belongs to one goroutine at a time, and starts none.
package listing
