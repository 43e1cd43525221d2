package chaos

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// askTimeout limits one request to a node that may have a fault.
const askTimeout = time.Second

// kill ends a node's process at once. It does nothing if the node is not running.
func (st *environment) kill(n *localcluster.Node) error {
	return st.endProcess(n, FaultKill, n.Kill)
}

// terminate asks a node's process to stop, and waits until it has.
func (st *environment) terminate(n *localcluster.Node) error {
	return st.endProcess(n, FaultTerminate, n.Terminate)
}

// endProcess stops a node's process by calling act, and records that as a fault of the given kind. The fault lasts
// until [environment.start] restarts the node, so the function that records its end is kept in the node's condition.
// endProcess does nothing if the node is not running.
func (st *environment) endProcess(n *localcluster.Node, kind FaultKind, act func() error) error {
	if !n.Running() {
		return nil
	}
	end := st.faults.begin(kind, n.ID, "node %d", n.ID)
	st.change(n.ID, func(c *condition) { c.endFault = end })
	return ignoreIfExited(n, act())
}

// ignoreIfExited drops the error of an action on a process that has ended meanwhile: processEnded handles that.
func ignoreIfExited(n *localcluster.Node, err error) error {
	if err != nil && n.Running() {
		return err
	}
	return nil
}

// start restarts a node that a fault has stopped, and records the end of that fault. After a power cut it first
// remounts the node's disk. It does nothing if the node is running or is lost for good.
func (st *environment) start(n *localcluster.Node) error {
	if n.Running() || st.lost(n.ID) {
		return nil
	}
	// The previous exit must be classified as expected or not before the condition that explains it is reset.
	st.awaitExitHandled(n)
	var noPower bool
	st.change(n.ID, func(c *condition) { noPower = c.noPower })
	if noPower {
		if err := st.disks[n.ID-1].Restore(); err != nil {
			return fmt.Errorf("remount the disk of node %d: %w", n.ID, err)
		}
	}
	var end func()
	st.change(n.ID, func(c *condition) {
		end = c.endFault
		*c = condition{judged: c.judged} // only the record of which exit was classified survives the restart
	})
	if end != nil {
		end()
	}
	return n.Start()
}

// cutPower simulates a power failure of one node: it kills the process and makes its disk lose all unsynced data.
// SIGKILL is sent first, because the kernel may report success for a sync that the cut interrupts, and the process must
// not live to acknowledge that write.
func (st *environment) cutPower(n *localcluster.Node) error {
	var noPower bool
	end := st.faults.begin(FaultPowerCut, n.ID, "node %d", n.ID)
	// The node's exit is expected from now on. Its restart restores the power and records the end of the fault.
	st.change(n.ID, func(c *condition) {
		noPower = c.noPower
		c.mayStop, c.noPower = true, true
		if c.endFault == nil {
			c.endFault = end
		}
	})
	if noPower {
		return nil
	}
	if err := ignoreIfExited(n, n.BeginKill()); err != nil {
		return err
	}
	if err := st.disks[n.ID-1].Cut(); err != nil {
		return fmt.Errorf("cut the power of node %d: %w", n.ID, err)
	}
	return ignoreIfExited(n, n.Kill())
}

// pause injects a fault: it suspends a node's process with SIGSTOP until resume is called.
func (st *environment) pause(n *localcluster.Node) (resume func() error, err error) {
	if err := ignoreIfExited(n, n.BeginPause()); err != nil {
		return nil, err
	}
	end := st.faults.begin(FaultPause, n.ID, "node %d", n.ID)
	return func() error {
		end()
		return ignoreIfExited(n, n.Resume())
	}, nil
}

// inParallel calls act for all nodes in parallel.
func inParallel(nodes []*localcluster.Node, act func(n *localcluster.Node) error) error {
	errs := make([]error, len(nodes))
	var group sync.WaitGroup
	for i, n := range nodes {
		group.Go(func() { errs[i] = act(n) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// view fetches the cluster's status over the admin API from the first running node that answers. It skips the node with
// the id except, such as one that has a fault; zero skips none.
func (st *environment) view(ctx context.Context, except int) (*adminapi.ClusterView, error) {
	last := errors.New("no node is running")
	for _, n := range st.cluster.Nodes {
		if n.ID == except || !n.Running() {
			continue
		}
		ask, cancel := context.WithTimeout(ctx, askTimeout)
		v := &adminapi.ClusterView{}
		err := adminapi.Fetch(ask, n.HTTP, "/v1/cluster", v)
		cancel()
		if err == nil {
			return v, nil
		}
		last = err
	}
	return nil, last
}

// leader returns the running node that leads a shard, so that a fault can be aimed at it. It asks a node other than the
// one with the id except, and returns nil if no running leader is known.
func (st *environment) leader(ctx context.Context, shard katakv.ShardID, except int) *localcluster.Node {
	v, err := st.view(ctx, except)
	if err != nil {
		return nil
	}
	for _, row := range v.Shards {
		if row.ID != shard {
			continue
		}
		for _, n := range st.cluster.Nodes {
			if katakv.NodeID(n.ID) == row.Leader && n.Running() {
				return n
			}
		}
	}
	return nil
}

// shards returns the data shards with their slot ranges, from which clients choose keys in every shard. It omits the
// meta shard, which has no slots.
func (st *environment) shards(ctx context.Context) ([]shardSlots, error) {
	v, err := st.view(ctx, 0)
	if err != nil {
		return nil, err
	}
	var shards []shardSlots
	for _, row := range v.Shards {
		if row.Slots != nil {
			shards = append(shards, shardSlots{id: row.ID, slots: *row.Slots})
		}
	}
	return shards, nil
}

// running returns the nodes whose processes are running.
func (st *environment) running() []*localcluster.Node {
	var nodes []*localcluster.Node
	for _, n := range st.cluster.Nodes {
		if n.Running() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}
