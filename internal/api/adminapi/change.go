package adminapi

import "github.com/katakv/katakv/internal/placement"

// Plan is the answer of /v1/cluster/plan and /v1/cluster/apply: a change and its consequences.
type Plan struct {
	// Change names the epoch for which it was planned. It is refused if the cluster map has changed since.
	Change placement.Change `json:"change"`
	// Summary describes the change in one line.
	Summary string `json:"summary"`
	// Splits are the automatic splits that will follow, and Shards is the number of data shards after them. Moves and
	// Nodes refer to those shards.
	Splits []placement.SplitShard `json:"splits"`
	Shards int                    `json:"shards"`
	// Moves are the replicas that will be copied or removed, in about this order.
	Moves []Move `json:"moves"`
	// Waiting are needed too, but no node has the disk space for them. MissingBytes is their size.
	Waiting      []Move `json:"waiting,omitempty"`
	MissingBytes int64  `json:"missingBytes,omitempty"`
	// BySize is set if replicas are placed by their bytes, and not by their number.
	BySize bool `json:"bySize,omitempty"`
	// Least is a lower bound for the number of moves of any plan.
	Least int `json:"least"`
	// Nodes has the replicas and leaders of each node, before and after.
	Nodes []NodeChange `json:"nodes"`
	// Cost is missing while the size of a shard to copy is not known.
	Cost *Cost `json:"cost,omitempty"`
	// Spare is how many nodes may fail meanwhile, whichever they are, until a shard stops.
	Spare int `json:"spare"`
	// Risks say what the operator should know until the change is complete, or after it.
	Risks []string `json:"risks"`
}

// NodeChange is what a plan does to one node.
type NodeChange struct {
	placement.NodeChange
	// Usage is its disk and its load now; missing: not known.
	Usage *placement.NodeUsage `json:"usage,omitempty"`
}

// Move is one move of a plan.
type Move struct {
	placement.BeginMove
	// Bytes is the approximate size of the replica on disk; missing: not known.
	Bytes *int64 `json:"bytes,omitempty"`
}

// Cost is the effort for the copies of a plan.
type Cost struct {
	// Bytes is the amount to copy, estimated by the size of files on disk.
	Bytes int64 `json:"bytes"`
	// Seconds is how long the copies take if client traffic does not slow them down. If Measured is set, it is based on
	// the rates of recent copies, otherwise on the configured limit.
	Seconds  float64 `json:"seconds"`
	Measured bool    `json:"measured"`
}
