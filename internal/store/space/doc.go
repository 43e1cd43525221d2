// Package space decides how a node uses the last free space of its disk.
//
// [Marks] divide the free space. Below the low-water mark the disk is nearly full, and the rest is a reserve for
// commands that free space and for the compactions that return it. [Judge] turns a measurement into a [Status], which
// the node gossips. A shard's leader derives an [Allowance] from the statuses of its replicas.
// docs/decisions/0082-disk-reserve.md has the reasons.
//
// # Concurrency
//
// The package has only values and pure functions.
package space
