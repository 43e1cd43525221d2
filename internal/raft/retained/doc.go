// Package retained keeps applied log entries in temporary files, for members of a shard that lack them. A replica's
// window is in memory and small, so without these files a member that was away, or that receives a snapshot under
// steady writes, could never catch up from the log. Followers retain the same entries, so a new leader can continue.
// Unreachable members have a lower limit, because replaying more than the data is slower than a snapshot.
//
// A [Log] is an index in memory, and never touches a file. It hands out one [Job] at a time for that:
//
//	Log.Next     returns the job: close unused files, append entries, read the chunks that members need next
//	Job.Run      outside the core
//	Log.Finish   the index includes the result
//
// # Guarantees
//
//   - The entries of a Log are contiguous. They were committed, so they never change.
//   - Nothing is synced, and nothing is read after a restart. A lost or damaged file only costs a member a snapshot.
//   - A chunk is returned only if its checksum is right. After any error the Log is empty.
//
// # Trade-offs
//
// While a member is behind, the others write each entry once more. Writers are never throttled for it, so a member that
// is slower than the writes catches up only when they ease. The warning that a replica "will need a new snapshot"
// reports that retention has failed.
//
// The other stores of entries do not fit. The history of changes has no terms, and cannot begin in the past. Segments
// of the Raft log mix all shards, and are read at each start. A learner that stores the log during its snapshot would
// not help a member that was away.
//
// # Concurrency
//
// A Log is plain data that belongs to a core. Between Next and Finish, the job and the files belong to the goroutine
// that runs it.
package retained
