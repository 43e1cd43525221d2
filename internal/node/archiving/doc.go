// Package archiving runs a node's part of the continuous archive: it writes the changes of the shards that the node
// leads, stores restore points while the node leads the meta shard, and measures the archive lag.
//
// # Concurrency
//
// [Service.Run] starts the writing goroutines, and waits for them. Any goroutine may call the other methods.
package archiving
