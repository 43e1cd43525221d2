// Package link runs a standby cluster's replication on one of its nodes: it gives [standby.Applier] a clock and an HTTP
// connection to the primary, and publishes the progress. It also promotes, freezes and demotes the cluster.
//
// While either cluster is below feature level 11, as during an upgrade, it copies changed keys with package keycopy
// instead. It switches to key patches by itself, with a new base copy.
//
// # Concurrency
//
// [Replicator.Run] blocks until its context and its goroutines have ended. The other methods may be called from any
// goroutine.
//
//	goroutine    receives                 ends
//	Run          ticks                    with its context
//	replicate    the primary's answers    when the node no longer leads the meta shard, or the link changes
//	copyKeys     the key copy's progress  when both clusters support key patches, or with replicate
package link
