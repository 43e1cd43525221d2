package controller

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
)

// plannedLeaders is what the controller remembers about leaders. Without it, a new controller leaves balanced leaders
// where they are, and only needs some readings before it can follow the load.
type plannedLeaders struct {
	history placement.LoadHistory
	// nextReading is when the usage of shards is next added to history.
	nextReading time.Duration
	// balancedEpoch is the newest epoch of the map at which no leader had to change.
	balancedEpoch katakv.Epoch
	// movedAwayEpoch is the newest epoch at which moveLeadersAway has run.
	movedAwayEpoch katakv.Epoch
}

// recordLoad adds the usage of shards to the history, once for each measurement. Under load, leaders are then planned
// anew.
func (c *Controller) recordLoad() {
	p := &c.plannedLeaders
	if c.m == nil || c.now < p.nextReading {
		return
	}
	p.nextReading = c.now + usage.Interval
	p.history.Record(c.m, c.usage)
	if p.history.IsBusy() {
		p.balancedEpoch = 0
	}
}

// leadersBalanced reports whether the leaders of m are known to need no change.
func (c *Controller) leadersBalanced(m *placement.Map) bool {
	return c.plannedLeaders.balancedEpoch == m.Epoch
}

// balanceLeaders proposes the leader changes that spread leadership evenly, first by number and then by load, unless a
// replica is moving. It does not wait for moves that are only planned, since those may never be able to begin.
func (c *Controller) balanceLeaders(d *pendingChanges) {
	if d.m.Settings.Hold || c.leadersBalanced(d.m) || countActiveMoves(d.m).total > 0 {
		return
	}
	leaders := placement.PlanLeaders(d.m)
	for i := range leaders {
		d.add(placement.Change{SetLeader: &leaders[i]})
	}
	changed := len(leaders) > 0
	if !changed {
		changed = c.balanceLoad(d)
	}
	if changed {
		c.plannedLeaders.history.RecordLeaderChange()
	} else {
		c.plannedLeaders.balancedEpoch = d.m.Epoch
	}
}

// balanceLoad proposes the exchanges of leaders that relieve busy nodes, as far as they fit the proposal completely. It
// reports whether any are due.
func (c *Controller) balanceLoad(d *pendingChanges) bool {
	exchanges := placement.PlanLeadersByLoad(d.m, placement.LeaderFacts{
		History: &c.plannedLeaders.history, Avoided: c.avoidedLeaders(), Leaders: c.liveness.Leaders,
	})
	for _, exchange := range exchanges {
		if len(d.changes)+len(exchange) > maxChanges {
			break
		}
		for i := range exchange {
			d.add(placement.Change{SetLeader: &exchange[i]})
		}
	}
	return len(exchanges) > 0
}

// avoidedLeaders returns the nodes to which shards do not hand their leadership at the moment, whatever the map says.
func (c *Controller) avoidedLeaders() []katakv.NodeID {
	avoided := slices.Concat(c.liveness.Suspects, c.liveness.Silent)
	for i := range c.liveness.Reports {
		if r := &c.liveness.Reports[i]; r.Slow || r.DiskNearlyFull || r.Leaving {
			avoided = append(avoided, r.Node)
		}
	}
	return avoided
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
