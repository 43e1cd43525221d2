// Package router sends clients' operations to the shards that must execute them. It finds the shard in the cluster map,
// gives the operation to the local core or forwards it to the node that leads, and waits while there is no leader. It
// sends an operation again if that is safe: if the first attempt surely had no effect, or if the operation has a
// request id. It joins the replies of operations over several shards. Reads whose consistency allows it go to the
// replica of this node first, whichever node leads.
//
// [Router] is a pure state machine: calls, answers, maps and ticks in; submissions, frames and finished batches out. So
// the simulator runs the very same code.
//
// A [LocalRead] answers strong reads on the node that leads, without the router and the cores, under the read leases of
// the replicas.
//
// # Ordering
//
// The operations of one [Batch] that concern one shard are executed in order, as a unit: offered to a leader together
// or not at all. Operations of one batch on different shards run concurrently.
//
// # Concurrency
//
// A Router is plain data: its node calls it under one lock. A [Topology] is immutable. A [LocalRead] belongs to one
// goroutine at a time.
package router
