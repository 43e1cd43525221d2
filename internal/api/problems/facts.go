package problems

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// Facts is what one node knows about the cluster at one time.
type Facts struct {
	Now      time.Time
	Settings placement.Settings
	Nodes    []Node
	Shards   []Shard
	Moves    Moves
	Standby  Standby
	// FeatureLevelNote says why the feature level is lower than some node supports.
	FeatureLevelNote string
	// UpgradeAdvice is set while the observer serves no data, because the feature level is below its minimum.
	UpgradeAdvice string
	// MissingPeers are the listed nodes that must join before the data is replicated.
	MissingPeers []string
}

// Node is the condition of one node. Zero values mean healthy, or unknown.
type Node struct {
	ID                          katakv.NodeID
	Unreachable, Dead, Draining bool
	DiskNearlyFull              bool
	Replicas, LaggingReplicas   int
	Version                     string
	// Label names the node in texts. If it is empty, the id does.
	Label string
	Zone  string
	// ClockOffset is how far the node's wall clock is ahead of the observer's.
	ClockOffset       time.Duration
	CertificateExpiry time.Time
	// ClockHeld is a step of the node's wall clock that key expiry does not follow yet, and ClockStep a recent one.
	ClockHeld, ClockStep time.Duration
	// ArchivedUntil is set if the archive lacks later changes of shards that the node leads.
	ArchivedUntil time.Time
	ArchiveError  string
	// FullDatabases have recently rejected writes of the node's clients.
	FullDatabases []int
	// Refusals describe the limits that the node's clients have recently run into.
	Refusals []string
	// SlowDisk and SlowNetwork are set while the node is avoided because it is much slower than its peers.
	SlowDisk, SlowNetwork *Slowness
	// UnreliableNetwork is set while the node is avoided because its network loses packets or fails repeatedly.
	UnreliableNetwork *Unreliability
}

// Slowness describes a slow disk or network.
type Slowness struct {
	// LatencyMillis is the typical duration of a log write or round trip; zero: it is fast again, but not for long yet.
	LatencyMillis int64 `json:"latencyMillis"`
}

// Unreliability describes a network that loses packets or fails repeatedly. If both fields are zero, it has lost
// packets until recently.
type Unreliability struct {
	// LossPercent is the share of packets that are lost; zero: too few to avoid the node.
	LossPercent uint32 `json:"lossPercent"`
	// Outages is how often the node has recently lost contact with its peers; zero: too seldom to avoid the node.
	Outages uint32 `json:"outages"`
}

func (n *Node) down() bool { return n.Unreachable || n.Dead }

// Shard is the condition of one shard.
type Shard struct {
	ID       katakv.ShardID
	Replicas []placement.Replica
	// Unavailable is set while the shard accepts no writes, and Diverged while no majority of its replicas is equal.
	Unavailable, Diverged bool
	// IsCopying is set while one of its replicas receives a snapshot.
	IsCopying bool
	// StalledCopyTo is the node to which a snapshot makes no progress, or zero.
	StalledCopyTo katakv.NodeID
	// LockedSince is set if a transaction has held locks for unusually long.
	LockedSince time.Time
}

// Moves counts the replica moves that run, and those that wait for MissingBytes of disk space.
type Moves struct {
	Running, Waiting int
	MissingBytes     int64
}

// Standby is the state of replication from a primary cluster.
type Standby struct {
	// ReplicatedUntil is zero during the base copy.
	ReplicatedUntil time.Time
	Error, Excluded string
}

// cluster adds to the facts what several rules need.
type cluster struct {
	*Facts
	down   map[katakv.NodeID]bool
	labels map[katakv.NodeID]string
}

func newCluster(facts *Facts) *cluster {
	c := &cluster{Facts: facts, down: map[katakv.NodeID]bool{}, labels: map[katakv.NodeID]string{}}
	for i := range facts.Nodes {
		c.labels[facts.Nodes[i].ID] = facts.Nodes[i].Label
	}
	for _, id := range c.nodes((*Node).down) {
		c.down[id] = true
	}
	return c
}

func (c *cluster) nodes(match func(*Node) bool) (ids []katakv.NodeID) {
	for i := range c.Nodes {
		if match(&c.Nodes[i]) {
			ids = append(ids, c.Nodes[i].ID)
		}
	}
	return ids
}

func (c *cluster) shards(match func(*Shard) bool) (ids []katakv.ShardID) {
	for i := range c.Shards {
		if match(&c.Shards[i]) {
			ids = append(ids, c.Shards[i].ID)
		}
	}
	return ids
}

// voters counts a shard's voting replicas: all, those on running nodes, and those of the latter with intact data.
func (c *cluster) voters(s *Shard) (all, live, intact int) {
	for _, r := range s.Replicas {
		if !r.Votes() {
			continue
		}
		all++
		if !c.down[r.Node] {
			live++
			if !r.Quarantined {
				intact++
			}
		}
	}
	return all, live, intact
}

// margin returns how many more replicas a shard can lose and keep its quorum. It is negative without a quorum.
func (c *cluster) margin(s *Shard) int {
	all, live, _ := c.voters(s)
	return live - all/2 - 1
}

func (c *cluster) quorumLost() bool {
	return len(c.shards(func(s *Shard) bool { return c.margin(s) < 0 })) > 0
}

// missingNodes returns how many more nodes the replication factor needs.
func (c *cluster) missingNodes() int {
	return max(0, c.Settings.Replicas-len(c.nodes(func(n *Node) bool { return !n.down() && !n.Draining })))
}
