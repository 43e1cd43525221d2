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
// # Overload
//
// Thousands of pipelining clients can send more than the cluster executes in seconds. Every reply would be late, and
// some writes would end as unknown. So the router limits its requests in flight to each leader's node (load.go): to
// what that node finishes in 0.15 s, by Little's law, plus 256. Further requests are queued, and started oldest first;
// newest first has lower throughput.
//
// Queued requests are rejected after 0.3 s, but only one for every four replies, unless they have waited for 2 s. A
// rejection costs CPU time too, and many clients retry at once, so immediate rejection makes throughput collapse.
//
// Nothing is queued in the first half second, so a sudden load may still get -UNKNOWN. The limit is too low if
// katakv_requests_refused_total rises while katakv_operation_seconds is short.
//
// # Concurrency
//
// A Router is plain data: its node calls it under one lock. A [Topology] is immutable. A [LocalRead] belongs to one
// goroutine at a time.
package router
