// Package mapchange reads and changes the cluster map linearizably, from any node.
//
// A node's copy of the map may lag behind the meta shard. [Current] waits until it has caught up, and [Commit] plans a
// change on that map. Before it acknowledges the change to a client, the caller waits until the reachable nodes enforce
// the returned epoch. [Changer.Change] does both for an operator's change.
//
// # Concurrency
//
// Any goroutine may use this package. Most calls block. [Latest] starts a goroutine, which ends with its request.
package mapchange
