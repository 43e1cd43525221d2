// Package affinity decides which nodes serve the clients that know only one address.
//
//   - The master is the node that the sentinels name. [PlanMaster] replaces it when it is silent, slow, stopping or
//     drained.
//   - The preferred node leads every shard that it can, because most requests arrive at its plain port. Each node
//     measures its own load with a [Meter] and gossips it; the controller gives all loads to a [Policy].
//
// Both are recorded in the cluster map. Neither affects correctness: every node serves every key.
//
// From the same reports, a [Shutdown] decides when a node can stop without costing a quorum, [Serving] whether it
// accepts clients, and [Tolerance] whether the cluster can survive a failure.
//
// # Concurrency
//
// None: the package is pure, and each value has one caller.
package affinity
