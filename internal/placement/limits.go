package placement

import (
	"time"

	"github.com/katakv/katakv"
)

const (
	// DefaultDeadAfter is longer than a restart, an upgrade of a machine and most mistakes, since replacing a dead node
	// copies all its data.
	DefaultDeadAfter = 5 * time.Minute

	// MinDeadAfter is longer than a busy machine delays its nodes.
	MinDeadAfter = 2 * time.Second

	// DefaultAuditEvery finds damage before a second replica is likely to be damaged too. It makes each node read all
	// its data once a day.
	DefaultAuditEvery = 24 * time.Hour

	// MinAuditEvery is short enough to try audits out.
	MinAuditEvery = 10 * time.Second

	// MinSplitBytes is where the fixed size of the files begins to matter in what is measured.
	MinSplitBytes = 1 << 20

	// MaxMoves bounds the moves at a time: with more, each would only wait for the others.
	MaxMoves = 1024
)

// Bounds on what a map may hold, checked by [Map.Validate] and before decoding.
const (
	// MaxMapBytes bounds an encoded map. A map with one slot a shard, a joint configuration for each and long ids stays
	// below it. A decoder needs a small multiple of it in memory.
	MaxMapBytes = 16 << 20

	// MaxChangeBytes bounds an encoded change. A restore or a standby sets all users of a map in one change.
	MaxChangeBytes = MaxMapBytes

	// MaxAddressBytes bounds one address: the longest host name (253), a colon and a port.
	MaxAddressBytes = 260

	// MaxZoneBytes bounds a zone's name, which is shown in tables.
	MaxZoneBytes = 64

	// MaxTokenBytes bounds the token of a joining node: any UUID or hash fits in as text.
	MaxTokenBytes = 128

	// MaxWeight bounds a node's weight, so that sums of weights cannot overflow anywhere.
	MaxWeight = 1000
)

// metaReplicas lets the cluster survive the loss of one node with the cluster map intact, even if the data has fewer
// replicas. Two would be worse than one, because a majority of two is both.
const metaReplicas = 3

// shardsPerNode lets the shards of a lost node be spread over several others. More shards cost more, because each log
// entry and message carries less: with 48 shards instead of 12, a write in a cluster of three nodes takes a seventh
// more CPU time, in a pipeline a third more.
const shardsPerNode = 4

// smallClusterShards is the number of shards of a new small cluster. Three, four or six nodes can lead equally many of
// them.
const smallClusterShards = 12

// DefaultShards returns the number of data shards of a new cluster with that many nodes.
func DefaultShards(nodes int) int {
	return min(max(smallClusterShards, shardsPerNode*nodes), katakv.MaxShards)
}
