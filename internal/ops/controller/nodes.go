package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// NewLiveness counts which nodes a majority does not hear; dead nodes do not belong to that majority. suspects are the
// nodes that this node does not hear, heard those that it hears. suspectsOf returns the nodes that a node in heard does
// not hear.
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

// recordSilence records since when this node has not heard others. The majority's view does not count here, since it
// may change back and forth when many nodes are slow.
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

// isLive reports whether no majority misses the node at the moment.
func (c *Controller) isLive(id katakv.NodeID) bool { return !slices.Contains(c.liveness.Silent, id) }

// isHeard reports whether neither this node nor a majority misses the node at the moment.
func (c *Controller) isHeard(id katakv.NodeID) bool {
	return c.isLive(id) && !slices.Contains(c.liveness.Suspects, id)
}

// countHeard counts the active nodes that are heard. The others may have been discarded without being removed.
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
// either. It declares dead nodes active that are heard again.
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
		}
	}
}
