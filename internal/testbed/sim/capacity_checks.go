package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// maxReportAge is how old a disk's report may be when a move begins. Its node is suspected by then.
	maxReportAge = 3 * time.Second
	// repairTime is how long repairs may take while a new node keeps crashing: a few stalls in sequence.
	repairTime = 150 * time.Second
	// balanceTime is how long the controller may take to come to rest. It waits a minute before it evens out disks.
	balanceTime = 200 * time.Second
	// quietTime is how long no move must be running or planned. By then all disks have been reported again.
	quietTime = 3 * time.Second
	// placementInterval is the time between two checks for repairs and rest.
	placementInterval = 500 * time.Millisecond
)

// placements checks the controller's moves in a cluster with [Options.Capacity]. It applies the documented rules to the
// true disks, and calls the planner only for what an operator would be shown.
type placements struct {
	cluster *Cluster
	// last is the newest map of any node. added is when each replica first was in a map.
	last  *placement.Map
	added map[katakv.ReplicaID]time.Duration
	// warned has the nodes during whose drain a plan has warned of a critical zone.
	warned map[katakv.NodeID]bool
	// crashing is the node that keeps crashing, if any.
	crashing *Node
	// waiting is the number of moves that wait for space in the end.
	waiting int
}

func newPlacements(c *Cluster, m *placement.Map) *placements {
	return &placements{
		cluster: c, last: m, added: map[katakv.ReplicaID]time.Duration{}, warned: map[katakv.NodeID]bool{},
	}
}

// checkReserve returns an error if the copy of a replica has taken its node into the reserve. What shards and other
// files have grown by since the move was decided does not count.
func (p *placements) checkReserve(n *Node, shard katakv.ShardID, replica katakv.ReplicaID) error {
	d := n.diskWith(max(p.added[replica]-maxReportAge, 0))
	if d.FreeBytes >= d.ReserveBytes {
		return nil
	}
	return fmt.Errorf("the copy of %v leaves %v %d MiB, and its reserve is %d MiB",
		shard, n.id, d.FreeBytes>>20, d.ReserveBytes>>20)
}

// mapAdopted checks that no shard tolerates fewer failures in a new map, unless a plan has warned of it.
func (p *placements) mapAdopted(m *placement.Map) (err error) {
	before := p.last
	if !p.cluster.hasCapacity() || m.Epoch <= before.Epoch {
		return nil
	}
	p.last = m
	if !slices.Equal(before.Nodes, m.Nodes) && len(placement.CriticalZones(placement.After(m, placement.Plan(m)))) > 0 {
		for i := range m.Nodes {
			p.warned[m.Nodes[i].ID] = m.Nodes[i].State == placement.NodeDraining
		}
	}
	for i := range m.Shards {
		s := &m.Shards[i]
		for _, r := range s.Replicas {
			if r.ID >= before.NextReplica {
				p.added[r.ID] = p.cluster.Now()
			}
		}
		err = errors.Join(err, p.checkTolerance(m, before.Shard(s.ID), s))
	}
	return err
}

// checkTolerance compares the voters of a shard before and after a step, both with the states of the nodes in m.
func (p *placements) checkTolerance(m *placement.Map, before, after *placement.Shard) error {
	nodesBefore, zonesBefore := toleranceOf(m, before)
	nodesAfter, zonesAfter := toleranceOf(m, after)
	wasWarned := slices.ContainsFunc(before.Voters(), func(r placement.Replica) bool {
		kept, _ := after.Replica(r.ID)
		return p.warned[r.Node] && (kept.ID == 0 || kept.Leaving)
	})
	switch {
	case nodesAfter < nodesBefore:
		return fmt.Errorf("%v tolerates fewer failures of nodes with the replicas %+v than with %+v",
			after.ID, after.Replicas, before.Replicas)
	case zonesBefore && !zonesAfter && !wasWarned:
		return fmt.Errorf("%v no longer tolerates the loss of a zone, and no plan has said so: it has %+v after %+v",
			after.ID, after.Replicas, before.Replicas)
	}
	return nil
}

// toleranceOf returns how many more nodes a shard can lose, and whether it can lose any named zone.
func toleranceOf(m *placement.Map, s *placement.Shard) (nodes int, anyZone bool) {
	voters, inZone, largestZone := s.Voters(), map[string]int{}, 0
	nodes = -(len(voters)/2 + 1)
	for _, r := range voters {
		n := m.Node(r.Node)
		if n.State == placement.NodeDead {
			continue
		}
		nodes++
		if n.Zone != "" {
			inZone[n.Zone]++
			largestZone = max(largestZone, inZone[n.Zone])
		}
	}
	return nodes, largestZone <= nodes
}

// awaitRepairs simulates until no replica of a lost node waits although it fits on another node than the crashing one.
// Then the crashes end.
func (p *placements) awaitRepairs() error {
	if p.crashing == nil {
		return nil
	}
	defer func() { p.crashing = nil }()
	p.cluster.network.makeReliable() // each new controller would time the stalls anew
	return p.await(repairTime, 0, func() error {
		for i := range p.last.Shards {
			s := &p.last.Shards[i]
			for _, r := range s.Voters() {
				if p.cluster.node(r.Node).lostBecause == "" {
					continue
				}
				target := p.targetFor(s, r.Node, 1)
				if target != 0 {
					return fmt.Errorf("%v keeps crashing, and %v is not repaired although it fits on %v: it has %+v",
						p.crashing.id, s.ID, target, s.Replicas)
				}
			}
		}
		return nil
	})
}

// awaitRest simulates until no move runs or is planned, and each that is needed waits for space with good reason.
func (p *placements) awaitRest() error {
	if !p.cluster.hasCapacity() {
		return nil
	}
	return p.await(balanceTime, quietTime, func() error {
		running := p.last.RunningMoves()
		if len(running) > 0 {
			return fmt.Errorf("the controller does not come to rest: the moves %+v are running", running)
		}
		shown := p.cluster.nodes[slices.IndexFunc(p.cluster.nodes, (*Node).reachable)].reactor.Survey().Placement
		plan := placement.PlanMoves(p.last, &shown)
		if len(plan.Moves) > 0 {
			return fmt.Errorf("the controller does not come to rest: the moves %+v are planned", plan.Moves)
		}
		p.waiting = len(plan.Waiting)
		var err error
		for i := range p.last.Shards {
			for _, r := range p.last.Shards[i].Voters() {
				err = errors.Join(err, p.checkStays(&p.last.Shards[i], r.Node, plan.Waiting))
			}
		}
		return err
	})
}

// await simulates until check has returned nil for the time lasting. After patience, it returns the next error.
func (p *placements) await(patience, lasting time.Duration, check func() error) error {
	c := p.cluster
	end, failedAt := c.Now()+patience, c.Now()
	for {
		err := check()
		switch {
		case err == nil && c.Now()-failedAt >= lasting:
			return nil
		case err != nil && c.Now() >= end:
			return err
		case err != nil:
			failedAt = c.Now()
		}
		err = c.Run(placementInterval)
		if err != nil {
			return err
		}
	}
}

// checkStays returns an error if a replica should leave its node, and either could or is not reported as waiting.
func (p *placements) checkStays(s *placement.Shard, id katakv.NodeID, waiting []placement.BeginMove) error {
	m, n := p.last, p.cluster.node(id)
	isActive := m.Node(id).State == placement.NodeActive
	isCrowded := isActive && p.othersInZone(s, id, m.Node(id).Zone) >= p.zoneLimit(s)
	if isActive && !isCrowded {
		if s.Slots == nil || !n.up || spareBytes(n, 0.5) >= 0 {
			return nil
		}
		target := p.targetFor(s, id, 2)
		if target != 0 {
			return fmt.Errorf("%v is short of space, and keeps %v although that fits on %v", id, s.ID, target)
		}
		return nil
	}
	target := p.targetFor(s, id, 1)
	if target != 0 {
		return fmt.Errorf("the replica of %v must leave %v, and stays although it fits on %v", s.ID, id, target)
	}
	isReported := slices.ContainsFunc(waiting, func(b placement.BeginMove) bool { return b.Shard == s.ID })
	if !isReported && m.ActiveNodes() >= len(s.Voters()) {
		return fmt.Errorf("the replica of %v must leave %v, and no move is reported as waiting", s.ID, id)
	}
	return nil
}

// targetFor returns a reliable node that can take a shard's replica from source and keep some margins free, or 0.
func (p *placements) targetFor(s *placement.Shard, source katakv.NodeID, margins float64) katakv.NodeID {
	c := p.cluster
	for i := range p.last.Nodes {
		node := &p.last.Nodes[i]
		n := c.node(node.ID)
		r, isMember := s.ReplicaOn(node.ID)
		if isMember && r.Votes() || node.State != placement.NodeActive || n == nil || !n.up || n == p.crashing {
			continue
		}
		fits := spareBytes(n, margins) >= c.opts.Capacity.shardBytes(s.ID, c.Now())
		if fits && p.othersInZone(s, source, node.Zone) < p.zoneLimit(s) {
			return node.ID
		}
	}
	return 0
}

// spareBytes returns the free space of a running node above its reserve and some margins.
func spareBytes(n *Node, margins float64) int64 {
	d := n.diskWith(n.cluster.Now())
	margin := max(d.ReserveBytes/2, (d.DataBytes+d.FreeBytes)/20)
	return d.FreeBytes - d.ReserveBytes - int64(margins*float64(margin))
}

// othersInZone counts the voters of a shard on the active nodes of a zone, except for one node.
func (p *placements) othersInZone(s *placement.Shard, except katakv.NodeID, zone string) (count int) {
	for _, r := range s.Voters() {
		n := p.last.Node(r.Node)
		if n.ID != except && n.Zone == zone && n.State == placement.NodeActive {
			count++
		}
	}
	return count
}

// zoneLimit returns the fewest replicas of a shard that one zone must be allowed, for the active nodes to hold all.
func (p *placements) zoneLimit(s *placement.Shard) int {
	replicas := len(s.Voters())
	for limit := 1; limit < replicas; limit++ {
		inZone, places := map[string]int{}, 0
		for i := range p.last.Nodes {
			n := &p.last.Nodes[i]
			if n.State == placement.NodeActive && inZone[n.Zone] < limit {
				inZone[n.Zone]++
				places++
			}
		}
		if places >= min(replicas, p.last.ActiveNodes()) {
			return limit
		}
	}
	return replicas
}
