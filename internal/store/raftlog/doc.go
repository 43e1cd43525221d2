// Package raftlog is the append-only, segmented Raft log that all replicas of one core share. It is the write-ahead log
// of the store: what [Log.Append] acknowledged is on the disk.
//
// Use: [Open] a directory and pass the [Recovered] replicas to the core. Then call Append with the updates of each pass
// of the core, [Log.Release] when the state engine has flushed entries, and [Log.Tidy] when there is nothing to append.
//
// # Guarantees
//
//   - Append is atomic: per call if the call fits into MaxRecordBytes, else per [Update]. After a crash an atomic
//     unit is there whole or not at all. So a HardState and its entries are never separated.
//   - A crash loses nothing that Append acknowledged.
//   - Open cuts a torn tail, which is a batch that was never acknowledged, but only beyond the last offset that is
//     known to be synced. Every batch contains its own offset, and everything before that offset was synced before the
//     batch was written. Tidy writes an empty batch to an idle log, so that the last batch is known to be synced too.
//     Invalid data before that offset is damage: Open changes nothing and returns a [DamagedError]. A missing segment
//     is damage as well, even the newest one: a segment is sealed only when its successor is durable.
//   - A failed write or sync is final, also when the disk is full: every later call returns the same error. Nothing
//     is retried, because the page cache can no longer be trusted.
//   - The Commit of a recovered HardState is never above the last index that the log knows.
//
// # Deferred syncs
//
// After [Log.DeferSyncs], Append leaves entries of data shards in the page cache, and the guarantees above apply to
// what [Log.Sync] has covered. A crash of the process still loses nothing. A power failure leaves a prefix of the
// appends: each batch records how much before it was unsynced, and Open cuts the log at the first invalid batch that no
// later one knows to be synced. Terms, votes, snapshot marks, tombstones and the meta shard are synced at once, with
// everything before them. Apart from those, the writer waits for the disk only to create or remove a segment.
//
// # How space is reclaimed
//
// Whole segments are removed, the oldest first. A record is live if it is a replica's latest HardState or snapshot
// mark, or an entry that was neither truncated nor released. The entry at the released index stays live, so that its
// term can be compared with the state engine's after a restart. When little is live in the oldest segment, its live
// records are appended again, marked as moved. The segment is removed after they are synced and a synced batch has
// named its successor as the oldest segment needed.
//
// During recovery a moved record only fills a gap; it never truncates or replaces anything. That is enough because
// segments are removed oldest first: when the original of a moved record is gone, everything that the original had
// replaced is gone too. For the same reason a tombstone is never moved: when its segment is the oldest, no older
// records of the replica exist.
//
// New segments are zeroed files or recycled old segments, so that the sync of an append need not write metadata. One
// KiB and its fdatasync on ext4 (BenchmarkPreallocation): no preparation 0.20 ms, fallocate 0.20 ms (it leaves
// unwritten extents, each converted through the journal), zeroed 0.14 ms, recycled 0.14 ms. Recycling saves the
// zeroing, so two to eight removed segments are kept as spares. A log that has none zeroes one in small steps, before
// it needs it. Each batch names its segment, so recovery skips the old records of a recycled one. Preparation gains
// nothing on btrfs and ZFS.
//
// # Direct writes
//
// All shards of a core share one sync per batch. The log uses Pebble's vfs, so that simulated crashes hit it and the
// engine alike.
//
// fdatasync blocks a thread, which Go's scheduler notices so late that a node with one CPU idles. So on ext4 and XFS, a
// [disk.SyncedWriter] submits a direct, synchronous write (O_DIRECT, O_DSYNC) with io_submit, and Go's poller waits for
// it. Batches are copied into aligned memory for that, and new entries are not in the page cache. The log falls back to
// fdatasync for batches over 1 MiB, on other file systems, and where the kernel refuses; strace -c shows which is in
// use.
//
// RWF_DSYNC and blocking direct writes cost as much as fdatasync. io_uring is no faster, and containers usually forbid
// it. io_submit as a raw system call saves CPU time, but hangs the whole process on a frozen file system.
//
// # Concurrency
//
// Appending, DeferSyncs, Sync and UnsyncedBytes may be called from any goroutine, and all other methods from one at a
// time. A Log starts no goroutines. Append, Tidy and Sync block on the disk and cannot be cancelled. Sync holds
// unsynced.turn meanwhile, and takes only the leaf lock unsynced.mu under it.
//
// # What it leaves to others
//
// Locking the data directory, the marker that keeps a node with a failed disk from starting, raising a recovered Commit
// to the applied index, and what to do with a damaged log: every replica in it is suspect.
package raftlog
