package faultnet

import (
	"errors"
	"fmt"
	"slices"
)

// faults are the faults that firewalls cause.
type faults struct {
	cut   map[direction]bool
	reset map[int][]int // the other ends of the connections, by node; none means all
}

// direction is a pair of nodes, in one direction.
type direction struct{ from, to int }

func newFaults() faults {
	return faults{cut: map[direction]bool{}, reset: map[int][]int{}}
}

// change calls the given function to edit the test network's desired faults, and then installs the resulting nftables
// rules in each node whose rules differ. If that fails for a node, the others are still updated, and the next call
// tries that node again.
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

// CutOneWay injects an asymmetric partition: it drops all packets from one node to another, either of which may be
// Host. The opposite direction is unaffected.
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

// Mend restores the link between a and b in both directions. It undoes Cut, CutOneWay, Isolate, IsolateAll and
// Partition for that pair only.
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

// IsolateAll partitions a node from all other nodes and from Host, where the clients run.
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

// Partition injects a network partition between the nodes in group and all other nodes. Links within each side, links
// to Host (the clients) and earlier cuts stay as they are.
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

// Heal ends all faults, including those of links.
func (n *Network) Heal() error {
	if n.crossbar != nil {
		n.crossbar.heal()
	}
	return n.change(func(f *faults) { *f = newFaults() })
}
