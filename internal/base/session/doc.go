// Package session records which writes and reads a client has seen, by shard. With that, any replica can guarantee
// read-your-writes and monotonic reads, without reads at LevelStrong.
//
// A [Session] maps shards to indexes. Each connection has one. Its portable form is the token, an opaque text that
// outlives the connection, the node and the process. Merging a token into another session transfers its guarantees.
//
// # Bounds
//
// A session lists at most [MaxEntries] shards, the last ones seen, so that tokens stay small in a cluster with
// thousands of shards. Once a shard was dropped, any shard that is not listed may have been seen up to any index. To
// keep the guarantees, replicas then read such a shard at LevelStrong. So clients that use more shards at a time pay
// with requests to leaders.
//
// # Concurrency
//
// A Session is plain data with one caller at a time.
package session
