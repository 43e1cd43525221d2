package events

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
)

// compareNodes logs the membership events between two cluster maps: nodes that were removed, joined or changed their
// state, and a new Sentinel master.
func (l *Log) compareNodes(before, now *placement.Map) {
	for i := range before.Nodes {
		if id := before.Nodes[i].ID; now.Node(id) == nil {
			l.add(Node, "Node %v was removed", id)
		}
	}
	for i := range now.Nodes {
		n := &now.Nodes[i]
		if was := before.Node(n.ID); was == nil {
			l.add(Node, "Node %v joined at %s", n.ID, n.Addresses.Peer)
		} else if was.State != n.State {
			l.add(Node, "Node %v changed from %v to %v", n.ID, was.State, n.State)
		}
	}
	if master := now.Master().ID; master != before.Master().ID {
		l.add(Election, "Node %v became the Sentinel master", master)
	}
}

// shardsByNode collects the shards that one change affects, so that each node causes one event.
type shardsByNode map[katakv.NodeID][]katakv.ShardID

// addEach adds an event for each node. The format takes the node and its shards.
func (l *Log) addEach(kind Kind, format string, shards shardsByNode) {
	for _, node := range slices.Sorted(maps.Keys(shards)) {
		l.add(kind, format, node, problems.List(shards[node]))
	}
}

// compareShards logs the shard splits and replica moves between two cluster maps. A new learner has started copying,
// and a new voter has finished. Moves are grouped by node, so that a rebalance does not log an event for each shard.
func (l *Log) compareShards(before, now *placement.Map) {
	copying, added, removed := shardsByNode{}, shardsByNode{}, shardsByNode{}
	for i := range now.Shards {
		s := &now.Shards[i]
		was := before.Shard(s.ID)
		if was == nil {
			because := ""
			if s.SplitReason != "" {
				because = ", because " + s.SplitReason
			}
			l.add(Move, "Shard %v was split off from %v%s", s.ID, s.Parent, because)
			continue
		}
		for _, r := range s.Replicas {
			switch old, existed := was.ReplicaOn(r.Node); {
			case r.Learner && !existed:
				copying[r.Node] = append(copying[r.Node], s.ID)
			case r.Votes() && (!existed || old.Learner):
				added[r.Node] = append(added[r.Node], s.ID)
			}
		}
		for _, r := range was.Replicas {
			if _, exists := s.ReplicaOn(r.Node); !exists {
				removed[r.Node] = append(removed[r.Node], s.ID)
			}
		}
	}
	l.addEach(Move, "Node %v started copying %s", copying)
	l.addEach(Move, "Node %v finished copying %s", added)
	l.addEach(Move, "Node %v dropped its replica of %s", removed)
}

// compareLeaders logs an election event for each node that has become the leader of shards. It compares by position,
// which is safe because shards are sorted by id, and never removed.
func (l *Log) compareLeaders(before, now *Observation) {
	elected := shardsByNode{}
	for i, leader := range now.Leaders {
		if i < len(before.Leaders) && leader != before.Leaders[i] {
			elected[leader] = append(elected[leader], now.Map.Shards[i].ID)
		}
	}
	l.addEach(Election, "Node %v became leader of %s", elected)
}

// compareProblems logs the problems that were resolved and those that are new. A problem whose kind was present before
// is logged again only if both its summary and its nodes differ, so that a changing count alone does not flood the log.
func (l *Log) compareProblems(before, now []problems.Problem) {
	for _, was := range before {
		if !slices.ContainsFunc(now, func(p problems.Problem) bool { return p.Kind == was.Kind }) {
			l.add(Resolved, "%s", was.Summary)
		}
	}
	for _, p := range now {
		known := func(was problems.Problem) bool {
			return was.Kind == p.Kind && (was.Summary == p.Summary || slices.Equal(was.Nodes, p.Nodes))
		}
		if !slices.ContainsFunc(before, known) {
			l.add(Problem, "%s", p.Summary)
		}
	}
}
