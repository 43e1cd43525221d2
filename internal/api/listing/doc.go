// Package listing reads a range of keys from the shards, page by page, for the HTTP port and the Redis ports. It merges
// the shards' records into one order, takes the snapshot of a strong listing, hides what the user may not read, and
// reserves the memory for what it holds. See docs/decisions/0111-ranges.md.
//
// It leaves to the ports: parsing, the permission to list at all, and encoding the records.
//
// # Concurrency
//
// A [Listing] belongs to one goroutine at a time, and starts none.
package listing
