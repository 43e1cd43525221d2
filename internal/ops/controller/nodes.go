package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// NewLiveness combines the failure detectors of all reachable nodes: a node is Silent if more than half of the nodes
// suspect it. Nodes that the map declares dead do not count towards the total. So the controller does not act on a
// network fault that only its own node sees.
//
// suspects are the nodes that this node does not hear, and heard those that it hears. suspectsOf returns the suspects
// of a node in heard.
func NewLiveness(
	m *placement.Map, suspects, heard []katakv.NodeID, suspectsOf func(katakv.NodeID) []katakv.NodeID,
) Liveness {
	votes := make(map[katakv.NodeID]int, len(suspects))
	for _, id := range suspects {
		votes[id]++
	}
	for _, id := range heard {
		for _, suspect := range suspectsOf(id) {
			votes[suspect]++
		}
	}
	voters := 0
	for i := range m.Nodes {
		if m.Nodes[i].State != placement.NodeDead {
			voters++
		}
	}
	l := Liveness{Suspects: suspects, Heard: heard}
	for i := range m.Nodes {
		if id := m.Nodes[i].ID; 2*votes[id] > voters {
			l.Silent = append(l.Silent, id)
		}
	}
	return l
}

// recordSilence stores the current liveness, and records since when this node has suspected each unreachable peer. That
// time decides when a peer is declared dead. It follows only this node's failure detector, since the majority's view
// may flap when many nodes are slow, and would keep restarting the timer.
func (c *Controller) recordSilence(liveness Liveness) {
	silentSince := make(map[katakv.NodeID]time.Duration, len(liveness.Suspects))
	for _, id := range liveness.Suspects {
		since, known := c.silentSince[id]
		if !known {
			since = c.now
		}
		silentSince[id] = since
	}
	c.silentSince, c.liveness = silentSince, liveness
}

// isLive reports whether the node counts as alive: no majority suspects it at the moment.
func (c *Controller) isLive(id katakv.NodeID) bool { return !slices.Contains(c.liveness.Silent, id) }

// isHeard is stricter than isLive: it reports whether neither a majority nor this node suspects the node at the moment.
func (c *Controller) isHeard(id katakv.NodeID) bool {
	return c.isLive(id) && !slices.Contains(c.liveness.Suspects, id)
}

// countHeard counts the active nodes of the map that are reachable. Decisions to grow the cluster use this count,
// because the map may still list nodes that were discarded without being removed.
func (c *Controller) countHeard(m *placement.Map) int {
	heard := 0
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.State == placement.NodeActive && c.isHeard(n.ID) {
			heard++
		}
	}
	return heard
}

// updateNodeStates declares nodes dead that this node has not heard for too long and that a majority does not hear
// either. It declares dead nodes active that are heard again, and removes those that have been replaced.
func (c *Controller) updateNodeStates(d *pendingChanges) {
	if c.m.Settings.Hold {
		return
	}
	limit := cmp.Or(c.m.Settings.DeadAfter, placement.DefaultDeadAfter)
	for i := range c.m.Nodes {
		n := &c.m.Nodes[i]
		since, silent := c.silentSince[n.ID]
		switch {
		case n.State == placement.NodeActive && silent && c.now-since >= limit && !c.isLive(n.ID):
			d.add(placement.Change{SetNodeState: &placement.SetNodeState{ID: n.ID, State: placement.NodeDead}})
		case n.State == placement.NodeDead && c.isLive(n.ID) && slices.Contains(c.liveness.Heard, n.ID):
			d.add(placement.Change{SetNodeState: &placement.SetNodeState{ID: n.ID, State: placement.NodeActive}})
		case n.State == placement.NodeDead && hasSuccessor(c.m, n) && !c.m.HasReplicas(n.ID):
			d.add(placement.Change{RemoveNode: &placement.RemoveNode{ID: n.ID}})
		}
	}
}
