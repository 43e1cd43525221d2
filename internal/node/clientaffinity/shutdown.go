package clientaffinity

import (
	"cmp"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// ShutdownOptions configure [Director.AwaitShutdown].
type ShutdownOptions struct {
	// Delay is how long load balancers get to notice that the node is not ready.
	Delay time.Duration
	// QuorumWait is how much longer the node keeps running while a quorum depends on it.
	QuorumWait time.Duration
	// Intent asks the orchestrator, and may block briefly; nil: there is none.
	Intent func() affinity.Intent
	// Failed ends the wait with an error.
	Failed <-chan error
}

// AwaitFreshNames delays the start of a shutdown while clients may not reach a peer by name yet, because it has just
// restarted with a new IP address. [Director.Leave] makes cluster clients refresh their slot maps, and one that dials
// the old address for that misses the redirections. So a rolling update gets the pace that DNS caches need.
//
// The wait is at most limit, and at most [reactor.StaleNameTime], even if a peer restarts again and again. It ends with
// an error from failed.
func (d *Director) AwaitFreshNames(limit time.Duration, failed <-chan error) error {
	stale := d.cfg.Reactor.Health().Readdressed
	if len(stale) == 0 || limit == 0 {
		return nil
	}
	d.cfg.Logger.Info("the shutdown begins once DNS caches have the new IP addresses of other nodes", "nodes", stale)
	timeout := clock.After(min(limit, reactor.StaleNameTime))
	for len(d.cfg.Reactor.Health().Readdressed) > 0 {
		select {
		case <-clock.After(affinity.ShutdownInterval):
		case <-timeout:
			return nil
		case err := <-failed:
			return err
		}
	}
	return nil
}

// AwaitShutdown waits, after [Director.Leave], until the node should close its ports. With o.QuorumWait, it waits until
// no shard's quorum depends on the node. Otherwise it waits only o.Delay, for load balancers, and warns if stopping
// costs a quorum, unless the whole cluster is being stopped.
func (d *Director) AwaitShutdown(o ShutdownOptions) error {
	if o.QuorumWait > 0 {
		return d.awaitDispensable(o)
	}
	select {
	case <-clock.After(o.Delay):
	case err := <-o.Failed:
		return err
	}
	m, reports := d.Members()
	if m != nil && !affinity.AllLeave(reports) && !affinity.Dispensable(m, reports, d.cfg.Topology().Self) {
		d.cfg.Logger.Warn("this shutdown leaves shards without a quorum until nodes return: " +
			"check katakv status before you stop a node, or set shutdown-quorum-wait")
	}
	return nil
}

// awaitDispensable delays a graceful shutdown until the node can stop without costing a shard its quorum, for at most
// o.QuorumWait beyond o.Delay. It feeds [affinity.Shutdown], which decides. Nodes that stop concurrently take turns:
// each gossips a claim to stop, and withdraws it (Postponed) while a quorum depends on the node. The variable claim is
// the version of the gossip with this node's latest claim or withdrawal.
func (d *Director) awaitDispensable(o ShutdownOptions) error {
	defer d.postponed.Store(false)
	shutdown, logged := affinity.Shutdown{Self: d.cfg.Topology().Self, Delay: o.Delay}, false
	start, claim := clock.Monotonic(), d.cfg.Reactor.Announce()
	for now := time.Duration(0); ; now = clock.Monotonic() - start {
		// Confirmations are read before the reports, which then include the claim of any peer that has missed ours.
		behind := d.cfg.Reactor.Unconfirmed(claim)
		for _, l := range d.cfg.Reactor.Health().Lagging {
			behind = append(behind, l.Node)
		}
		m, reports := d.Members()
		// If all nodes are stopping, only the orchestrator knows whether that is a restart or a teardown.
		if o.Intent != nil && len(reports) > 1 && affinity.NoneStays(reports) {
			shutdown.Intent = cmp.Or(o.Intent(), shutdown.Intent)
		}
		if shutdown.Step(now, m, reports, behind) {
			return nil
		}
		if now-o.Delay >= o.QuorumWait {
			d.cfg.Logger.Error("shutdown-quorum-wait has expired: shards may be unavailable until nodes return")
			return nil
		}
		if d.postponed.Swap(shutdown.Postponed) != shutdown.Postponed {
			claim = d.cfg.Reactor.Announce()
		}
		if shutdown.Postponed && !logged {
			logged = true
			d.cfg.Logger.Warn("shutdown is postponed because a quorum depends on this node, or searches do: "+
				"run katakv status, and restore the nodes that are down", "limit", o.QuorumWait)
		}
		select {
		case <-clock.After(affinity.ShutdownInterval):
		case err := <-o.Failed:
			return err
		}
	}
}

// Readiness returns why the node fails its readiness probe, or nil.
func (d *Director) Readiness() error {
	health := d.cfg.Reactor.Health()
	return health.NodeProblem(d.cfg.Topology().Self)
}
