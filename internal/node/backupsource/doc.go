// Package backupsource takes consistent snapshots of all shards, and streams a node's data to backups, RDB exports and
// standby clusters. It also writes RDB files itself, for which it reads the shares of other nodes over their peer
// ports.
//
// # Concurrency
//
// Any goroutine may use a [Service]. Only [Service.KeepPins] does not block. Streams read the engine, and unread
// snapshots expire, in goroutines of the node's group, so the engine outlives them.
package backupsource
