package adminapi

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// SyncView says when a node syncs its writes to disk.
type SyncView struct {
	// Mode is in force: "always" or "everysec".
	Mode string `json:"mode"`
	// Overruled is the reason if the node always syncs although its setting is everysec.
	Overruled string `json:"overruled,omitempty"`
	// SlowSync is the mean duration of a sync, if syncs dominate the latency of writes and everysec is possible.
	SlowSync time.Duration `json:"slowSync,omitempty"`
}

// ClusterView is the answer of /v1/cluster: the cluster as seen from one node.
type ClusterView struct {
	Cluster string        `json:"cluster"`
	Epoch   katakv.Epoch  `json:"epoch"`
	Self    katakv.NodeID `json:"self"`  // the node that answered
	Ready   bool          `json:"ready"` // every shard takes writes
	// Problem says which shards take no writes.
	Problem  string             `json:"problem,omitempty"`
	Settings placement.Settings `json:"settings"`
	// Problems is everything that needs attention, most urgent first.
	Problems []problems.Problem `json:"problems"`
	// FeatureLevel is that of the cluster. FeatureLevelNote explains why it is lower than what some nodes support.
	FeatureLevel     katakv.FeatureLevel `json:"featureLevel"`
	FeatureLevelNote string              `json:"featureLevelNote,omitempty"`
	// Sync is about the node that answered.
	Sync SyncView `json:"sync,omitzero"`
	// Kept is about the node that answered. /v1/watch omits it.
	Kept KeptData `json:"kept,omitempty"`
	// SentinelMaster is the node that the sentinels name; missing: no client has asked one.
	SentinelMaster katakv.NodeID `json:"sentinelMaster,omitempty"`
	// PreferredNode is the node on which leaders are concentrated; missing: they are spread evenly.
	PreferredNode katakv.NodeID `json:"preferredNode,omitempty"`
	// PendingReplicas is the replication factor that a cluster created with one node gets once it has that many nodes.
	// Until then its replicas are not rebalanced.
	PendingReplicas int `json:"pendingReplicas,omitempty"`
	// MissingPeers are the entries of the answering node's peer list that such a cluster is waiting for.
	MissingPeers []string `json:"missingPeers,omitempty"`
	// Moving counts the shards with a move or a split under way. Planned counts the moves that are still to begin.
	Moving  int `json:"moving"`
	Planned int `json:"planned"`
	// Waiting counts the planned moves that no node has the disk space for, and MissingBytes is their size.
	Waiting      int   `json:"waiting,omitempty"`
	MissingBytes int64 `json:"missingBytes,omitempty"`
	// Moves lists the running moves, the first planned ones, and the first that wait.
	Moves []MoveRow `json:"moves,omitempty"`
	// ArchivedUntil is when the archive last had the changes of all shards. It is missing if that is only seconds ago,
	// or if there is no archive. The nodes say more.
	ArchivedUntil time.Time `json:"archivedUntil,omitzero"`
	// ArchiveVerified is when the archive was last verified, up to a minute late; missing: not known.
	ArchiveVerified time.Time `json:"archiveVerified,omitzero"`
	// FollowedUntil is the time up to which a standby has replicated all writes of its primary cluster; missing: the
	// initial copy of the keys is still running. FollowProblem says why replication has stopped.
	FollowedUntil time.Time `json:"followedUntil,omitzero"`
	FollowProblem string    `json:"followProblem,omitempty"`
	// FollowLeftOut says what a standby does not replicate, and why.
	FollowLeftOut string `json:"followLeftOut,omitempty"`

	Nodes  []NodeRow  `json:"nodes"`
	Shards []ShardRow `json:"shards"`
}

// MoveRow is one replica move of a ClusterView.
type MoveRow struct {
	Move
	State MoveState `json:"state"`
}

// MoveState says how far a move is.
type MoveState string

// The states of a move.
const (
	MoveRunning MoveState = "running"
	MovePlanned MoveState = "planned"
	MoveWaiting MoveState = "waiting" // for disk space
)

// NodeRow is one node of a ClusterView.
type NodeRow struct {
	ID        katakv.NodeID       `json:"id"`
	Zone      string              `json:"zone,omitempty"`
	State     string              `json:"state"` // active, draining or dead
	Weight    int                 `json:"weight"`
	Addresses placement.Addresses `json:"addresses"`
	Replicas  int                 `json:"replicas"`
	Leads     int                 `json:"leads"`             // shards whose last known leader it is
	Silent    bool                `json:"silent,omitempty"`  // the node that answered receives no messages from it
	Lagging   int                 `json:"lagging,omitempty"` // replicas that lack the latest writes
	// Usage is the disk and the load of the node, as it last reported them; missing: not known.
	Usage *placement.NodeUsage `json:"usage,omitempty"`
	// Reindexing counts the replicas that are copying or rebuilding search indexes, or reading recent writes into them.
	Reindexing int `json:"reindexing,omitempty"`
	// DiskNearlyFull says that the node had little disk space left in its latest report.
	DiskNearlyFull bool `json:"diskNearlyFull,omitempty"`
	// SlowDisk and SlowNetwork are present while the node is avoided because it is much slower than its peers.
	SlowDisk    *problems.Slowness `json:"slowDisk,omitempty"`
	SlowNetwork *problems.Slowness `json:"slowNetwork,omitempty"`
	// UnreliableNetwork is present while the node is avoided because its network loses packets or fails repeatedly.
	UnreliableNetwork *problems.Unreliability `json:"unreliableNetwork,omitempty"`
	// ArchivedUntil is set if the archive lacks later changes of shards that the node leads. ArchiveProblem says why.
	ArchivedUntil  time.Time `json:"archivedUntil,omitzero"`
	ArchiveProblem string    `json:"archiveProblem,omitempty"`
	// ClockOffsetSeconds is how far the node's clock is ahead of that of the responding node.
	ClockOffsetSeconds int64 `json:"clockOffsetSeconds,omitempty"`
	// ClockHeldSeconds is a step of the node's clock that key expiry does not follow yet, and ClockStepSeconds its
	// latest step in the last ten minutes. Steps back are negative.
	ClockHeldSeconds int64 `json:"clockHeldSeconds,omitempty"`
	ClockStepSeconds int64 `json:"clockStepSeconds,omitempty"`
	// CertificateExpiry is when the node's TLS certificate chain expires; missing: it has reported none.
	CertificateExpiry time.Time `json:"certificateExpiry,omitzero"`
	// FullDatabases have rejected writes of the node's clients with OOM in the last minute.
	FullDatabases []int `json:"fullDatabases,omitempty"`
	// Refusals are the limits that the node's clients have run into in the last ten minutes, as "command: error".
	Refusals []string `json:"refusals,omitempty"`
	// IndexBuilds is the number of search indexes that the node is building, and IndexedPercent their progress.
	IndexBuilds    int `json:"indexBuilds,omitempty"`
	IndexedPercent int `json:"indexedPercent,omitempty"`
	// Version is the program version that the node last reported; missing: it has reported none. FeatureLevel is the
	// highest that this program supports.
	Version      string              `json:"version,omitempty"`
	FeatureLevel katakv.FeatureLevel `json:"featureLevel"`
}

// ShardRow is one shard of a ClusterView. The meta shard has id 0 and no slots.
type ShardRow struct {
	ID              katakv.ShardID      `json:"id"`
	Slots           *slot.Range         `json:"slots,omitempty"`
	Leader          katakv.NodeID       `json:"leader"`          // the last known one
	PreferredLeader katakv.NodeID       `json:"preferredLeader"` // the node that should lead it
	Replicas        []placement.Replica `json:"replicas"`
	// PinnedLeader is the node that an operator has chosen as the leader, if any.
	PinnedLeader katakv.NodeID `json:"pinnedLeader,omitempty"`
	// Move is the stage of a move: copying, promoted or cancelled; empty: no move is under way.
	Move placement.MoveStage `json:"move,omitempty"`
	// Splitting is set while the shard is being split from another one.
	Splitting bool `json:"splitting,omitempty"`
	// Down is set while the shard takes no writes.
	Down bool `json:"down,omitempty"`
	// Undecided is set while no majority of the replicas has the same state.
	Undecided bool `json:"undecided,omitempty"`
	// LockedSince is since when a transaction has locked keys of the shard. It is missing unless that is long.
	LockedSince time.Time `json:"lockedSince,omitzero"`
	// Usage is the size and load of the shard; missing: not known.
	Usage *placement.Usage `json:"usage,omitempty"`
	// Copy is the progress of the new replica in a move, or of one that is catching up; missing: not known.
	Copy *CopyProgress `json:"copy,omitempty"`
}

// CopyProgress is the progress of copying a replica: it first receives a snapshot, then the log entries after it.
type CopyProgress struct {
	SentBytes     uint64 `json:"sentBytes"`
	LeftBytes     uint64 `json:"leftBytes"` // estimated; both are zero once the snapshot has arrived
	BehindEntries uint64 `json:"behindEntries"`
	// Node has the replica. LogBytes is about the size of the entries that it needs besides the snapshot, and
	// RemainingSeconds the estimated time for both. They are missing if they are unknown.
	Node             katakv.NodeID `json:"node,omitempty"`
	LogBytes         uint64        `json:"logBytes,omitempty"`
	RemainingSeconds uint64        `json:"remainingSeconds,omitempty"`
	// Stalled is set while the snapshot does not advance, or keeps starting again.
	Stalled bool `json:"stalled,omitempty"`
}
