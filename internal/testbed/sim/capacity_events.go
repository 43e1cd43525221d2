package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// CapacityEvent is something that happens to a node of a cluster with [Options.Capacity].
type CapacityEvent struct {
	// After is the time since the event before has taken effect.
	After time.Duration
	Kind  CapacityEventKind
	// Node is ignored when one joins: it gets the next id.
	Node katakv.NodeID
}

// CapacityEventKind is what happens.
type CapacityEventKind string

// The kinds.
const (
	NodeJoins CapacityEventKind = "joins"
	// CrashingNodeJoins adds a node that crashes every few seconds, until no repair needs another target.
	CrashingNodeJoins CapacityEventKind = "joins and keeps crashing"
	NodeIsDrained     CapacityEventKind = "is drained"
	NodeIsLost        CapacityEventKind = "is lost"
	// NodeIsAway stops a node until it has been declared dead, and some of its replicas are being rebuilt.
	NodeIsAway CapacityEventKind = "is away"
	// OtherFilesGrow takes nearly all of a disk's space above the reserve.
	OtherFilesGrow CapacityEventKind = "is filled by other files"
)

// capacityShare is the share of plans with controllers that become plans with [Options.Capacity].
const capacityShare = 0.4

const gib = 1 << 30

// LimitCapacity replaces the plan by one in which disks and shards differ, space is short, and nodes come and go.
// Clients and faults are few, because such a run is long: copies take seconds, and a stall is noticed after thirty.
func (p *Plan) LimitCapacity(rng *rand.Rand) {
	old := &p.Options
	zones := pick(rng, "aabc", "abca", "abcab", "aabbcc", "abcabc", "aabb", "abcd", "----", "-----")
	o := Options{
		Seed: old.Seed, Nodes: len(zones), Shards: pick(rng, 4, 6, 8, 12), Replicas: 3, Loads: []string{},
		Controlled: true, DeadAfter: between(rng, 3*time.Second, 6*time.Second).Round(time.Millisecond),
		Timeout: old.Timeout, StrongReads: old.StrongReads, Network: old.Network,
	}
	k := &o.Capacity
	k.Skew, k.Growth, k.CopyRate = pick(rng, 0, 0.5, 1), pick(rng, 0, 0.05, 0.1), 2*gib
	k.LargestShard = int64((8 + 16*k.Skew) * gib)
	k.Events = drawCapacityEvents(rng, o.Nodes)
	k.drawMachines(rng, zones, o.Shards, o.Replicas)
	mild := []string{"kill", "power", "terminate", "isolate", "pause", "lag", "reset"}
	*p = Plan{
		Options: o, Safety: p.Safety, Faults: drawFaults(rng, kindsNamed(mild), rng.IntN(3), slowestFactor),
		Workload: Workload{
			Clients: 3, Pipeline: 1, Think: 400 * time.Millisecond, Registers: 4, Counters: 2, Lists: 1,
			Generation: 10 * time.Second,
		},
	}
}

// drawCapacityEvents draws what happens to a cluster that begins with a number of nodes.
func drawCapacityEvents(rng *rand.Rand, nodes int) (events []CapacityEvent) {
	kinds := pick(rng,
		[]CapacityEventKind{NodeIsLost},
		[]CapacityEventKind{NodeIsLost, NodeJoins},
		[]CapacityEventKind{NodeIsDrained},
		[]CapacityEventKind{NodeIsDrained, NodeJoins},
		[]CapacityEventKind{NodeJoins, NodeIsDrained, NodeIsLost},
		[]CapacityEventKind{NodeJoins, NodeJoins, OtherFilesGrow},
		[]CapacityEventKind{NodeIsAway, NodeJoins},
		[]CapacityEventKind{OtherFilesGrow, NodeIsLost},
		[]CapacityEventKind{NodeIsDrained, OtherFilesGrow},
		[]CapacityEventKind{CrashingNodeJoins, NodeIsLost},
		[]CapacityEventKind{NodeIsLost, CrashingNodeJoins},
	)
	victims := rng.Perm(nodes)
	for i, kind := range kinds {
		e := CapacityEvent{Kind: kind, After: between(rng, 0, pick(rng, 2*time.Second, 10*time.Second))}
		e.After = e.After.Round(time.Millisecond)
		if kind != NodeJoins && kind != CrashingNodeJoins {
			e.Node = katakv.NodeID(victims[i] + 1)
		}
		events = append(events, e)
	}
	return events
}

// drawMachines draws a machine for each letter of zones, and for each node that joins. A dash stands for no zone.
func (k *Capacity) drawMachines(rng *rand.Rand, zones string, shards, replicas int) {
	data := int64(0)
	for shard := range shards {
		data += int64(replicas) * k.shardBytes(katakv.ShardID(shard+1), 0)
	}
	usual := float64(data) / float64(len(zones)) / pick(rng, 0.25, 0.5, 0.67, 0.75)
	for _, e := range k.Events {
		if e.Node == 0 {
			zones += string(zones[rng.IntN(len(zones))])
		}
	}
	factors := pick(rng, []float64{1}, []float64{0.7, 1, 1.5}, []float64{1.0 / 6, 1, 1, 1, 2})
	for _, zone := range zones {
		m := Machine{DiskBytes: int64(math.Ceil(usual*pick(rng, factors...)/gib)) * gib}
		if zone != '-' {
			m.Zone = string(zone)
		}
		k.Machines = append(k.Machines, m)
	}
}

// Has reports whether one of the events is of a kind.
func (k *Capacity) Has(kind CapacityEventKind) bool {
	return slices.ContainsFunc(k.Events, func(e CapacityEvent) bool { return e.Kind == kind })
}

// describe returns the part of [Plan.String] about capacity.
func (k *Capacity) describe() (s string) {
	if len(k.Machines) == 0 {
		return ""
	}
	s = "; disks in GiB"
	for _, m := range k.Machines {
		s += fmt.Sprintf(" %s:%d", m.Zone, m.DiskBytes/gib)
	}
	s += fmt.Sprintf("; shards of up to %d GiB, skew %v, growth %v", k.LargestShard/gib, k.Skew, k.Growth)
	for _, e := range k.Events {
		who := "a node"
		if e.Node != 0 {
			who = e.Node.String()
		}
		s += fmt.Sprintf("; after %v %s %s", e.After, who, e.Kind)
	}
	return s
}

// startEvents schedules the first of the events. Each schedules the others once it has taken effect.
func (m *mover) startEvents(events []CapacityEvent) {
	if len(events) > 0 {
		m.cluster.after(events[0].After, kindMove, 0, func() { m.attemptEvent(events) })
	}
}

// attemptEvent tries the first of the events until it has taken effect, or the faults end.
func (m *mover) attemptEvent(events []CapacityEvent) {
	switch {
	case m.stopped:
	case m.takesEffect(events[0]):
		m.startEvents(events[1:])
	default:
		m.cluster.after(time.Second/2, kindMove, 0, func() { m.attemptEvent(events) })
	}
}

// takesEffect takes the next step of an event, and reports whether that was the last.
func (m *mover) takesEffect(e CapacityEvent) bool {
	c := m.cluster
	via := c.anyNode(m.rng)
	if via == nil {
		return false
	}
	if e.Kind == NodeJoins || e.Kind == CrashingNodeJoins {
		return m.join(via, e.Kind == CrashingNodeJoins)
	}
	n, state := c.node(e.Node), c.newest().Node(e.Node).State
	switch {
	case e.Kind == NodeIsDrained && state != placement.NodeDraining:
		drain := &placement.SetNodeState{ID: n.id, State: placement.NodeDraining}
		m.change(via, placement.Change{SetNodeState: drain}, func() {})
		return false
	case e.Kind == NodeIsLost && c.expendable() > 0:
		c.logf("%v is lost", n.id)
		n.lostBecause = "its machine was lost"
		n.Crash()
	case e.Kind == NodeIsAway && state != placement.NodeDead:
		n.Kill()
		return false
	case e.Kind == NodeIsAway:
		n.Start()
	case e.Kind == OtherFilesGrow && !n.up:
		return false
	case e.Kind == OtherFilesGrow:
		d := n.diskWith(growthTime)
		n.volume.otherBytes, n.volume.filledFrom = max(d.FreeBytes-d.ReserveBytes, 0)/100*99, c.Now()
		c.logf("other files begin to take %d MiB on %v", n.volume.otherBytes>>20, n.id)
	}
	return true
}

// join adds a node, unless it is being added, and reports whether it has started.
func (m *mover) join(via *Node, crashes bool) bool {
	c := m.cluster
	if !m.isJoining {
		m.isJoining = true
		m.addNode(via)
	}
	if len(c.nodes) < c.opts.Nodes+m.joined {
		return false
	}
	m.isJoining = false
	if crashes {
		c.placements.crashing = c.nodes[len(c.nodes)-1]
		m.keepCrashing(c.placements.crashing, between(m.rng, 1500*time.Millisecond, 3*time.Second))
	}
	return true
}

// keepCrashing lets a node run for uptime again and again. It is never down for long enough to be declared dead.
func (m *mover) keepCrashing(n *Node, uptime time.Duration) {
	c := m.cluster
	n.Start()
	c.after(uptime, kindFault, uint64(n.id), func() {
		if c.placements.crashing != n {
			return
		}
		n.Kill()
		c.after(between(m.rng, 100*time.Millisecond, time.Second), kindFault, 0, func() { m.keepCrashing(n, uptime) })
	})
}
