package faultnet

import (
	"errors"
	"fmt"
	"slices"
)

// faults are the faults that firewalls cause.
type faults struct {
	cut   map[direction]bool
	loss  map[int]int   // percentage by node
	reset map[int][]int // the other ends of the connections, by node; none means all
}

// direction is a pair of nodes, in one direction.
type direction struct{ from, to int }

func newFaults() faults {
	return faults{cut: map[direction]bool{}, loss: map[int]int{}, reset: map[int][]int{}}
}

// change changes the faults and updates the firewalls whose rules differ.
func (n *Network) change(change func(*faults)) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.closed {
		return fmt.Errorf("network %s is closed", n.name)
	}
	change(&n.mu.faults)
	var failed error
	for node := 1; node <= n.nodes; node++ {
		rules := n.rules(node, &n.mu.faults)
		if rules == n.mu.applied[node] {
			continue
		}
		if err := n.apply(node, rules); err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		n.mu.applied[node] = rules
	}
	return failed
}

// Cut drops everything between a and b, either of which may be Host.
func (n *Network) Cut(a, b int) error {
	if err := n.valid(true, a, b); err != nil {
		return err
	}
	return n.change(func(f *faults) { f.cutBoth(a, b) })
}

func (f *faults) cutBoth(a, b int) {
	if a != b {
		f.cut[direction{a, b}], f.cut[direction{b, a}] = true, true
	}
}

// CutOneWay drops everything from one node to another.
func (n *Network) CutOneWay(from, to int) error {
	if err := n.valid(true, from, to); err != nil {
		return err
	}
	return n.change(func(f *faults) {
		if from != to {
			f.cut[direction{from, to}] = true
		}
	})
}

// Mend undoes Cut, CutOneWay, Isolate, IsolateAll and Partition between a and b.
func (n *Network) Mend(a, b int) error {
	if err := n.valid(true, a, b); err != nil {
		return err
	}
	return n.change(func(f *faults) {
		delete(f.cut, direction{a, b})
		delete(f.cut, direction{b, a})
	})
}

// Isolate cuts a node off from all other nodes, but not from Host, where the clients are.
func (n *Network) Isolate(node int) error { return n.Partition(node) }

// IsolateAll cuts a node off from all other nodes and from Host.
func (n *Network) IsolateAll(node int) error {
	if err := n.valid(false, node); err != nil {
		return err
	}
	return n.change(func(f *faults) {
		for other := Host; other <= n.nodes; other++ {
			f.cutBoth(node, other)
		}
	})
}

// Partition cuts every node of a group off from every other node. It leaves other cuts as they are.
func (n *Network) Partition(group ...int) error {
	if err := n.valid(false, group...); err != nil {
		return err
	}
	return n.change(func(f *faults) {
		for other := 1; other <= n.nodes; other++ {
			if slices.Contains(group, other) {
				continue
			}
			for _, member := range group {
				f.cutBoth(member, other)
			}
		}
	})
}

// Reject makes a node's firewall reset its TCP connections with the given nodes, or with all including Host if none is
// given. Open connections are reset when the next packet arrives, new ones at once.
func (n *Network) Reject(node int, ends ...int) error {
	if err := errors.Join(n.valid(false, node), n.valid(true, ends...)); err != nil {
		return err
	}
	return n.change(func(f *faults) { f.reset[node] = slices.Clone(ends) })
}

// Loss drops a percentage of the packets that a node receives, and that other nodes receive from it; 0 ends that.
func (n *Network) Loss(node, percent int) error {
	if err := n.valid(false, node); err != nil {
		return err
	}
	if percent < 0 || percent > 100 {
		return fmt.Errorf("a loss of %d per cent: want 0 to 100", percent)
	}
	return n.change(func(f *faults) {
		if percent == 0 {
			delete(f.loss, node)
		} else {
			f.loss[node] = percent
		}
	})
}

// Heal ends all faults, including those of links.
func (n *Network) Heal() error {
	if n.crossbar != nil {
		n.crossbar.heal()
	}
	return n.change(func(f *faults) { *f = newFaults() })
}
