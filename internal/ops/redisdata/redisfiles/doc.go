// Package redisfiles finds and opens the files that a Redis would load, recognizes their contents later, and replaces
// them by snapshots.
//
// All files of a [Set] are open, so they stay readable after the process has dropped its privileges. Only a [Publisher]
// writes. Its [Record] lets a later start tell its snapshots from files that the user or a Redis has put there, and
// lists the files that it has [Kept] before it replaced them. While the files may lack writes, [Publisher.Guard] keeps
// Redis from starting with them. It adds a line to the AOF manifest, which Redis reads even without appendonly, so the
// data files stay valid backups. A copy of a running volume looks like a killed one, and has the line too.
//
// # Recognizing a restore
//
// Users keep their Redis backup scripts, which copy dump.rdb, the AOF or the whole volume, and restore by putting files
// back. KataKV's data is usually newer than any such file. So a start must tell a restore from its own old snapshot,
// and never roll back by itself. Package bgsave decides when snapshots are written.
//
//   - Each snapshot's hash is recorded before the file gets its name. So after any crash, an unknown file was put there
//     by someone else.
//   - An unknown file is loaded without a question only if no write is lost that Redis would have kept. A wrong guess
//     is harmless, because replaced data and files are kept, at the price of disk space.
//   - Inodes decide whether a file has arrived after the stop, since the usual chown -R changes all ctimes. But gVisor
//     renumbers files at each start, so a snapshot is recognized by its hash, mtime and birth time.
//   - A data directory belongs to a dbfilename and its listeners. A second server differs in both, and a renamed one in
//     only one.
//   - A stop lists the node's files and each shard's progress. That reveals a copy unpacked over newer files, and a
//     truncated log that would otherwise pass for a crash. The list names the number of the start, which every release
//     raises, so no run leaves a stale one in force.
//   - The AOF is a base file and an empty increment, because the log has no commands to append. The increment has an
//     unused number, since an old backup may still have number 1.
//
// # Concurrency
//
// Any number of goroutines may read a [File]. A Publisher has one user at a time.
package redisfiles
