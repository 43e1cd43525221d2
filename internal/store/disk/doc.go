// Package disk makes data durable, and tells a full disk from one that can no longer be trusted.
//
// A write that did not fit can be repeated when there is space, and a file that could not be opened can be opened when
// others are closed. A failed sync cannot be repeated, whatever its cause: the operating system marks the pages that it
// could not write as clean. The next sync succeeds, and readers get data from memory that is on no disk.
//
// A [SyncedWriter] is for logs: many small writes, each followed by a sync. A [ReadQueue] is for many small reads of
// more data than the kernel can cache.
//
// # Concurrency
//
// File systems and files of this package may be used by as many goroutines as those that they wrap, a SyncedWriter by
// one at a time, a ReadQueue by any number.
package disk
