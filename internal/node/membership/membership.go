package membership

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/datadir"
)

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	// Adopt stores and publishes an encoded cluster map in the background, if it is newer.
	Adopt(encoded []byte)
	// Activate starts the replicas of a data directory that has just become active.
	Activate() error
	// Fail stops the node, and Failing reports whether that has happened.
	Fail(err error)
	Failing() bool
}

// Config is shared by the components of this package.
type Config struct {
	Host    Host
	Reactor *reactor.Reactor
	Group   *group.Group
	Logger  *slog.Logger
	Change  func(context.Context, placement.Change) error
	// Transport calls the components, so it is set after New.
	Transport *transport.Transport
	Dir       *datadir.Dir
	DirLock   sync.Locker // guards the identity and the cluster map in Dir

	Client transport.Client

	// These are as in node.Config.
	Advertised              placement.Addresses
	Sentinel, Zone, Version string
	Join                    []string
	Formation               *bootstrap.Options
}

// New returns the components of a node. ctx ends when the node begins to stop.
func New(ctx context.Context, cfg *Config) (*Directory, *Joiner, *Admission) {
	d := &Directory{ctx: ctx, cfg: cfg}
	j := &Joiner{ctx: ctx, cfg: cfg, directory: d, peers: surveyor{client: cfg.Client, logger: cfg.Logger}}
	return d, j, &Admission{cfg: cfg, directory: d}
}

// RemovedError says that this node was removed from the cluster. It must not serve: its id is never used again, and its
// data is on other nodes. A running node stops with this error when an operator removes it.
type RemovedError struct {
	Node    katakv.NodeID
	Cluster katakv.ClusterID
	Dir     string // the data directory
}

// Error also says how the computer can take part again.
func (e *RemovedError) Error() string {
	return fmt.Sprintf("node %v was removed from cluster %v, and its data is on other nodes: to rejoin as a new "+
		"node, move %s away and start with --join HOST:PORT, the peer address of a member, or with its peer list",
		e.Node, e.Cluster, e.Dir)
}

// Check returns a RemovedError if the node is not in the map.
func Check(m *placement.Map, self katakv.NodeID, dir string) error {
	if m.Node(self) != nil {
		return nil
	}
	return &RemovedError{self, m.Cluster, dir}
}

// RecoveredError returns the error for a node whose cluster has lost most of its disks and was recovered from the
// others as a new cluster. The node must stop: with others like it, it could form the old cluster again.
func RecoveredError(m *placement.Map, self katakv.NodeID, dir string) error {
	return fmt.Errorf("cluster %v was recovered from quorum loss as cluster %v, without the data of node %v: if the "+
		"recovery plan names this node, run 'katakv recover apply' on %s; otherwise move that directory away and "+
		"start with --join HOST:PORT, the peer address of a member, or with its peer list",
		m.Continues, m.Cluster, self, dir)
}
