package adminapi

import (
	"github.com/katakv/katakv"
)

// Audit is the answer of /v1/audit and /v1/cluster/audit: the result of a shard's last audit so far.
type Audit struct {
	Shard katakv.ShardID `json:"shard"`
	// Index is the log index at which the replicas are compared; zero: the shard's leader knows of no audit.
	Index katakv.Index `json:"index"`
	// Complete says that all voters have reported their checksum. Undecided says that no majority of them agrees.
	Complete  bool           `json:"complete"`
	Undecided bool           `json:"undecided"`
	Replicas  []AuditReplica `json:"replicas"`
}

// AuditReplica is a voter of the audited shard.
type AuditReplica struct {
	Replica katakv.ReplicaID `json:"replica"`
	Node    katakv.NodeID    `json:"node,omitempty"`
	// Checksum has 16 hexadecimal digits. It is empty until the replica has reported it.
	Checksum string `json:"checksum,omitempty"`
	Differs  bool   `json:"differs"` // from the majority
	// DamagedIndexes says that the replica has found damage in its search indexes, and is replacing them.
	DamagedIndexes bool `json:"damagedIndexes,omitempty"`
}
