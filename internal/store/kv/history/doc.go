// Package history stores the log entries that a shard has applied, for archives, standby clusters and change data
// capture. A [Writer] appends them, [Read] and [ReadPage] return them, and [Timelines] detect a rollback of the log.
//
// # Timelines
//
// When all nodes are rolled back to a disk snapshot, the cluster keeps its id and reuses log indexes and Raft terms.
// Nothing on the disks shows that. A reader would skip new changes and keep undone ones, and the archive would join the
// two logs. So while a shard has a history, each leader logs a random id, which starts a timeline. A restart always
// causes an election, so an index and its timeline identify the whole log up to there.
//
//   - A timeline ends with its term. The next one includes the new leader's empty entry, which would otherwise hide one
//     undone change.
//   - A replica that does not know a position's timeline may only be lagging, so a strong read decides.
//   - Names in the archive include the timeline, and a small object lists its ancestors, as in PostgreSQL. A restore
//     follows those, so nobody has to detect the rollback, and no base copy is needed. With a running checksum instead,
//     planning a restore would have to read the objects to find their branch.
//
// Each election costs one log entry and one small object. Positions and objects without a timeline (docs/formats.md)
// are not protected.
//
// # Concurrency
//
// A Writer and its Logs belong to the goroutine that applies entries. Reads may run on any goroutine.
package history
