package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// evacuateTimeout is how long a planned stop waits at most for other nodes to take over the leadership of shards.
	evacuateTimeout = 5 * time.Second
	// evacuateStall is how long it waits while no shard gets another leader: then the others cannot take over, for
	// example without a majority. A busy machine needs a good part of it.
	evacuateStall = 1500 * time.Millisecond
	// evacuatePoll is how often it checks.
	evacuatePoll = 20 * time.Millisecond
	// stopLinger is how long a node that has given up its leaderships keeps its connections open, and rejects forwarded
	// requests. The other nodes learn of the new leaders a little later. They can resend a rejected request to the new
	// leader, whereas the outcome of a request that is lost with its connection is unknown.
	stopLinger = 200 * time.Millisecond
	// giveUpGrace is how long a failed node lets requests wait for other nodes. It covers a failover. Waiting longer
	// would only delay the exit, since a node that no longer probes may never reach the new leaders.
	giveUpGrace = time.Second
)

// Failed returns a channel that receives the reason when the node cannot continue. The process should then stop it and
// exit.
func (n *Node) Failed() <-chan error { return n.failed }

// Fail reports a fatal error on the channel of [Node.Failed], whose reader then stops the node. It does nothing for
// nil, and never blocks: only the first error is kept and logged. Errors of a full disk or too many open files get
// advice for the operator. Writes that were not acknowledged yet never will be.
func (n *Node) Fail(err error) {
	if err == nil {
		return
	}
	switch {
	case disk.Full(err):
		err = fmt.Errorf("%w: %s", err, freeSpaceAdvice)
	case disk.TooManyFiles(err):
		err = fmt.Errorf("%w: %s", err, openFilesAdvice)
	}
	n.failing.Store(true)
	select {
	case n.failed <- err:
		if _, planned := errors.AsType[*membership.RemovedError](err); planned {
			n.cfg.Logger.Info("the node stops", "reason", err.Error())
		} else {
			n.cfg.Logger.Error("the node is stopping after a fatal error", "error", err.Error())
		}
	default:
	}
}

// failDisk is Fail for errors of disk writes; see markIfUntrustworthy.
func (n *Node) failDisk(err error) { n.Fail(n.markIfUntrustworthy(err)) }

// markIfUntrustworthy returns err. If err is a failed sync or a corrupt file, it first marks the data directory as
// unusable for good. After a failed sync, the next start could read data from the page cache that is on no disk, and
// its own syncs would succeed. After corruption, it would hit the damage again while it serves. After other errors all
// synced data is intact, and the next start truncates the rest.
func (n *Node) markIfUntrustworthy(err error) error {
	if disk.Broken(err) {
		err = errors.Join(err, n.dir.Fail(err))
	}
	return err
}

// GiveUp stops the replicas of a node that has failed, so that other nodes take over their shards, and answers the
// requests that wait for those replicas. For giveUpGrace, requests are still forwarded to other nodes. Without GiveUp,
// the shards would accept no writes until all clients of this node have been disconnected.
func (n *Node) GiveUp() {
	n.Supervisor.BeginShutdown()
	n.unlessEngineFails(func() {
		if m := n.backend.Load(); m != nil {
			n.closeCores(m)
		}
	})
	n.group.Start(func() {
		if clock.SleepUnless(n.ctx.Done(), giveUpGrace) {
			n.failRequestsUntil(n.ctx.Done())
		}
	})
}

// unlessEngineFails runs a step of the shutdown and waits until it is done or the state engine has failed. Calls into a
// failed engine never return, so work runs on its own goroutine, which the exiting process abandons. Nothing is lost,
// because the Raft log has all acknowledged writes.
func (n *Node) unlessEngineFails(work func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	select {
	case <-done:
	case <-n.engineFailed:
	}
}

// Stop ends the node. Unless the node has failed, it first hands over its shards to other leaders. Stop may be called
// twice.
func (n *Node) Stop() {
	n.stopOnce.Do(func() {
		n.Supervisor.BeginShutdown()
		n.cancel()
		n.unlessEngineFails(n.stopAll)
		n.unlessEngineFails(n.transport.Stop) // its goroutines read the engine for other nodes
		n.replyLoops.stop()
	})
}

// stopAll shuts the node down. It transfers the node's leaderships unless the node has failed, and closes the cores. It
// then stops the transport and the goroutines, and only then closes the logs, the engine and the data directory, which
// those use.
func (n *Node) stopAll() {
	m := n.backend.Load()
	if m != nil && !n.failing.Load() {
		n.evacuate()
		n.reactor.Gossip() // so that the others send nothing more here, even if they know no new leader yet
	}
	if m != nil {
		n.closeCores(m)
		// Requests that peers still forward get a rejection, which they can retry, instead of a broken connection.
		if !n.failing.Load() && len(n.Topology().Map.Nodes) > 1 {
			<-clock.After(stopLinger)
		}
	}
	n.sender.Stop()
	n.receiver.Stop()
	n.transport.Stop()
	n.stopGroup()
	var err error
	if m != nil {
		err = errors.Join(n.Sync(), m.close(n.engineFailed))
	}
	if err := errors.Join(err, n.dir.Close()); err != nil {
		n.cfg.Logger.Error("cannot close the data directory: check the disk", "error", err)
	}
}

// stopGroup stops the node's goroutines and waits for them. Some may wait for replies from the router, whose timer
// goroutine is among those that stop. So stopGroup fails those requests itself.
func (n *Node) stopGroup() {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.group.Stop()
	}()
	n.failRequestsUntil(ended)
}

// failRequestsUntil fails the requests that wait in the router, by ticking it one request timeout into the future,
// until ended is closed.
func (n *Node) failRequestsUntil(ended <-chan struct{}) {
	for clock.SleepUnless(ended, reactor.RouterInterval) {
		n.reactor.Route(func(r *router.Router) {
			r.EndOvertime()
			r.Tick(clock.Monotonic() + n.cfg.RequestTimeout)
		})
	}
}

// evacuate transfers the leaderships that this node still has at the end of a graceful shutdown. It waits until the
// shards have other leaders and the outcome of all writes that were proposed here is known. It gives up after
// evacuateTimeout, after evacuateStall without progress, or when all other nodes are stopping too.
func (n *Node) evacuate() {
	n.stopping.Store(true)
	n.reactor.Evacuate()
	start := clock.Monotonic()
	least, changed := len(n.Topology().Map.Shards)+1, start
	for now := start; now-start < evacuateTimeout && now-changed < evacuateStall; now = clock.Monotonic() {
		left := n.unsettled()
		if left == 0 || n.lastToStop() {
			return
		}
		if left < least {
			least, changed = left, now
		}
		<-clock.After(evacuatePoll)
	}
}

// lastToStop reports whether all other nodes are stopping or have stopped. Then no node can take over, and none sends
// requests: a node disconnects its clients before it says that it stops.
func (n *Node) lastToStop() bool {
	t := n.Topology()
	return !slices.ContainsFunc(t.Map.Others(t.Self), func(id katakv.NodeID) bool { return !n.gossipOf(id).Stopping })
}

// unsettled returns the number of shards that still need this node: it leads them, has proposed writes of unknown
// outcome, or knows no leader, so that its vote may be needed.
func (n *Node) unsettled() int {
	count := 0
	for _, s := range n.Replicas() {
		if s.Leads || s.Leader == 0 || s.Pending > 0 {
			count++
		}
	}
	return count
}

// closeCores stops the node's replicas and answers every request that waits for them. It first stops probing, so that
// the other nodes' lease grants expire and they elect new leaders, and invalidates the read leases. Each core then
// closes in a pass of its own loop, and the requests that are left in its inbox are rejected.
func (n *Node) closeCores(m *backend) {
	n.reactor.StopProbing()
	m.readLeases.closed.Store(true)
	for _, l := range m.loops {
		done := make(chan struct{})
		if !l.Put(reactor.Event{Do: func(c *core.Core) error {
			fx := c.Close()
			n.coreAnswered(fx.Completions)
			close(done)
			return nil
		}}) {
			continue
		}
		select {
		case <-done:
		// A loop that has failed never runs the event.
		case <-m.halted:
		}
		for _, left := range l.close() {
			if left.Request != nil {
				n.rejectStopped([]*replica.Request{left.Request})
			}
		}
	}
}
