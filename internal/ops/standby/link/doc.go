// Package link runs a standby cluster's replication on one of its nodes: it gives [standby.Applier] a clock and an HTTP
// connection to the primary, and publishes the progress. It learns the primary's nodes, and it promotes, freezes and
// demotes the cluster.
//
// # Concurrency
//
// [Replicator.Run] blocks until its context and its goroutines have ended. The other methods may be called from any
// goroutine.
//
//	goroutine    receives                 ends
//	Run          ticks                    with its context
//	replicate    the primary's answers    when the node no longer leads the meta shard, or the link changes
//	contact      one node's INFO          when a node of the primary is chosen, or after a timeout
package link
