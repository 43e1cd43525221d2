// Package notes records which keys of a replica have changed, so that search indexes can follow them.
//
// A [Writer] appends notes to the engine batch that makes the changes, so a crash loses both or neither. [Read] returns
// the notes after a log index, or [ErrGap] unless it can prove that they are complete. Anything that changes a replica
// without the Writer, such as a snapshot or a recovery, leaves a gap and needs no code of its own.
//
// Notes are local to a node: checksums, snapshots and backups leave them out.
//
//	'n' shard(u64) 0 0(u64)       replica, last applied index, index up to which blocks are trimmed (uvarints)
//	'n' shard(u64) 1 scope(u64)   the index after which the scope's keys are noted (uvarint)
//	'n' shard(u64) 2 index(u64)   a block: the notes of one batch, which ended at that index
//
// A note is a record's engine key and an empty string, or the start and end of a deleted range. Each string follows its
// length (uvarint).
//
// # Concurrency
//
// A Writer and its [Log]s belong to one core. A [Filter] is immutable. Read needs an engine snapshot.
package notes
