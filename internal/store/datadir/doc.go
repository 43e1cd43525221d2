// Package datadir owns the files of a data directory that identify it: the lock, the identity, the boot counter, the
// cached cluster map, and the marker of a failed disk.
//
//	LOCK            held while a process uses the directory
//	IDENTITY        cluster, node, number of logs, stage, boots so far; JSON with a checksum, replaced atomically
//	MAP             the last cluster map this node has seen; JSON, replaced atomically
//	PEERS           the last start of each other node that this one has seen; JSON with a checksum, replaced atomically
//	JOIN            the token with which an empty directory joins a cluster
//	FAILED          why the node no longer trusts its disk, or that the directory is an old copy or has
//	                diverged. If the file exists, even empty, the node does not start
//	rebuild/        what a recovery is building; before-recovery-ID/ has the files from before (see Rebuild)
//	CONFIGURED      the configuration of the last start, on a node that replaces Redis
//	PASSWORD        the hash of the password that the node has last seen in its watch-password-file
//	ADOPTED         which files of Redis the data was loaded from, and which snapshots were written
//	adoption-*/     what an adoption of those files is building (see adoption.go)
//	RUN-*, STOPPED  by which a single node notices that it was copied, moved or overwritten (stop.go, arrival.go)
//	APPLIED         how far a single node had come at its last snapshot or stop (see applied.go)
//	REFUSED         the id of a refused start of a single node (see refusal.go)
//	replaced-*/     data that a restore has replaced
//	log-N/          the Raft log (raftlog)
//	state/          the state engine (engine/pebble)
//	state/search/   the search indexes, which are derived from it (node/indexing)
//
// An empty directory belongs to no cluster. A directory with a log, a state or a map belongs to a node, and is refused
// without a valid IDENTITY: if it were treated as a new one, the node would forget its votes. A bootstrap therefore
// writes IDENTITY first, with the stage "preparing", then the state, then IDENTITY again.
//
// New directories have one log. Those of earlier releases have as many as the node had cores then: a shard always has
// the same log.
//
// # Concurrency
//
// A Dir has one owner, the node. Its methods must not run at the same time, with these exceptions: Fail,
// [Dir.MarkOldCopy], [Dir.MarkDiverged] and SetPeers may run concurrently with other methods, but two calls of SetPeers
// must not overlap.
package datadir
