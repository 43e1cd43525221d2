package admin

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
)

// estimator estimates the consequences of a plan.
type estimator struct {
	m       *placement.Map // after the change
	leaders map[katakv.ShardID]katakv.NodeID
	survey  usage.Survey
}

func newEstimator(t *router.Topology, next *placement.Map, survey usage.Survey) *estimator {
	e := &estimator{m: next, leaders: make(map[katakv.ShardID]katakv.NodeID, len(t.Leaders)), survey: survey}
	for i, leader := range t.Leaders {
		e.leaders[t.Map.Shards[i].ID] = leader
	}
	return e
}

// size returns the size of a shard in bytes, for the cost of moving it, or nil if it is unknown. A shard that is still
// being split off has not been measured, so it gets a share of its parent's size in proportion to its slots.
func (e *estimator) size(id katakv.ShardID) *int64 {
	if u, ok := e.survey.Shards[id]; ok {
		return &u.Bytes
	}
	s := e.m.Shard(id)
	if s == nil || s.Parent == 0 || !s.Splitting {
		return nil
	}
	u, ok := e.survey.Shards[s.Parent]
	if !ok {
		return nil
	}
	parent := e.m.Shard(s.Parent)
	bytes := u.Bytes * int64(s.Slots.Len()) / int64(s.Slots.Len()+parent.Slots.Len())
	return &bytes
}

// sizes returns the sizes of all shards, as far as they are known.
func (e *estimator) sizes() map[katakv.ShardID]int64 {
	sizes := make(map[katakv.ShardID]int64, len(e.m.Shards))
	for i := range e.m.Shards {
		id := e.m.Shards[i].ID
		if bytes := e.size(id); bytes != nil {
			sizes[id] = *bytes
		}
	}
	return sizes
}

// withSizes returns the moves with the sizes of their shards.
func (e *estimator) withSizes(moves []placement.BeginMove) []adminapi.Move {
	sized := make([]adminapi.Move, len(moves))
	for i := range moves {
		sized[i] = adminapi.Move{BeginMove: moves[i], Bytes: e.size(moves[i].Shard)}
	}
	return sized
}

// cost estimates the bytes that replica moves will copy and how long they will take, or returns nil if a shard's size
// or the copy rate is unknown. The duration is that of the tightest of three bottlenecks: the cluster's limit on
// concurrent moves, the limit on concurrent moves to one target node, and the copy rate of each sending node.
func (e *estimator) cost(moves []adminapi.Move) *adminapi.Cost {
	fastest := e.survey.CopyLimit
	if fastest == 0 { // a node that has just started
		return nil
	}
	c := &adminapi.Cost{}
	sent, taken := map[katakv.NodeID]int64{}, map[katakv.NodeID]int64{}
	for i := range moves {
		move := &moves[i]
		switch {
		// A move without a target only removes a replica, and copies nothing.
		case move.Target == 0:
			continue
		case move.Bytes == nil:
			return nil
		}
		c.Bytes += *move.Bytes
		sent[e.sender(move.Shard)] += *move.Bytes
		taken[move.Target] += *move.Bytes
	}
	c.Seconds = float64(c.Bytes) / (fastest * float64(cmp.Or(e.m.Settings.Moves, controller.DefaultMoves)))
	for _, bytes := range taken {
		c.Seconds = max(c.Seconds, float64(bytes)/(fastest*controller.DefaultNodeMoves))
	}
	for node, bytes := range sent {
		rate, measured := e.survey.CopyRates[node]
		if !measured {
			rate = fastest
		}
		if seconds := float64(bytes) / rate; seconds > c.Seconds {
			c.Seconds, c.Measured = seconds, measured
		}
	}
	c.Seconds = round(c.Seconds)
	return c
}

// sender predicts which node will send a shard's data during a replica move, for the estimate of its duration. That is
// the shard's leader, or an active voter if the leader is unknown or its node is not active, as while it is drained.
func (e *estimator) sender(id katakv.ShardID) katakv.NodeID {
	leader := e.leaders[id]
	if n := e.m.Node(leader); n != nil && n.State == placement.NodeActive {
		return leader
	}
	for _, r := range e.m.Shard(id).Voters() {
		if e.m.Node(r.Node).State == placement.NodeActive {
			return r.Node
		}
	}
	return leader
}

// faultTolerance returns the fault tolerance of a cluster with the map m: how many more nodes can fail, whichever they
// are, while every shard keeps its quorum. Dead and unreachable nodes count as failed already.
func (e *estimator) faultTolerance(m *placement.Map) int {
	least := katakv.MaxReplicas
	for i := range m.Shards {
		voters := m.Shards[i].Voters()
		live := 0
		for _, r := range voters {
			if m.Node(r.Node).State != placement.NodeDead && !slices.Contains(e.survey.Suspects, r.Node) {
				live++
			}
		}
		least = min(least, live-len(voters)/2-1)
	}
	return max(0, least)
}
