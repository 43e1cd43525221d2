// Package replica implements one member of a shard's Raft group. It evaluates writes and proposes their effects, keeps
// the replies until the log decides the fate of each entry, answers linearizable reads, and turns Raft's Ready into
// durable updates, messages and applied entries.
//
// The core drives a [Replica] in passes:
//
//	Submit, Step, Tick, ...   events, in any number
//	Collect                   evaluates and proposes queued writes, drains Raft's Ready, applies committed entries
//	                          to a kv.Writer
//	(the core commits the writer: one engine batch for all its replicas)
//	Finish                    tells Raft what was applied, answers callers, runs reads that became ready
//
// It calls [Replica.Durable] when the log batch that Collect filled is on disk. A replica appends everything that
// others must do for it to an [Output].
//
// # Components
//
// Each component owns its state, and none refers to the Replica. [Replica.connect] shows what each depends on.
//
//	requests     writePath, readPath, WritePause, tracer
//	leadership   Election, Lease, Handover, quiescence
//	maintenance  membership, splitter, Snapshots, Retention, History, Auditor
//	below all    raftNode: Raft, the log in memory, and the shard's state
//
// # Guarantees
//
//   - The operations of a completion without an error were applied, and their entry is durable on a majority,
//     unless it is a [Completion.Provisional].
//   - CodeNotLeader and CodeTryAgain mean that the operations were not and will not be applied.
//   - CodeUnknown means that the log could not decide whether they were applied.
//   - The stamps of entries, which move the shard's clock, advance at half to twice the speed of the leader's monotonic
//     clock, whatever its wall clock shows.
//   - Reads at LevelStrong reflect every write acknowledged before they were submitted. A quorum confirms the leader's
//     commit index (Raft thesis 6.4) with a context that was never used before, in a term in which the leader has
//     committed an entry. A follower asks the leader for that index, and waits until it has applied it.
//   - A [ReadLease] published in Config.ReadLeases describes the state that the engine holds. Reads under it
//     reflect every write acknowledged before its expiry was compared with the clock.
//   - Reads at LevelSession reflect the index that they name. Reads at LevelBounded reflect everything acknowledged
//     longer ago than their bound. What this replica cannot answer in time it refuses with CodeNotLeader.
//   - The age in a completion is never lower than the real age of its replies.
//
// # Raft library
//
// Consensus is go.etcd.io/raft/v3, at least v3.7.0, through RawNode with AsyncStorageWrites, PreVote and CheckQuorum.
// Unlike hashicorp/raft, it opens no files and starts no goroutines, so a whole cluster can run from a seed. The log,
// transport, snapshots, liveness and leases are KataKV's own.
//
// HasReady and Ready allocate, so a pass calls each once per changed shard. Election timeouts come from
// crypto/rand.Reader, which the simulator replaces. After an upgrade of the library, check the behaviors that
// docs/internals/protocols.md lists, and that simulated runs are unchanged. Reconsider the choice if RawNode dominates
// CPU profiles.
//
// # Concurrency
//
// A Replica is plain data with one caller, its core. It holds no goroutine, lock, clock or file.
package replica
