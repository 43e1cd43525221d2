// Package usage turns what each node measures on its own replicas into the size and load of each shard.
//
//	rows := meter.Step(replicas)          // every Interval, on every node; gossip sends rows that have changed
//	usage.Combine(m, leaders, reportOf)   // on demand
//
// # Guarantees
//
//   - A shard is missing from the result until the node of its leader has measured it: there are no guesses.
//   - Idle shards cause no gossip: after a [Window] without operations their rates are exactly zero, and their rows
//     stay the same.
//
// Other packages count operations and look at the disk (node), send the rows to other nodes (gossip), and decide what
// follows from the metrics (placement, controller).
//
// # Concurrency
//
// All types are plain data with one caller.
package usage
