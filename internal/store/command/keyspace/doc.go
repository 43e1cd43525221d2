// Package keyspace has the commands on keys of any type and on whole databases, and the requests with which a node asks
// each shard for its share of a database.
//
// # Scans
//
// SCAN must return every key that exists from its first call to its last, although shards move and split, and calls
// reach different nodes. So it visits the slots in order, and the keys of each by their CRC-32C (scan.go). Both form a
// cursor of 46 bits, which is exact even in clients that parse it as a double. Keys with the same CRC-32C come in one
// reply, which is refused beyond 64 MiB.
//
// Databases 1 to 16 are stored in that order. Database 0 is stored by key, so a page reads a whole slot. Outside
// scripts and transactions, a large slot is therefore scanned by name (scan_names.go). In database 0, KEYS and SCAN
// MATCH seek to the literal prefix of the pattern in each slot. Other databases read every key.
//
// docs/reference/redis.md has the cases in which a scan can miss keys.
//
// # Concurrency
//
// Package state is immutable after initialization.
package keyspace
