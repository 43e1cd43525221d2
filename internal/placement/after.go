package placement

import (
	"slices"

	"github.com/katakv/katakv"
)

// After returns the map as it will be once plan is carried out, all moves under way have finished, and every shard has
// the leader that [PlanLeaders] then chooses. The result is a forecast that no majority has agreed on: it keeps the
// epoch of m, and the real map may give its new replica ids to other replicas.
func After(m *Map, plan []BeginMove) *Map {
	after := *m
	after.Shards = slices.Clone(m.Shards)
	for i := range after.Shards {
		after.endMove(&after.Shards[i])
	}
	for _, b := range plan {
		s := after.Shard(b.Shard)
		s.Replicas = slices.DeleteFunc(s.Replicas, func(r Replica) bool { return r.Node == b.Source })
		if b.Target != 0 {
			s.Replicas = append(s.Replicas, Replica{ID: after.NextReplica, Node: b.Target})
			after.NextReplica++
		}
	}
	for i := range after.Shards {
		s := &after.Shards[i]
		if _, ok := s.ReplicaOn(s.Leader); !ok {
			s.Leader = 0
		}
	}
	for _, l := range PlanLeaders(&after) {
		after.Shard(l.Shard).Leader = l.Node
	}
	for i := range after.Shards {
		if s := &after.Shards[i]; s.Leader == 0 { // none of its replicas is on an active node
			s.Leader = s.Replicas[0].Node
		}
	}
	return &after
}

// endMove changes s, for a forecast, to the state after its replica move has finished or been cancelled: only the
// resulting voters remain. It builds a new list of replicas, because the real map shares the old one.
func (m *Map) endMove(s *Shard) {
	nodes := m.nodesAfterMove(s)
	var replicas []Replica
	for _, r := range s.Replicas {
		if slices.Contains(nodes, r.Node) {
			replicas = append(replicas, Replica{ID: r.ID, Node: r.Node})
		}
	}
	s.Replicas, s.Move = replicas, nil
}

// Summary describes a plan to operators.
type Summary struct {
	Moves int `json:"moves"`
	// Minimum is a lower bound for the moves of any plan that evens out the numbers of replicas.
	Minimum int          `json:"minimum"`
	Nodes   []NodeChange `json:"nodes"`
}

// NodeChange is what a plan does to one node.
type NodeChange struct {
	ID     katakv.NodeID `json:"id"`
	State  NodeState     `json:"state,omitempty"`
	Arrive int           `json:"arrive"` // replicas that come to the node
	Leave  int           `json:"leave"`  // replicas that leave it
	Before Load          `json:"before"` // once all moves under way have finished
	After  Load          `json:"after"`
}

// Load counts what a node holds and leads.
type Load struct {
	Replicas int `json:"replicas"`
	Leads    int `json:"leads"` // shards that it should lead
	// Bytes is the size of the replicas, as far as their shards are measured.
	Bytes int64 `json:"bytes"`
}

// Summarize shows operators the effect of a rebalancing plan: for each node, how many replicas arrive and leave, and
// how many it holds and leads before and after. plan has the moves of [PlanMoves] for m and the shards' sizes. Leaders
// are those of [PlanLeaders].
func Summarize(m *Map, plan []BeginMove, sizes map[katakv.ShardID]int64) Summary {
	summary := Summary{Moves: len(plan), Minimum: fewestMoves(m), Nodes: make([]NodeChange, len(m.Nodes))}
	rows := make(map[katakv.NodeID]*NodeChange, len(m.Nodes))
	for i := range m.Nodes {
		summary.Nodes[i] = NodeChange{ID: m.Nodes[i].ID, State: m.Nodes[i].State}
		rows[m.Nodes[i].ID] = &summary.Nodes[i]
	}
	for _, b := range plan {
		if b.Source != 0 {
			rows[b.Source].Leave++
		}
		if b.Target != 0 {
			rows[b.Target].Arrive++
		}
	}
	after := After(m, plan)
	for i := range m.Shards {
		rows[m.Shards[i].Leader].Before.Leads++
		rows[after.Shards[i].Leader].After.Leads++
		for _, n := range m.nodesAfterMove(&m.Shards[i]) {
			rows[n].Before.Replicas++
			rows[n].Before.Bytes += sizes[m.Shards[i].ID]
		}
		for _, r := range after.Shards[i].Replicas {
			rows[r.Node].After.Replicas++
			rows[r.Node].After.Bytes += sizes[m.Shards[i].ID]
		}
	}
	return summary
}

// fewestMoves returns a lower bound for the number of replica moves of any rebalancing plan, which operators see next
// to the actual number. A replica must arrive for each one that a shard lacks or a node has above its share, and for
// each one that a node has below its share. A shard with more replicas than it should have needs a move for each to
// remove.
func fewestMoves(m *Map) int {
	p := newPlanner(m)
	if len(p.nodes) == 0 {
		return 0
	}
	if p.m.Growth.Replicas > 0 || p.keepsSoleVoters { // nodes get no shares, and no planned move is optional
		return len(Plan(m))
	}
	fewest := 0
	for _, g := range p.groups() {
		fewest += p.fewestMoves(&g)
	}
	return fewest
}

// fewestMoves returns a lower bound for the replica moves that balance a group of shards with the same replication
// factor. It is the moves that only remove a replica, plus the replicas that must be created.
func (p *planner) fewestMoves(g *group) int {
	load := make([]int, len(p.nodes))
	missing, surplus, removed := 0, 0, 0
	for i := range g.shards {
		nodes := p.m.nodesAfterMove(&g.shards[i])
		active := p.positions(nodes)
		for _, n := range active {
			load[n]++
		}
		missing += max(0, g.replicas-len(active))
		surplus += max(0, len(active)-g.replicas)
		removed += max(0, len(nodes)-p.m.WantedVoters(g.shards[i].ID))
	}
	tooMuch, tooLittle := 0, 0
	for n, s := range newSharing(p.nodes, len(g.shards), g.replicas).divide(len(g.shards) * g.replicas) {
		tooMuch += max(0, load[n]-s.most)
		tooLittle += max(0, s.least-load[n])
	}
	// One new replica can fix several of these counts at once, so they give a maximum, not a sum. Dropping a shard's
	// surplus replica relieves an overloaded node without a new one.
	return removed + max(missing, missing+tooMuch-surplus, tooLittle)
}
