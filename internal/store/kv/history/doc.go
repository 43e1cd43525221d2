// Package history stores the log entries that a shard has applied, for archives, standby clusters and change data
// capture. A [Writer] appends them, [Read] and [ReadPage] return them, and [Timelines] detect a rollback of the log.
//
// # Concurrency
//
// A Writer and its Logs belong to the goroutine that applies entries. Reads may run on any goroutine.
package history
