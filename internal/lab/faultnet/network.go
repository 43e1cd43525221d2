package faultnet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"sync"
	"sync/atomic"
)

// Host is the number of the machine itself among the nodes. Clients in the parent process use its address.
const Host = 0

// MaxNodes is the largest number of nodes. The last byte of an address is the node's number; one machine cannot run
// more nodes usefully.
const MaxNodes = 50

// Options configure a network.
type Options struct {
	// Nodes is the number of nodes, which are numbered from 1. Each has a namespace.
	Nodes int
	// Name is the prefix of all names on the machine: up to thirteen lower-case letters, digits and dashes. Only one
	// network at a time can have a name. If it is empty, the name is made of the process id and a count, by which
	// SweepStale recognises networks of ended processes.
	Name string
	// Subnet is the network of the addresses, a /24. The zero value selects the first free one from 10.77.0.0/24 on.
	Subnet netip.Prefix
	// Switched joins the cables by a switch in this process instead of a bridge, so that SetLink works.
	Switched bool
	// Seed determines the random numbers of the switch.
	Seed uint64
}

// namePattern is the pattern of valid names. With two more characters they name interfaces, whose names have up to
// fifteen.
var namePattern = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,12}$`)

// check validates the options of a test network: the number of nodes, a name short enough for interface names, and an
// IPv4 /24 subnet if one is given.
func (o *Options) check() error {
	switch {
	case o.Nodes < 1 || o.Nodes > MaxNodes:
		return fmt.Errorf("%d nodes: want 1 to %d", o.Nodes, MaxNodes)
	case !namePattern.MatchString(o.Name):
		return fmt.Errorf("name %q: want lower-case letters, digits and dashes, 13 at most", o.Name)
	case o.Subnet.IsValid() && (!o.Subnet.Addr().Is4() || o.Subnet.Bits() != subnetBits):
		return fmt.Errorf("subnet %v: want an IPv4 network of %d bits", o.Subnet, subnetBits)
	}
	return nil
}

// Network is a network created by New.
type Network struct {
	name     string
	nodes    int
	subnet   netip.Prefix
	crossbar *crossbar // nil with a bridge

	// mu is held while the kernel's rules change, so that they always match the last faults.
	mu struct {
		sync.Mutex
		faults  faults
		applied map[int]string // node to its rules
		closed  bool
	}
}

// made counts the networks of this process, for their names.
var made atomic.Uint32

// Available returns nil if networks can be created on this machine, and otherwise the reason.
func Available(ctx context.Context) error {
	if runtime.GOOS != "linux" {
		return errors.New("making network namespaces needs Linux")
	}
	if os.Geteuid() != 0 {
		return errors.New("making network namespaces requires root: run with sudo")
	}
	for _, tool := range []string{"ip", "nft", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("%s is not installed", tool)
		}
	}
	if err := run(exec.CommandContext(ctx, "nft", "list", "tables")); err != nil {
		return fmt.Errorf("the kernel has no nftables: %w", err)
	}
	return nil
}

// New creates a virtual network for fault injection, with one network namespace for each node. It first removes what a
// killed run with the same name has left. If it fails, it leaves nothing behind.
func New(ctx context.Context, options Options) (*Network, error) {
	if options.Name == "" {
		options.Name = fmt.Sprintf("%s%d-%d", namePrefix, os.Getpid(), made.Add(1))
	}
	if err := options.check(); err != nil {
		return nil, err
	}
	n := &Network{name: options.Name, nodes: options.Nodes}
	n.mu.faults = newFaults()
	n.mu.applied = map[int]string{}
	if err := remove(n.name); err != nil {
		return nil, err
	}
	err := n.build(ctx, options)
	if err == nil && options.Switched {
		n.crossbar, err = newCrossbar(n, options.Seed)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("make network %s: %w", n.name, err), n.Close())
	}
	return n, nil
}

// Close removes the network. Processes in it should have ended; the others lose their connection. It may be called more
// than once.
func (n *Network) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.mu.closed {
		return nil
	}
	n.mu.closed = true
	if n.crossbar != nil {
		n.crossbar.stop()
	}
	return remove(n.name)
}

// Nodes returns the number of nodes.
func (n *Network) Nodes() int { return n.nodes }

// Addr returns the address of a node, 1 to Nodes. For Host it is the address by which nodes reach the parent process.
func (n *Network) Addr(node int) netip.Addr {
	last := byte(node)
	if node == Host {
		last = hostNumber
	}
	a := n.subnet.Addr().As4()
	a[3] = last
	return netip.AddrFrom4(a)
}

// HostAddr is Addr(Host).
func (n *Network) HostAddr() netip.Addr { return n.Addr(Host) }

// valid returns an error unless every number is that of a node or, if host is set, Host.
func (n *Network) valid(host bool, numbers ...int) error {
	first := 1
	if host {
		first = Host
	}
	for _, number := range numbers {
		if number < first || number > n.nodes {
			return fmt.Errorf("no node %d in network %s: want %d to %d", number, n.name, first, n.nodes)
		}
	}
	return nil
}
