// Package dirtykeys records a replica's dirty keys: the changed keys that a search index has not seen yet.
//
// A [Writer] appends dirty keys to the engine batch that makes the changes, so a crash loses both or neither. [Read]
// returns the dirty keys after a log index, or [ErrGap] unless it can prove that they are complete. Anything that
// changes a replica without the Writer, such as a snapshot or a recovery, leaves a gap and needs no code of its own.
//
// Dirty keys are local to a node: checksums, snapshots and backups leave them out.
//
//	'n' shard(u64) 0 0(u64)       replica, last applied index, index up to which blocks are trimmed (uvarints)
//	'n' shard(u64) 1 scope(u64)   the index after which the scope's keys are recorded (uvarint)
//	'n' shard(u64) 2 index(u64)   a block: the dirty keys of one batch, which ended at that index
//
// A dirty key is stored as a record's engine key and an empty string, or the start and end of a deleted range. Each
// string follows its length (uvarint).
//
// # Concurrency
//
// A Writer and its [Log]s belong to one core. A [Filter] is immutable. Read needs an engine snapshot.
package dirtykeys
