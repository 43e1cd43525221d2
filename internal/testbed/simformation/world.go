package simformation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// The steps of each node with and without faults. A creation takes about six for each peer.
const faultySteps, calmSteps = 150, 150

type world struct {
	rng   *rand.Rand
	peers []string
	nodes []*node
	// divided is set if two volumes hold different data.
	divided bool
	// neighbor, unless nil, is the map of another deployment's cluster, whose members have the same names.
	neighbor *placement.Map
	loss     float64
	counter  uint64
	failed   error
}

// Run simulates one formation, and returns the first violation.
func Run(seed uint64) error {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0))}
	for i := range []int{2, 3, 3, 3, 4}[w.rng.IntN(5)] {
		w.peers = append(w.peers, fmt.Sprintf("redis-%d:7100", i+1))
		w.nodes = append(w.nodes, &node{world: w, address: w.peers[i]})
	}
	w.rng.Shuffle(len(w.nodes), func(i, j int) { w.nodes[i], w.nodes[j] = w.nodes[j], w.nodes[i] })
	w.fillVolumes()
	if !w.divided && w.rng.IntN(6) == 0 {
		w.addNeighbor()
	}
	w.strike()
	w.killAll() // a process that has seen a cluster never founds another, even if all volumes were wiped
	w.loss = 0
	for i := range calmSteps * len(w.nodes) {
		w.nodes[i%len(w.nodes)].step()
	}
	w.checkEnd()
	w.killAll()
	return w.failed
}

// fillVolumes gives the first two volumes their contents.
func (w *world) fillVolumes() {
	a, b := w.nodes[0], w.nodes[1]
	fill := func(n *node) {
		if n.files = w.rng.IntN(2) == 0; !n.files {
			n.found()
		}
	}
	switch w.rng.IntN(8) {
	case 0, 1:
	case 2:
		fill(a)
		fill(b)
		w.divided = true
	case 3: // a copy from before the growth is put back, or into a second node
		a.found()
		old := volume{id: a.id, stored: a.stored, history: &history{a.stored}}
		if w.divided = true; w.rng.IntN(2) == 0 {
			b.join(a)
		} else {
			b.volume = a.volume
		}
		a.volume = old
	default:
		fill(a)
	}
}

func (w *world) addNeighbor() {
	members := make([]placement.Node, len(w.peers))
	for i, peer := range w.peers {
		members[i].Addresses.Peer = peer
	}
	var err error
	w.neighbor, err = bootstrap.Plan(members, bootstrap.Options{Cluster: katakv.ClusterID(w.unique())})
	w.check(err == nil, "plan a cluster: %v", err)
}

// namesake returns the status of the neighbor's member with an address.
func (w *world) namesake(address string) *wire.NodeStatus {
	return &wire.NodeStatus{
		Cluster: w.neighbor.Cluster, Node: katakv.NodeID(slices.Index(w.peers, address) + 1), Active: true,
		Addresses: placement.Addresses{Peer: address}, Map: w.neighbor.Encode(), Process: "neighbor " + address,
	}
}

// strike runs the nodes with kills, long absences, lost requests and wiped volumes.
func (w *world) strike() {
	w.loss = []float64{0, 0.02, 0.2}[w.rng.IntN(3)]
	for range faultySteps * len(w.nodes) {
		switch n := w.nodes[w.rng.IntN(len(w.nodes))]; {
		case n.resume == nil && w.rng.IntN(15) > 0:
		case w.rng.IntN(50) > 0:
			n.step()
		default:
			n.kill()
			switch wipe := w.rng.IntN(4); {
			case w.divided: // only the operator ends that
			case wipe == 0:
				n.volume = volume{}
			case wipe == 1 && n.history != nil:
				n.volume = volume{snapshot: n.stored.Cluster}
			}
		}
	}
}

// checkFounding checks that a node may begin to serve a new cluster. That has no id yet if it comes from files.
func (w *world) checkFounding(n *node, cluster katakv.ClusterID) {
	for _, other := range w.nodes {
		s := other.status()
		w.check(other == n || !other.hasData() || cluster != 0 && max(s.Cluster, s.Snapshot) == cluster,
			"%s founds a cluster, although %s has data", n.address, other.address)
	}
}

// checkAdvice checks that a node which stops for a conflict does not give up its own volume for one with older writes.
func (w *world) checkAdvice(n *node, conflict error) {
	for _, other := range w.nodes {
		kept := strings.Contains(conflict.Error(), "Keep the volume of "+other.address)
		w.check(!kept || other.lastWrite >= n.lastWrite, "%s has later writes, but says: %v", n.address, conflict)
	}
}

// checkEnd checks that no node serves disputed data alone, and that all others have become members if they can.
// Beside a neighbor, only those that already are members can.
func (w *world) checkEnd() {
	onlySnapshots := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.snapshot != 0 }) &&
		!slices.ContainsFunc(w.nodes, func(n *node) bool { return n.history != nil })
	for _, n := range w.nodes {
		switch {
		case w.neighbor != nil:
			w.check(n.history == nil || n.running(), "%s does not serve beside another deployment", n.address)
		case w.divided:
			w.check(!n.running() || !bootstrap.ServesAlone(n.status()), "%s serves despite a conflict", n.address)
		default:
			w.check(onlySnapshots || n.running() && n.history != nil && n.history == w.nodes[0].history,
				"%s has not become a member", n.address)
		}
	}
}

func (w *world) check(holds bool, format string, args ...any) bool {
	if !holds && w.failed == nil {
		w.failed = fmt.Errorf("formation from a peer list: "+format, args...)
	}
	return holds
}

func (w *world) killAll() {
	for _, n := range w.nodes {
		n.kill()
	}
}

func (w *world) node(address string) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.address == address })]
}

func (w *world) loses() bool { return w.rng.Float64() < w.loss }

func (w *world) unique() uint64 {
	w.counter++
	return w.counter
}
