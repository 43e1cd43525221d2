// Package audit asks a cluster to compare the replicas of a shard, and collects their checksums.
//
// # Concurrency
//
// Any goroutine may call [Shard].
package audit
