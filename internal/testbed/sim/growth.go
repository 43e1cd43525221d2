package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
)

// GrowthStep is an event in a cluster that was created with one node and the default replication factor.
type GrowthStep string

// The steps.
const (
	// Join starts a new node.
	Join GrowthStep = "join"
	// Discard destroys a node other than the first, without draining it.
	Discard GrowthStep = "discard"
	// Rejoin starts a new node at the address of the last discarded one, which no operator then removes.
	Rejoin GrowthStep = "rejoin"
)

// The shares of plans whose cluster grows from one node, of those that keep one or two nodes, and of those with one
// node and one shard.
const (
	standaloneShare = 0.08
	growingShare    = 0.12
	tinyShare       = 0.08
)

// shrink gives some plans a cluster of one or two nodes. It is the last step of drawing a plan.
func (p *Plan) shrink(rng *rand.Rand) {
	o := &p.Options
	switch draw := rng.Float64(); {
	case len(p.Without(damagedState).Faults) < len(p.Faults): // audits need a majority of replicas
	case draw < growingShare:
		p.Grow(rng)
	case draw < growingShare+tinyShare:
		o.Nodes = pick(rng, 1, 2)
		o.Replicas, p.Severed, p.Slow = 1+rng.IntN(o.Nodes), SeveredNot, SlowNothing
	case draw < growingShare+tinyShare+standaloneShare && o.RequestRetention == 0:
		p.standAlone(rng)
	}
}

// Grow makes the cluster begin with one node. Others join and are discarded, and the controller moves the replicas.
func (p *Plan) Grow(rng *rand.Rand) {
	o := &p.Options
	p.Faults, p.Moves, p.Severed, p.Slow = p.Without(damagedState).Faults, Moves{}, SeveredNot, SlowNothing
	o.Nodes, o.Replicas, o.Shards = 1, 1, min(o.Shards, 6)
	o.Controlled, o.DeadAfter = true, between(rng, placement.MinDeadAfter, 8*time.Second).Round(time.Millisecond)
	o.Splits, o.Capacity = placement.SplitLimits{}, Capacity{}
	if chance(rng, 0.3) { // shards are split for new nodes, but not for their size or load
		o.Splits = placement.SplitLimits{Bytes: math.MaxInt32, Operations: math.MaxInt32, Shards: 4}
	}
	o.Growth = pick(rng,
		[]GrowthStep{Join, Discard},
		[]GrowthStep{Join, Discard, Join, Join},
		[]GrowthStep{Join, Discard, Join, Discard},
		[]GrowthStep{Join, Join},
		[]GrowthStep{Join, Join, Join},
		[]GrowthStep{Join, Join, Discard},
		[]GrowthStep{Join, Join, Discard, Join},
		[]GrowthStep{Join, Join, Discard, Join, Discard},
	)
	if next := slices.Index(o.Growth, Discard) + 1; next > 0 && next < len(o.Growth) && chance(rng, 0.5) {
		o.Growth[next] = Rejoin
	}
}

// grows reports whether the cluster has [Options.Growth].
func (c *Cluster) grows() bool { return len(c.opts.Growth) > 0 }

// grower plays the operator of a cluster with [Options.Growth].
type grower struct {
	*mover
	steps []GrowthStep
	// nextStep is when the first of steps is due; zero until the previous step has taken effect.
	nextStep  time.Duration
	discarded []discardedNode
}

// discardedNode is a node that a [Discard] step has destroyed.
type discardedNode struct {
	id        katakv.NodeID
	addresses placement.Addresses
	// hadReplicas is set if the node may count toward a quorum until it is removed.
	hadReplicas bool
	// removeAt is when the operator declares it dead and removes it, which may be after the run.
	removeAt time.Duration
}

// step checks the cluster map, takes the steps that are due, and schedules itself again.
func (g *grower) step() {
	c := g.cluster
	c.after(between(g.rng, moveInterval/2, 2*moveInterval), kindMove, 0, g.step)
	newest := c.newest()
	c.fail(checkSoleVoters(newest))
	n := c.anyNode(g.rng)
	if n == nil {
		return
	}
	for _, d := range g.discarded {
		g.cleanUp(n, d)
	}
	switch {
	case g.stopped || len(g.steps) == 0 || len(c.nodes) <= g.joined: // the last node has yet to start
	case g.nextStep == 0: // short pauses end while replicas are copied or promoted
		g.nextStep = c.Now() + between(g.rng, 0, pick(g.rng, 300*time.Millisecond, 2*time.Second, 8*time.Second))
	case c.Now() < g.nextStep:
	case g.steps[0] == Join:
		g.addNode(n)
		g.steps, g.nextStep = g.steps[1:], 0
	case g.steps[0] == Rejoin:
		last := &g.discarded[len(g.discarded)-1]
		last.removeAt = math.MaxInt64
		g.addNodeAt(n, last.addresses)
		g.steps, g.nextStep = g.steps[1:], 0
	case g.discard(newest):
		g.steps, g.nextStep = g.steps[1:], 0
	}
}

// discard destroys a node other than the first, and reports whether it did. It does not while an earlier one may still
// be a voter, because no shard survives the loss of two.
func (g *grower) discard(m *placement.Map) bool {
	c := g.cluster
	if slices.ContainsFunc(g.discarded, func(d discardedNode) bool { return d.hadReplicas && m.Node(d.id) != nil }) {
		return false
	}
	n := pick(g.rng, slices.DeleteFunc(slices.Clone(c.nodes[1:]), func(n *Node) bool { return n.lostBecause != "" })...)
	c.logf("%v is discarded", n.id)
	n.lostBecause = "it was discarded"
	n.Crash()
	g.discarded = append(g.discarded, discardedNode{
		id: n.id, addresses: m.Node(n.id).Addresses, hadReplicas: m.HasReplicas(n.id),
		removeAt: c.Now() + between(g.rng, 0, pick(g.rng, 5*time.Second, 10*RunTime)),
	})
	return true
}

// cleanUp takes the next step toward removing a discarded node, if that is due. After the faults it is also due while
// the node has replicas: too few nodes may be left to declare it dead, and its moves would never end.
func (g *grower) cleanUp(n *Node, d discardedNode) {
	node, hasReplicas := n.savedMap.Node(d.id), n.savedMap.HasReplicas(d.id)
	switch due := g.cluster.Now() >= d.removeAt || g.stopped && hasReplicas; {
	case node == nil || !due:
	case node.State != placement.NodeDead:
		dead := &placement.SetNodeState{ID: d.id, State: placement.NodeDead}
		g.change(n, placement.Change{SetNodeState: dead}, func() {})
	case !hasReplicas && !g.stopped:
		g.change(n, placement.Change{RemoveNode: &placement.RemoveNode{ID: d.id}}, func() {})
	}
}

// checkSoleVoters returns an error if a shard of a growing cluster would not survive the loss of a node that has
// joined.
func checkSoleVoters(m *placement.Map) error {
	for i := range m.Shards {
		voters := m.Shards[i].Voters()
		if len(voters) < bootstrap.DefaultReplicas && (len(voters) > 1 || voters[0].Node != 1) {
			return fmt.Errorf("%v has the voters %+v, want one on the first node or %d",
				m.Shards[i].ID, voters, bootstrap.DefaultReplicas)
		}
	}
	return nil
}

// growthMismatch returns an error if a growing cluster has enough nodes to replicate its shards, and has not done so.
func (c *Cluster) growthMismatch() error {
	if !c.grows() {
		return nil
	}
	m := c.newest()
	lost := func(id katakv.NodeID) bool { return c.node(id) != nil && c.node(id).lostBecause != "" }
	if len(slices.DeleteFunc(m.Others(0), lost)) < bootstrap.DefaultReplicas {
		return nil
	}
	for i := range m.Shards {
		voters := slices.DeleteFunc(m.Shards[i].Voters(), func(r placement.Replica) bool { return lost(r.Node) })
		if len(voters) < bootstrap.DefaultReplicas {
			return fmt.Errorf("%v has only the voters %+v, although there are enough nodes", m.Shards[i].ID, voters)
		}
	}
	return nil
}
