// Package daemon is the process behind 'katakv serve'. [Run] opens the ports, connects the Redis, Sentinel and HTTP
// servers to a node, and starts and stops them in order.
//
// # Adopting Redis's files
//
// An AOF is a list of commands, so only executing it yields the data. A crash must never leave partial data that can be
// served, and only the data directory itself is writable. So a private node without listeners, users or memory limit
// (loader.go) builds a complete data directory in a subdirectory. One rename commits it, and its files are then moved
// up (datadir/adoption.go). 'katakv import' uses the same node for an AOF.
//
//   - The shard's clock stays at zero, so commands find keys that have expired since. The next start sets it as for a
//     new shard. Commands must therefore take relative TTLs and stream times from Tx.Present, the time of the load.
//   - The node has one shard, so one core executes all commands in order, without cross-shard transactions. The shard
//     is split at the end, which moves no data.
//   - The log is not synced. The commit syncs all files once. A failed or interrupted load is discarded and starts
//     over, so nothing need be atomic: see package replay.
//   - A first pass over an AOF finds its last complete transaction, and every SWAPDB. Each database is loaded under its
//     final number, because database 0 cannot be swapped.
//   - Later starts compare SHA-256 hashes, unless size and modification time are unchanged. A choice between the two
//     data sets names the hash and the cluster, so a forgotten variable cannot discard later data. Package redisfiles
//     extends this to restores.
//
// Writing the engine's tables directly would be faster for RDB files, but is a second write path for every type.
// Shifting expiry times into the future would need a second pass over all keys, and miss those in scripts.
//
// # Concurrency
//
// Run blocks until the node has stopped. It tunes the Go runtime, so a process runs one node. [RunEmbedded] does
// not, and may run several times at once.
package daemon
