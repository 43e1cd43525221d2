package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Moves configures the moves of replicas during a run. The zero value means none.
type Moves struct {
	// Every is the mean time between the starts of two moves.
	Every time.Duration
	// Joins is the number of nodes that join with an empty disk, Drains that of nodes that are drained and removed.
	Joins, Drains int
	// Splits is the number of shards that are split.
	Splits int
}

const (
	// moveInterval is the mean time between two steps of the mover.
	moveInterval = 150 * time.Millisecond
	// movePatience is how long a target may take to catch up before its move is cancelled.
	movePatience = 10 * time.Second
	// cancelChance is the probability of cancelling a move for no reason, at each step.
	cancelChance = 0.03
)

// mover changes the cluster map step by step, as a controller does. It keeps no state of its own about a move: it uses
// the map of some node, which may be old, and the answers of the shard's leader. So it behaves like a controller that
// crashes between any two steps. If the nodes have controllers, the mover plays the operator instead: it only starts
// changes.
type mover struct {
	cluster *Cluster
	moves   Moves
	rng     *rand.Rand
	stopped bool // starts nothing any more
	joined  int
	// isJoining is set while a [CapacityEvent] waits for its new node.
	isJoining bool
	// targetSeen is when the mover first saw each target.
	targetSeen map[katakv.ReplicaID]time.Duration
	// finished counts finished moves.
	finished int
	// split counts the splits that were requested.
	split int
}

func newMover(c *Cluster, moves Moves) *mover {
	m := &mover{
		cluster: c, moves: moves, rng: newRand(c.opts.Seed, "moves"),
		targetSeen: make(map[katakv.ReplicaID]time.Duration),
	}
	if moves.Every > 0 {
		m.step()
	}
	if c.grows() {
		(&grower{mover: m, steps: c.opts.Growth}).step()
	}
	m.startEvents(c.opts.Capacity.Events)
	return m
}

// step continues the moves and splits under way, perhaps starts something new, and schedules the next step.
func (m *mover) step() {
	c := m.cluster
	c.after(between(m.rng, moveInterval/2, 2*moveInterval), kindMove, 0, m.step)
	n := c.anyNode(m.rng)
	if n == nil {
		return
	}
	m.stopRemovedNodes(n.savedMap)
	for i := range n.savedMap.Shards {
		switch s := &n.savedMap.Shards[i]; {
		case c.opts.Controlled:
		case s.Move != nil:
			m.continueMove(n, s)
		case s.Splitting:
			m.finishSplit(n, s)
		}
	}
	if !m.stopped && chance(m.rng, float64(moveInterval)/float64(m.moves.Every)) {
		m.begin(n)
	}
}

// begin starts a random change.
func (m *mover) begin(n *Node) {
	switch {
	case m.joined < m.moves.Joins && chance(m.rng, 0.3):
		m.addNode(n)
	case m.moves.Drains > 0 && chance(m.rng, 0.2):
		m.drain(n)
	case m.split < m.moves.Splits && chance(m.rng, 0.4):
		m.splitShard(n)
	case chance(m.rng, 0.15):
		m.changeReplicaCount(n)
	default:
		m.startMove(n)
	}
}

// changeReplicaCount gives a shard one replica more than configured, or removes the additional one.
func (m *mover) changeReplicaCount(n *Node) {
	s := &n.savedMap.Shards[m.rng.IntN(len(n.savedMap.Shards))]
	step := &placement.BeginMove{Shard: s.ID, Configured: s.Configured}
	if voters := s.Voters(); len(voters) > m.cluster.opts.Replicas {
		step.Source = voters[m.rng.IntN(len(voters))].Node
	} else {
		step.Target = m.drawTarget(n.savedMap, s)
	}
	if s.Move == nil && step.Source+step.Target != 0 {
		m.change(n, placement.Change{BeginMove: step}, func() {})
	}
}

// addNode adds a node to the map, and starts it with an empty disk once it has an id.
func (m *mover) addNode(n *Node) { m.addNodeAt(n, addresses(101+m.joined, 0)) }

func (m *mover) addNodeAt(n *Node, at placement.Addresses) {
	c := m.cluster
	m.joined++
	token := fmt.Sprintf("joined-%d", m.joined)
	add := &placement.AddNode{Token: token, Addresses: at, FeatureLevel: katakv.MaxFeatureLevel}
	add.Zone = c.machine(katakv.NodeID(c.opts.Nodes + m.joined)).Zone
	ask := func(n *Node) {
		if !n.up {
			return
		}
		// The next request makes the next change.
		if changes, err := controller.PlanJoin(n.savedMap, n.reactor.Liveness(n.savedMap), add); err == nil {
			m.change(n, changes[0], func() {})
		}
	}
	var start func()
	start = func() {
		for _, n := range c.nodes {
			if node := n.savedMap.NodeByToken(token); node != nil {
				c.startNewNodes(node.ID, n.savedMap)
				return
			}
		}
		if n := c.anyNode(m.rng); n != nil && !m.stopped {
			ask(n)
		}
		c.after(time.Second, kindMove, 0, start) // a map with the node may still arrive
	}
	c.after(time.Second, kindMove, 0, start)
	ask(n)
}

// startNewNodes creates and starts the nodes up to an id that the map has assigned.
func (c *Cluster) startNewNodes(id katakv.NodeID, m *placement.Map) {
	for next := katakv.NodeID(len(c.nodes) + 1); next <= id; next++ {
		n, err := newNode(c, next, m)
		if err != nil {
			c.fail(err)
			return
		}
		c.logf("%v joins", next)
		c.nodes = append(c.nodes, n)
		c.cutFromSevered(len(c.nodes) - 1)
		n.Start()
	}
}

// drain starts to drain a random node.
func (m *mover) drain(n *Node) {
	node := n.savedMap.Nodes[m.rng.IntN(len(n.savedMap.Nodes))]
	m.moves.Drains--
	m.change(n, placement.Change{SetNodeState: &placement.SetNodeState{ID: node.ID, State: placement.NodeDraining}},
		func() {})
}

// startMove starts a move: away from a drained node if there is one, otherwise between random nodes.
func (m *mover) startMove(n *Node) {
	known := n.savedMap
	var sources []placement.Replica
	shards := make(map[katakv.ReplicaID]*placement.Shard)
	for i := range known.Shards {
		s := &known.Shards[i]
		for _, r := range s.Replicas {
			if s.Move == nil && !known.IsSplitting(s) {
				shards[r.ID] = s
				sources = append(sources, r)
			}
		}
	}
	drained := func(r placement.Replica) bool { return known.Node(r.Node).State != placement.NodeActive }
	if slices.ContainsFunc(sources, drained) {
		sources = slices.DeleteFunc(sources, func(r placement.Replica) bool { return !drained(r) })
	} else if m.removeNode(n) {
		return
	}
	if len(sources) == 0 {
		return
	}
	source := sources[m.rng.IntN(len(sources))]
	s := shards[source.ID]
	target := m.drawTarget(known, s)
	if target == 0 {
		return
	}
	m.change(n, placement.Change{BeginMove: &placement.BeginMove{
		Shard: s.ID, Configured: s.Configured, Source: source.Node, Target: target,
	}}, func() {})
}

// removeNode removes a drained node from the map, and reports whether there was one.
func (m *mover) removeNode(n *Node) bool {
	for i := range n.savedMap.Nodes {
		node := &n.savedMap.Nodes[i]
		if node.State == placement.NodeActive || n.savedMap.HasReplicas(node.ID) {
			continue
		}
		m.change(n, placement.Change{RemoveNode: &placement.RemoveNode{ID: node.ID}}, func() {})
		return true
	}
	return false
}

// stopRemovedNodes ends the nodes that are no longer in the map. They would not receive newer maps.
func (m *mover) stopRemovedNodes(known *placement.Map) {
	for _, n := range m.cluster.nodes {
		if !n.removed && n.id < known.NextNode && known.Node(n.id) == nil {
			m.cluster.logf("%v has been removed", n.id)
			n.removed = true
			n.Kill()
		}
	}
}

// drawTarget draws a node that can take a replica of a shard, 0 if there is none.
func (m *mover) drawTarget(known *placement.Map, s *placement.Shard) katakv.NodeID {
	var nodes []katakv.NodeID
	for i := range known.Nodes {
		node := &known.Nodes[i]
		here := m.cluster.node(node.ID)
		if _, taken := s.ReplicaOn(node.ID); !taken && node.State == placement.NodeActive && here != nil &&
			here.lostBecause == "" && !here.severed {
			nodes = append(nodes, node.ID)
		}
	}
	if len(nodes) == 0 {
		return 0
	}
	return nodes[m.rng.IntN(len(nodes))]
}

// node returns a node, nil if it has not been started yet.
func (c *Cluster) node(id katakv.NodeID) *Node {
	if int(id) > len(c.nodes) {
		return nil
	}
	return c.nodes[id-1]
}

// continueMove asks the leader of a shard about its move, and takes the next step if the target is ready. It cancels
// moves that take too long, and others at random.
func (m *mover) continueMove(n *Node, s *placement.Shard) {
	c := m.cluster
	target := s.Move.Target
	if m.targetSeen[target] == 0 {
		m.targetSeen[target] = c.queue.now
	}
	late := c.queue.now-m.targetSeen[target] > movePatience
	if s.MoveStage() == placement.MoveCopying && (late || chance(m.rng, cancelChance)) {
		m.change(n, placement.Change{CancelMove: &placement.CancelMove{Shard: s.ID, Configured: s.Configured}},
			func() {})
		return
	}
	b := &router.Batch{Calls: []router.Call{{Operation: internode.AskShardStatus(s.ID)}}}
	n.Execute(b, func() {
		status, err := internode.DecodeShardStatus(&b.Calls[0].Reply)
		if err != nil || status.Configured != s.Configured {
			return
		}
		switch s.MoveStage() {
		case placement.MoveCopying:
			if slices.Contains(status.Ready, target) {
				m.change(n,
					placement.Change{PromoteMove: &placement.PromoteMove{Shard: s.ID, Configured: s.Configured}},
					func() {})
			}
		default:
			m.change(n, placement.Change{FinishMove: &placement.FinishMove{Shard: s.ID, Configured: s.Configured}},
				func() { m.finished++ })
		}
	})
}

// change proposes a change of the map, and calls done if it succeeds.
func (m *mover) change(n *Node, change placement.Change, done func()) {
	if !n.up {
		return
	}
	e := reactor.Propose(change)
	n.Execute(&e.Batch, func() {
		err := e.Batch.Calls[0].Reply.Err
		m.cluster.logf("%v: %v", change, outcome(err))
		if err == nil {
			done()
		}
	})
}

// stop starts no more moves; those under way are finished.
func (m *mover) stop() { m.stopped = true }

// idle reports whether no reachable node knows of a move or a split.
func (m *mover) idle() bool {
	for _, n := range m.cluster.nodes {
		if n.reachable() && slices.ContainsFunc(n.savedMap.Shards, func(s placement.Shard) bool {
			return s.Move != nil || s.Splitting
		}) {
			return false
		}
	}
	return true
}
