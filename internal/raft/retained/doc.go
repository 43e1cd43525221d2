// Package retained keeps applied log entries in temporary files, for members of a shard that lack them. A replica's
// window is in memory and small, so without these files a member that was away, or that receives a snapshot under
// steady writes, could never catch up from the log.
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
// # Concurrency
//
// A Log is plain data that belongs to a core. Between Next and Finish, the job and the files belong to the goroutine
// that runs it.
package retained
