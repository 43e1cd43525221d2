package controller

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Liveness says which nodes are alive, as seen by this node and by a majority.
type Liveness struct {
	// Suspects are the nodes that this node does not hear at the moment.
	Suspects []katakv.NodeID
	// Silent are the nodes that a majority of the nodes does not hear at the moment.
	Silent []katakv.NodeID
	// Heard are the nodes that this node hears.
	Heard []katakv.NodeID
	// Reports describe each node and its clients, in the order of the map.
	Reports []affinity.Report
	// Leaders are the nodes that lead the shards at the moment, in the order of the map.
	Leaders []katakv.NodeID
}

// Effects are what the caller must do for the controller.
type Effects struct {
	// Ask are questions to the leaders of shards. Pass each answer to [Controller.Answered], with the shard of the
	// question.
	Ask []Question
	// Audit are the shards whose replicas are to be compared: ask their leaders to put a mark in the log. The leaders
	// propose the result as a change of the map themselves.
	Audit []katakv.ShardID
	// Propose are changes of the map, to be proposed in this order. Call [Controller.Proposed] once the outcome of all
	// is known.
	Propose []placement.Change
}

// Controller is the state machine. See the package comment.
type Controller struct {
	// NoSplits turns off the splits of shards that are too large or too busy.
	NoSplits bool

	limits Limits
	now    time.Duration
	m      *placement.Map

	// The state below only saves time and work: a new controller makes the same decisions without it.

	silentSince    map[katakv.NodeID]time.Duration // since when this node has not heard another
	liveness       Liveness
	watched        map[katakv.ShardID]*watched
	hasQuarantined bool // some replica in the map is quarantined
	plannedMoves   plannedMoves
	plannedLeaders plannedLeaders
	affinity       affinity.Policy
	proposed       bool
	// usage is the size and load of shards. lastSplit is when this controller last saw a shard being split, or started.
	usage     map[katakv.ShardID]placement.Usage
	started   bool
	lastSplit time.Duration
	// measurements are the disks and the sizes of shards, and copies the progress of moves. lastStall has when a
	// copy to each node last stalled.
	measurements placement.Measurements
	copies       map[katakv.ShardID]wire.Copy
	lastStall    map[katakv.NodeID]time.Duration
	// After a proposal nothing is proposed until awaitUntil, unless a map of awaitedEpoch arrives before: an older map
	// may lack some of the accepted changes.
	awaitUntil   time.Duration
	awaitedEpoch katakv.Epoch
	// auditInterval is the number of the interval at the last call of Audit.
	auditInterval int64
	// proposedFor is the epoch of the map for which the last changes were proposed.
	proposedFor katakv.Epoch

	out Effects
}

// New returns a controller without a map.
func New(limits Limits) *Controller {
	limits.setDefaults()
	return &Controller{
		limits: limits, silentSince: map[katakv.NodeID]time.Duration{},
		watched: map[katakv.ShardID]*watched{}, lastStall: map[katakv.NodeID]time.Duration{},
	}
}

// SetMap gives the controller a new cluster map. It ignores one that is not newer than the last. It records whether
// quarantined replicas need a rebuild, and updates the set of moving or splitting shards whose leaders it polls.
func (c *Controller) SetMap(m *placement.Map) {
	if c.m != nil && m.Epoch <= c.m.Epoch {
		return
	}
	c.m = m
	c.hasQuarantined = len(placement.PlanRebuilds(m, &placement.Measurements{})) > 0
	c.watch()
}

// Tick advances the controller to the time now, which must not go back, with the current liveness of nodes. It plans
// the changes of the cluster map that are due, and status requests to the leaders of moving or splitting shards. The
// caller gets both from [Controller.Effects]. Nothing is planned while a proposal is in flight.
func (c *Controller) Tick(now time.Duration, liveness Liveness) {
	c.now = now
	// The first tick starts the pause between splits, since the previous controller may have just split a shard.
	c.recordStart(now)
	c.recordSilence(liveness)
	c.recordLoad()
	if c.m == nil || c.proposed {
		return
	}
	// Wait for the map with the last accepted changes, or they would be planned again. The timeout covers changes that
	// produce no new map.
	if c.m.Epoch >= c.awaitedEpoch || now >= c.awaitUntil {
		c.propose()
	}
	c.askLeaders()
}

// Answered records a shard leader's answer to a [Question] about a move or split, for the next tick to act on. status
// is nil if the request has failed. Either way, the leader may be asked again.
func (c *Controller) Answered(shard katakv.ShardID, status *internode.ShardStatus) {
	w := c.watched[shard]
	if w == nil {
		return
	}
	w.asked = false
	if status != nil {
		w.status = *status
	}
}

// Proposed says that the outcome of all changes in the last [Effects.Propose] is known, and how many were accepted.
// Each accepted change has made a map of its own, which may have arrived already. If none was accepted, the
// controller's map is probably out of date.
func (c *Controller) Proposed(accepted int) {
	c.proposed = false
	c.awaitUntil, c.awaitedEpoch = c.now+mapTimeout, c.proposedFor+katakv.Epoch(max(accepted, 1))
}

// Effects returns what the caller must do since the previous call.
func (c *Controller) Effects() Effects {
	fx := c.out
	c.out = Effects{}
	return fx
}

// propose collects the changes of the cluster map that are due, and puts them into [Effects] as one proposal. Each is
// planned on the map with the earlier ones applied, and their number is limited, so the order is their priority: node
// states and cluster-wide settings, moves under way, repairs, and then new moves and splits.
func (c *Controller) propose() {
	d := &pendingChanges{m: c.m}
	if c.m.BelowMinLevel() {
		// Nodes that seem dead may only run an earlier program, and moves need the data shards.
		d.raiseLevel()
	} else {
		c.plan(d)
	}
	if len(d.changes) > 0 {
		c.proposed, c.out.Propose, c.proposedFor = true, d.changes, c.m.Epoch
	}
}

// plan adds the changes that are due to d.
func (c *Controller) plan(d *pendingChanges) {
	c.updateNodeStates(d)
	d.raiseLevel()
	if replicas := placement.PlanReplicas(d.m); replicas != nil && c.countHeard(d.m) >= replicas.Replicas {
		d.add(placement.Change{SetReplicas: replicas})
	}
	if master := affinity.PlanMaster(d.m, c.liveness.Reports); master != nil {
		d.add(placement.Change{SetMaster: master})
	}
	if preferred := c.affinity.Plan(c.now, d.m, c.liveness.Reports); preferred != nil {
		d.add(placement.Change{SetPreferred: preferred})
	}
	if len(d.changes) == 0 && c.nothingDue() {
		return
	}
	c.abandonMoves(d)
	c.advanceMoves(d)
	c.moveLeadersAway(d)
	c.replaceQuarantined(d)
	// Rebalancing waits for such splits: smaller shards leave less to copy.
	if !c.splitCoarseShards(d) {
		c.beginPlanned(d)
		c.balanceLeaders(d)
		c.splitShards(d)
	}
}

// nothingDue reports whether no replica, leader or shard needs a change, whichever nodes are alive. Then the controller
// skips the planning, which visits every shard.
func (c *Controller) nothingDue() bool {
	balanced := c.plannedMoves.idleEpoch == c.m.Epoch && c.leadersBalanced(c.m)
	return balanced && len(c.watched) == 0 && !c.hasQuarantined && !c.m.Settings.AutoSplit
}

// pendingChanges collects map changes to be proposed together. m is the map with all of them applied.
type pendingChanges struct {
	m       *placement.Map
	changes []placement.Change
}

// add appends a change to the proposal, and applies it to d.m, on which later changes are planned. It returns false,
// and adds nothing, if the proposal is full or the map rejects the change. Such a change is planned again for a later
// map.
func (d *pendingChanges) add(change placement.Change) bool {
	if len(d.changes) == maxChanges {
		return false
	}
	next, err := d.m.Apply(change)
	if err != nil {
		return false
	}
	d.m, d.changes = next, append(d.changes, change)
	return true
}

// raiseLevel adds the change that raises the feature level, if that can rise.
func (d *pendingChanges) raiseLevel() {
	if raise := placement.PlanLevel(d.m); raise != nil {
		d.add(placement.Change{RaiseFeatureLevel: raise})
	}
}
