// Package bgsave writes snapshots into Redis's files when Redis would: for SAVE, BGSAVE and BGREWRITEAOF, at the save
// points, and at a shutdown. [Schedule] decides when one is due, and a [Saver] takes them one at a time. A
// [Cluster] executes the commands of clients on the savers of all members.
//
// A failed snapshot never stops writes, because they are durable without it.
//
// # Design
//
// A snapshot is the RDB export, run in the node's own process and published by package redisfiles. The AOF is such a
// snapshot too, and is up to a minute old.
//
//   - Only what saves in Redis replaces dump.rdb, which may be the last copy of flushed data.
//   - SAVE succeeds only when all members have saved, because the client cannot know whose volume it has reached.
//   - Backups reach a node without an HTTP port by KATA HTTP. Answering HTTP directly on the Redis port would let web
//     pages read the data.
//
// Streaming SYNC without a file would fix the RDB version too early, and let a slow client pin old data. REPLICAOF
// between nodes would have to obey NO ONE without a quorum.
//
// # Concurrency
//
// Any goroutine may use a Saver or a Cluster. A Saver's own goroutine runs from [Saver.Start] to [Saver.Stop], and is
// the only one that touches the files meanwhile.
package bgsave
