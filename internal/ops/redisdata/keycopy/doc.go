// Package keycopy copies all keys of a running server to a [Target], verifies them, replicates later changes, and
// performs the cutover. It is the engine behind packages importer and exporter. Its subpackages handle
// connections (remote), whole values (dump) and paged reads (paging).
//
// # How it works
//
// One step does all the work: read a key's whole value at the source, and write it to the target. The step may be
// repeated at any time, and brings the key to its latest state. A key is read when
//
//   - a pass over all keys reaches it. Passes copy, compare, and look for keys that only the target has;
//   - the source replicates a command on it, or sends a keyspace event. The command itself is not executed, so it does
//     not matter whether the target could: RENAME, MSET, transactions and scripts only name keys. Further changes of
//     a key that is still queued are coalesced.
//
// A large collection would be read too often. So it is read together with its offset in the source's changes, and
// later commands on it are replayed on the target, in order and once. Such a key is called a replayed key. Whenever its
// state at the target is in doubt, it is read again.
//
// A collection whose DUMP would block the source is read in pages, to which the changes in the meantime are applied.
// One that is too large for one command is written under a staging key, which is then renamed.
//
// A KataKV cluster sends small values with its changes, and says which changes took effect together. These values are
// written in the order of the changes, and together where they share a slot or a database.
//
// So an interrupted import loses nothing if it resumes replication at a position before the interruption. If the
// source no longer has what came after that position, all passes begin again. A Redis Cluster is followed at each of
// its masters, and a KataKV cluster, in an export, by its feed of changes at any node. [Load] takes the values
// from an RDB file instead.
//
// # Guarantees
//
//   - Once [Progress].Phase is PhaseFollowing, the target has the state that the source had Lag ago.
//   - The target has a key's old value or its new one, never a part of it, also after a crash.
//   - Transactions are not atomic at the target: until the cutover, its clients may see a part of one.
//   - Nothing is read from a server, and so nothing is deleted for it, before it is known to have the data that the
//     target was copied from. Otherwise the run ends with [ErrSourceChanged]. A failover is followed.
//   - A cutover succeeds only if the servers on which it blocked writes were still the masters afterwards.
//   - A difference is counted only if no change in flight explains it.
//   - Memory is bounded by the batches of the workers, the largest value, and the queued and dirty keys.
//
// # Concurrency
//
// [Run] and [Load] block until their goroutines have ended, and may be called from any goroutine.
//
//	goroutine       receives                              ends
//	follow          the changes of a master               with the run
//	acknowledge     ticks                                 with the connection that follow has
//	watchMasters    ticks                                 with the run
//	work            the keys of its lane                  with the run
//	runJobs         the keys of both sides                with the run
//	reportLag       ticks                                 with the run
//	reportProgress  ticks                                 with the run
//	switchOver      nothing                               when it has ended the run
//
// Locks: run.settling is taken before run.mu, and both run.mu and a lane's before the queue's.
package keycopy
