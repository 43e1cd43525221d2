// Package scale measures how throughput grows with the number of nodes, on one machine. `make bench-scale` runs it.
//
// Each node runs in a control group with the same small CPU quota, so that it stands for a slow machine of its own. The
// largest cluster gets half of the CPUs, which leaves the rest to the clients and the kernel. The nodes still share a
// disk, the CPU caches and a loopback network.
//
// A trial starts a new cluster with default settings, fills it, applies the quotas, and runs each workload. Clients and
// keys are proportional to the nodes. Each round has one trial for each size, and every other round reverses their
// order, so that a drift of the machine's speed favors no size.
//
// A client of the cluster port sends each command to the leader of its key, and so divides a pipeline among the nodes.
// Clients of the plain port are spread evenly over the nodes, which forward their commands.
//
// # Columns
//
// Cells are medians over the rounds, with min and max.
//
//	ops/s       successful commands
//	ratio       ops/s relative to the first size in the same round
//	µs/op       CPU time of all nodes for one command. Linear growth needs it to stay the same
//	quota used  by the mean node. Far below 100 %, something other than the nodes' CPU time is the limit
//	machine     the share of all CPUs that was busy. Near 100 %, the machine is the limit, and the row is marked
//	errors      failed commands, in all rounds
//
// # Concurrency
//
// [Run] blocks.
package scale
