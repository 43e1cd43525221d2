// Package bgsave writes snapshots into Redis's files when Redis would: for SAVE, BGSAVE and BGREWRITEAOF, at the save
// points, and at a shutdown. [Schedule] decides when one is due, and a [Saver] takes them one at a time. A
// [Cluster] executes the commands of clients on the savers of all members.
//
// A failed snapshot never stops writes, because they are durable without it.
//
// # Concurrency
//
// Any goroutine may use a Saver or a Cluster. A Saver's own goroutine runs from [Saver.Start] to [Saver.Stop], and is
// the only one that touches the files meanwhile.
package bgsave
