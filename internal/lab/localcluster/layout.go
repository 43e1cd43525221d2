package localcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	layoutName = "cluster.json"
	lockName   = "lock"

	// layoutFormat is the version of cluster.json.
	layoutFormat = 1
)

// layout is the contents of cluster.json.
type layout struct {
	Format int          `json:"format"`
	Nodes  []layoutNode `json:"nodes"`
	// Shrunk means that a node was removed from the cluster.
	Shrunk bool `json:"shrunk,omitempty"`
}

type layoutNode struct {
	ID int `json:"id"`
	// Joined means that the node joined after the cluster was created.
	Joined bool `json:"joined,omitempty"`
	placement.Addresses
	Sentinel string `json:"sentinel,omitempty"`
}

// changed reports whether nodes have joined or left since the cluster was created.
func (l *layout) changed() bool {
	return l.Shrunk || slices.ContainsFunc(l.Nodes, func(n layoutNode) bool { return n.Joined })
}

// lockDir locks the directory for this process, and creates it if absent.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create %s: %w", dir, err)
	}
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open lock of %s: %w", dir, err)
	}
	if err := filelock.Try(lock); err != nil {
		_ = lock.Close()
		if errors.Is(err, filelock.ErrHeld) {
			return nil, fmt.Errorf("another local cluster runs in %s: stop it, or choose another directory", dir)
		}
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return lock, nil
}

// readLayout returns the layout in dir, nil if there is none.
func readLayout(dir string) (*layout, error) {
	path := filepath.Join(dir, layoutName)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the local cluster: %w", err)
	}
	l := &layout{}
	if err := json.Unmarshal(data, l); err != nil {
		return nil, fmt.Errorf("decode %s: %w", path, err)
	}
	if l.Format != layoutFormat || len(l.Nodes) == 0 {
		return nil, fmt.Errorf(
			"%s has format %d and %d nodes, and this program reads format %d: choose another directory",
			path, l.Format, len(l.Nodes), layoutFormat)
	}
	return l, nil
}

// Addresses returns the addresses of the nodes of the local cluster in dir, or nil if dir has no readable cluster.json.
func Addresses(dir string) []placement.Addresses {
	l, err := readLayout(dir)
	if err != nil || l == nil {
		return nil
	}
	addresses := make([]placement.Addresses, len(l.Nodes))
	for i, n := range l.Nodes {
		addresses[i] = n.Addresses
	}
	return addresses
}

// DefaultAddresses returns the addresses of a cluster of the default size whose node 1 has the given peer port.
func DefaultAddresses(firstPort int) []placement.Addresses {
	addresses := make([]placement.Addresses, DefaultNodes)
	for i := range addresses {
		addresses[i] = addressesAt(loopbackHost, portsFrom(firstPort, i+1, 1))
	}
	return addresses
}

// write replaces cluster.json.
func (l *layout) write(dir string) error {
	data, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the local cluster: %w", err)
	}
	if err := disk.Replace(filepath.Join(dir, layoutName), append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("write the local cluster: %w", err)
	}
	return nil
}

// newLayout assigns addresses to the nodes of a new cluster, on the given hosts or on loopback. A port that is free on
// loopback is assumed to be free on an address that was made for the cluster. taken is the preferred address that was
// in use, if that has forced other ports.
func newLayout(options *Options) (l *layout, taken string, err error) {
	ports, taken, err := choosePorts(options, 1, options.Nodes)
	if err != nil {
		return nil, "", err
	}
	l = &layout{Format: layoutFormat}
	for i := range options.Nodes {
		l.Nodes = append(l.Nodes,
			layoutNode{ID: i + 1, Addresses: addressesAt(nth(options.Hosts, i+1, loopbackHost),
				ports[portsPerNode*i:])})
	}
	return l, taken, nil
}

// addressesAt returns the addresses of a node on a host, with the first of the given ports.
func addressesAt(host string, ports []int) placement.Addresses {
	at := func(i int) string { return net.JoinHostPort(host, strconv.Itoa(ports[i])) }
	return placement.Addresses{Peer: at(0), Cluster: at(1), Plain: at(2), HTTP: at(3)}
}

// members returns the nodes in the form of the cluster map.
func (l *layout) members() []placement.Node {
	nodes := make([]placement.Node, len(l.Nodes))
	for i, n := range l.Nodes {
		nodes[i].Addresses = n.Addresses
	}
	return nodes
}

// portsPerNode is the number of ports of a node.
const portsPerNode = 4

const loopbackHost = "127.0.0.1"

func loopback(port int) string { return net.JoinHostPort(loopbackHost, strconv.Itoa(port)) }

// onLoopback reports whether an address is a loopback address.
func onLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && ip != nil && ip.IsLoopback()
}

// checkPorts returns an error if the user requires the ports from options.FirstPort on, but the stored cluster has
// other ports. A resumed cluster keeps its ports. Only the first node's peer port is compared.
func (l *layout) checkPorts(options *Options) error {
	first := l.Nodes[0]
	if _, port, err := net.SplitHostPort(first.Peer); !options.RequirePorts || err != nil ||
		port == strconv.Itoa(portsFrom(options.FirstPort, first.ID, 1)[0]) {
		return nil
	}
	return fmt.Errorf("%s holds a cluster whose node %d has its peer port at %s, and it keeps its ports: "+
		"omit --first-port, or choose another directory",
		options.Dir, first.ID, first.Peer)
}

// checkPortsFree returns an error if another process listens on one of the cluster's addresses. It checks only
// loopback: other hosts belong to the nodes alone, and this process may be unable to listen there.
func (l *layout) checkPortsFree() error {
	for _, n := range l.Nodes {
		for _, address := range []string{n.Peer, n.Cluster, n.Plain, n.HTTP} {
			if !onLoopback(address) {
				continue
			}
			if err := freeport.Probe(address); err != nil {
				return fmt.Errorf("node %d needs %s as before, but cannot listen there (%w): "+
					"stop the process that uses it, or start a new cluster in another directory", n.ID, address, err)
			}
		}
	}
	return nil
}
