package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/lab/powercut"
)

// chaosShards is few enough that each shard gets many requests, and enough that all nodes lead some.
const chaosShards = 12

// diskMiB is the size of a disk that can lose power. It holds a node's preallocated log, and little more, so that it is
// quickly filled.
const diskMiB = 512

// environment is the cluster of a scenario, with the network and the disks of its nodes.
type environment struct {
	scenario *Scenario
	dir      string
	cluster  *localcluster.Cluster
	network  *faultnet.Network // nil on loopback
	disks    []*powercut.Disk  // by node; empty unless the scenario uses powerDisk
	mounts   []*faultfs.FS     // by node; empty unless the scenario uses faultyDisk
	faults   *faultLog
	tally    *tally

	mu struct {
		sync.Mutex
		condition map[int]*condition // by node
	}
}

// condition is the effect of faults on a node.
type condition struct {
	mayStop  bool   // it may end by itself, because its disk fails or has an old copy
	noPower  bool   // its disk has no power
	lost     bool   // it can never start again
	endFault func() // records the end of the fault that stopped it; nil while it is up

	// diskFilled is set if the disk was filled during the current process. The log had logOffset bytes before that.
	diskFilled bool
	logOffset  int
	// judged is the Done channel of the last process whose exit processEnded has handled.
	judged <-chan struct{}
}

// openEnvironment builds the network, the disks and the cluster, and waits until the cluster is ready. If it fails, it
// removes everything.
func openEnvironment(
	ctx context.Context, s *Scenario, o *Options, dir string, faults *faultLog, tally *tally,
) (*environment, error) {
	st := &environment{scenario: s, dir: dir, faults: faults, tally: tally}
	st.mu.condition = map[int]*condition{}
	nodes := max(o.Nodes, s.nodes)
	options := localcluster.Options{
		Binary: o.Binary, Dir: filepath.Join(dir, "cluster"), Nodes: nodes, Shards: chaosShards, Replicas: s.replicas,
		OnEvent: st.processEnded,
	}
	for id := 1; id <= nodes; id++ {
		st.mu.condition[id] = &condition{}
	}
	err := errors.Join(st.openNetwork(ctx, o, &options), st.openDisks(o, &options))
	if err == nil {
		st.cluster, err = localcluster.Start(ctx, options)
	}
	if err == nil {
		err = st.cluster.WaitReady(ctx)
	}
	if err == nil {
		err = st.grow(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("build the cluster of scenario %s: %w", s.Name, err), st.close())
	}
	return st, nil
}

// openNetwork creates the virtual network in which a scenario injects network faults. It changes options so that each
// node runs in its own network namespace, including the nodes that join later. Scenarios on loopback need none.
func (st *environment) openNetwork(ctx context.Context, o *Options, options *localcluster.Options) error {
	if st.scenario.network == loopback {
		return nil
	}
	nodes := options.Nodes + st.scenario.joins
	network, err := faultnet.New(ctx, faultnet.Options{
		Nodes: nodes, Switched: st.scenario.network == switched, Seed: o.Seed,
	})
	if err != nil {
		return fmt.Errorf("make a network: %w", err)
	}
	st.network = network
	for id := 1; id <= nodes; id++ {
		options.Hosts = append(options.Hosts, network.Addr(id).String())
	}
	options.Wrap = func(n *localcluster.Node, cmd *exec.Cmd) error { return network.Wrap(cmd, n.ID) }
	return nil
}

// openDisks creates a disk that can fail for each node, and changes options so that the node's data directory is on it.
// Scenarios without disk faults need none.
func (st *environment) openDisks(o *Options, options *localcluster.Options) error {
	if st.scenario.disk == plainDisk {
		return nil
	}
	for id := 1; id <= options.Nodes; id++ {
		at := filepath.Join(st.dir, fmt.Sprintf("disk-%d", id))
		if err := st.openDisk(o, id, at); err != nil {
			return fmt.Errorf("make the disk of node %d: %w", id, err)
		}
		options.DataDirs = append(options.DataDirs, filepath.Join(at, "data"))
	}
	return nil
}

// openDisk mounts the fault-injection disk of one node at the path at. Depending on the scenario, that is a disk image
// that can lose power or be filled, or a FUSE file system over a backing directory, whose syncs can fail or hang.
func (st *environment) openDisk(o *Options, id int, at string) error {
	if st.scenario.disk == powerDisk {
		disk, err := powercut.Create(at, powercut.Options{SizeMiB: diskMiB})
		if err == nil {
			st.disks = append(st.disks, disk)
		}
		return err
	}
	backing := at + ".backing"
	if err := errors.Join(os.MkdirAll(at, 0o700), os.MkdirAll(backing, 0o700)); err != nil {
		return err
	}
	mount, err := faultfs.Mount(backing, at, faultfs.Options{Seed: o.Seed + uint64(id)})
	if err == nil {
		st.mounts = append(st.mounts, mount)
	}
	return err
}

// close stops the nodes and removes the network and the disks. The nodes' logs stay in dir.
func (st *environment) close() error {
	var errs []error
	for _, mount := range st.mounts {
		mount.Clear() // a node whose sync hangs could not end
	}
	if st.cluster != nil {
		st.cluster.Stop()
	}
	for _, mount := range st.mounts {
		errs = append(errs, mount.Unmount())
	}
	for _, disk := range st.disks {
		errs = append(errs, disk.Close())
	}
	if st.network != nil {
		errs = append(errs, st.network.Close())
	}
	return errors.Join(errs...)
}

// change calls f with the condition of a node, under the lock.
func (st *environment) change(id int, f func(c *condition)) {
	st.mu.Lock()
	defer st.mu.Unlock()
	f(st.mu.condition[id])
}

// lost reports whether a node can never start again.
func (st *environment) lost(id int) (lost bool) {
	st.change(id, func(c *condition) { lost = c.lost })
	return lost
}
