// Package sim runs a whole cluster in one goroutine over simulated time, network, disks and clocks: the real node
// machines with their cores, routers, state machines, log, cluster map and wire encoding. Everything around them is
// drawn from one seed.
//
//	queue of events by time ──> node's machine ──effects──> disk, network, clients ──> more events
//	                                      │
//	                                      └──> witness: shows effects to the checkers of package simcheck
//
// The same seed gives the same run, event for event. [Draw] makes a [Plan] from a seed: the size of the cluster, its
// thresholds, often tiny ones, the workload of its clients and the faults. [Run] executes a plan in two phases. In the
// safety phase faults strike while the checkers watch. In the liveness phase there are no faults, except that a
// minority may stay dead or cut off; every shard must accept writes again and its replicas must become equal.
//
// Workloads that also run against real nodes are in internal/lab/workload; driver.go connects them to a cluster.
//
// A node's log and state lie on one simulated disk, and a crash loses what was not synced, except for a random part,
// down to single bytes. Most plans keep the state in the in-memory engine; some use real Pebble on the same disk, which
// then flushes only when the simulator tells it to.
//
// The reactions to events come from internal/node/reactor, as in a real node. The work that a real node does in other
// goroutines is simulated by events that take time: the log writer, snapshot streams, checksums, the adoption of a
// cluster map, the controller's loop. Tests with real processes cover the real versions of these.
// In plans with [Plan.Search], the indexer's jobs and the searches block, and run as coroutines: see task.go.
//
// # Concurrency
//
// None: a cluster has one caller. Raft draws election timeouts from crypto/rand.Reader, which [New] replaces for the
// whole process until [Cluster.Close]. So a process runs one cluster at a time, and cmd/katasim starts several
// processes.
package sim
