package controller

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// plannedLeaders is what the controller remembers about leaders, to skip planning that would change nothing.
type plannedLeaders struct {
	// balancedEpoch is the newest epoch of the map at which no leader had to change.
	balancedEpoch katakv.Epoch
	// movedAwayEpoch is the newest epoch at which moveLeadersAway has run.
	movedAwayEpoch katakv.Epoch
}

// leadersBalanced reports whether the leaders of m are known to need no change.
func (c *Controller) leadersBalanced(m *placement.Map) bool {
	return c.plannedLeaders.balancedEpoch == m.Epoch
}

// balanceLeaders proposes the leader changes that spread leadership evenly, unless a replica is moving. It does not
// wait for moves that are only planned, since those may never be able to begin.
func (c *Controller) balanceLeaders(d *pendingChanges) {
	if d.m.Settings.Hold || c.leadersBalanced(d.m) || countActiveMoves(d.m).total > 0 {
		return
	}
	leaders := placement.PlanLeaders(d.m)
	for i := range leaders {
		d.add(placement.Change{SetLeader: &leaders[i]})
	}
	if len(leaders) == 0 {
		c.plannedLeaders.balancedEpoch = d.m.Epoch
	}
}

// moveLeadersAway proposes new leaders for the shards whose planned leader is on a draining or dead node. Unlike the
// balancing of leaders, it does not wait until replica moves have finished. It runs once per epoch of the map.
func (c *Controller) moveLeadersAway(d *pendingChanges) {
	ledByInactive := func(s placement.Shard) bool { return d.m.Node(s.Leader).State != placement.NodeActive }
	if c.plannedLeaders.movedAwayEpoch == d.m.Epoch || !slices.ContainsFunc(d.m.Shards, ledByInactive) {
		return
	}
	for _, change := range placement.PlanLeaders(d.m) {
		if ledByInactive(*d.m.Shard(change.Shard)) {
			d.add(placement.Change{SetLeader: &change})
		}
	}
	c.plannedLeaders.movedAwayEpoch = d.m.Epoch
}
