// Package space decides how a node uses the last free space of its disk.
//
// [Marks] divide the free space. Below the low-water mark the disk is nearly full, and the rest is a reserve for
// commands that free space and for the compactions that return it. [Judge] turns a measurement into a [Status], which
// the node gossips. A shard's leader derives an [Allowance] from the statuses of its replicas.
//
// # The reserve
//
// A deletion needs space before it frees any: a log entry, a tombstone, and the output of a compaction. If a nearly
// full disk rejected all writes, users could not recover. If it accepted all deletions, they could stop the node. With
// these rules, a node neither stops while clients only delete, nor stays nearly full after large deletions:
//
//   - The leader rolls a command back if its effects add data, which covers transactions and scripts too.
//   - A shard logs at a rate proportional to the smallest reserve of its nodes, so deletions slow down when compactions
//     fall behind.
//   - A shard is restricted once fewer than a majority of its voters have space. Otherwise one node would fill the
//     others until they stop.
//   - The node flushes often, and runs the compactions that free the most space. One flushed table can overlap all
//     data, so new tables end at fixed keys while space is tight. If a pending compaction of level 0 needs over a
//     quarter of the reserve, the excess raises the low-water mark.
//   - Pebble does not tell its scheduler the size of a compaction. So compactions measure the free space as they write,
//     and are aborted before the node would have to stop.
//   - Pebble underestimates what deletions and overwrites free, so the node samples its tables.
//   - Eviction comes last, when nothing is left to compact. It requires a size limit, because many Redis configurations
//     name a policy that has no effect without one.
//
// While a shard is restricted, each write reads the value that it replaces. If other files fill the disk suddenly,
// existing tables may be too wide to compact within the reserve. Only deleting most of the data, or freeing other
// space, then helps.
//
// # Concurrency
//
// The package has only values and pure functions.
package space
