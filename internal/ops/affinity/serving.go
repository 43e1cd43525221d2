package affinity

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// ServingInterval is the time between two steps of [Serving].
	ServingInterval = 100 * time.Millisecond
	// quorumGrace is how long a node keeps its clients without a quorum. The failure detector has already waited 0.9 s,
	// or longer on an overloaded machine.
	quorumGrace = 300 * time.Millisecond
	// electionGrace is longer than an election takes on a busy machine.
	electionGrace = 10 * time.Second
)

// View is what one node knows about its cluster.
type View struct {
	Self katakv.NodeID
	// Map is nil until the node is a member.
	Map     *placement.Map
	Reports []Report
	// Leaderless are the shards whose leader, if they have one, this node does not hear.
	Leaderless []katakv.ShardID
	// Lagging are the nodes with voters that lack log entries.
	Lagging []katakv.NodeID
}

// Refusal is why a node sends clients to other nodes. It is empty if the node serves them.
type Refusal string

// The reasons to refuse clients.
const (
	NoCluster Refusal = "it has not joined its cluster yet"
	NoQuorum  Refusal = "it cannot reach a majority"
	NoLeader  Refusal = "it cannot reach a leader"
	Drained   Refusal = "it is drained"
	Stopping  Refusal = "it is shutting down"
)

// Disconnects reports whether running commands cannot finish either, so that connected clients must go at once.
func (r Refusal) Disconnects() bool { return r == NoQuorum || r == NoLeader }

// Serving decides whether a node accepts clients that could use other nodes instead. The zero value is a node that has
// just started.
type Serving struct {
	// connected is set while the node may have clients.
	connected bool
	// These add up steps instead of reading a clock, so a pause of this process uses up no grace.
	withoutQuorum, withoutLeader time.Duration
}

// Step must be called in each [ServingInterval]. A node begins to serve when it reaches a majority and a leader. It
// then keeps serving through elections and brief suspicions.
func (s *Serving) Step(v *View) Refusal {
	if v.Map == nil {
		return NoCluster
	}
	s.withoutQuorum = extend(s.withoutQuorum, ServingInterval, v.isolatedBy(v.lacksQuorum))
	s.withoutLeader = extend(s.withoutLeader, ServingInterval, v.isolatedBy(v.lacksLeader))
	s.connected = s.withoutQuorum+s.withoutLeader == 0 ||
		s.connected && s.withoutQuorum <= quorumGrace && s.withoutLeader <= electionGrace
	switch self := find(v.Reports, v.Self); {
	case !s.connected && s.withoutQuorum > 0:
		return NoQuorum
	case !s.connected:
		return NoLeader
	case self.Leaving && !self.Postponed:
		return Stopping
	case v.Map.Drained(v.Self):
		return Drained
	}
	return ""
}

// extend returns for how long a condition has held, after another step.
func extend(held, step time.Duration, holds bool) time.Duration {
	if !holds {
		return 0
	}
	return held + step
}

// Isolated reports whether the node lacks a majority or a leader right now.
func (v *View) Isolated() bool {
	return v.Map == nil || v.isolatedBy(v.lacksQuorum) || v.isolatedBy(v.lacksLeader)
}

// isolatedBy reports whether clients are better off elsewhere: all data shards are unusable, or some are and this node
// is in a minority. The majority of a large cluster keeps serving the shards that it has.
func (v *View) isolatedBy(unusable func(*placement.Shard) bool) bool {
	some, all := false, true
	for i := range v.Map.Shards {
		if shard := &v.Map.Shards[i]; shard.ID != katakv.MetaShard {
			lost := unusable(shard)
			some, all = some || lost, all && lost
		}
	}
	return all || some && v.inMinority()
}

// inMinority reports whether this node hears at most half of the nodes that have replicas.
func (v *View) inMinority() bool {
	members, heard := 0, 0
	for i := range v.Reports {
		if r := &v.Reports[i]; v.Map.HasReplicas(r.Node) {
			if members++; r.Heard {
				heard++
			}
		}
	}
	return 2*heard <= members
}

func (v *View) lacksLeader(shard *placement.Shard) bool {
	return slices.Contains(v.Leaderless, shard.ID)
}

// lacksQuorum reports whether this node hears at most half of a shard's voters.
func (v *View) lacksQuorum(shard *placement.Shard) bool {
	voters, heard := 0, 0
	for _, replica := range shard.Replicas {
		if replica.Votes() {
			if voters++; find(v.Reports, replica.Node).Heard {
				heard++
			}
		}
	}
	return 2*heard <= voters
}
