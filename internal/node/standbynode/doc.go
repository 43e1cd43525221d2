// Package standbynode is a node's part in a standby cluster: it hosts the replicator of package link, keeps reads of
// several keys consistent while changes are applied, and completes a promotion.
//
// # Concurrency
//
// Any goroutine may use a [Standby] or a [Fence]. The owner runs the replicator in a goroutine.
package standbynode
