package reactor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// StartProbing starts the watch (the failure detector), which probes the other nodes and answers their probes. It also
// schedules this node's first gossip.
func (m *Reactor) StartProbing(cfg liveness.Config) {
	m.locks.Watch.Lock()
	m.watch = liveness.New(cfg)
	m.locks.Watch.Unlock()
	m.locks.Router.Lock()
	m.boot, m.gossip.due = cfg.Boot, true
	m.locks.Router.Unlock()
	m.watchAll()
}

// watchAll watches the other nodes of the newest map.
func (m *Reactor) watchAll() {
	m.Watch(func(w *liveness.Watch) {
		t := m.host.Topology()
		w.SetPeers(m.host.Boot(), t.Map.Others(t.Self), t.Map.Partners(t.Self))
		m.compareClocks()
	})
}

// StopProbing ends probes and answers to them, so that the other nodes elect new leaders once their lease grants have
// expired. The node still redirects clients.
func (m *Reactor) StopProbing() {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	m.watch = nil
}

// Watch calls change with the watch (the failure detector) under its lock, to pass on an event such as a probe, gossip
// or a lost connection. Then it carries out the effects. Order matters: a new lease grant must be in the queues of the
// cores before the answer that gives it is in the queue of the connection.
func (m *Reactor) Watch(change func(*liveness.Watch)) {
	for _, v := range m.changeWatch(change) {
		m.host.Judged(v)
	}
}

// changeWatch calls change with the watch (the failure detector) under its lock, and carries out the effects: it passes
// lease grants and verdicts to the cores and the router, and sends probes, answers and gossip. It returns the verdicts,
// which the host logs outside the lock. It does nothing while probing is stopped.
func (m *Reactor) changeWatch(change func(*liveness.Watch)) []liveness.Verdict {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return nil
	}
	change(m.watch)
	m.host.SetGrants(m.watch.Grants())
	fx := m.watch.Effects()
	// The cores must get a lease grant before the answer that gives it is sent. Otherwise a replica here could vote
	// against a leader that already relies on the grant.
	for _, h := range fx.GrantChanges {
		m.applyGrantChange(h)
	}
	for _, v := range fx.Verdicts {
		m.applyVerdict(v)
	}
	for _, f := range fx.Frames {
		if answer, ok := f.Message.(*wire.ProbeAnswer); ok {
			m.reportWall(answer)
		}
		if m.host.Send(f.To, f.Message) { // a lost probe needs no handling: silence is what the watch looks for
			m.probes++
		}
	}
	if len(fx.SendGossipTo) > 0 {
		m.sendGossip(fx.SendGossipTo)
	}
	return fx.Verdicts
}

// progressLimit is how long an event may wait for a core before this node stops probing its peers, so that they elect
// other leaders. Scheduling delays extend it. An idle core has no events, so the check costs it nothing.
const progressLimit = 500 * time.Millisecond

// Pulse runs the failure detector's timer: it probes the other nodes, ends expired lease grants, and compares the wall
// clocks. It skips all that while a core hangs, so that the other nodes elect new leaders. It returns the time of the
// next call, by [Host.Boot].
func (m *Reactor) Pulse() (next time.Duration) {
	next = m.host.Boot() + liveness.ProbeInterval
	m.locks.Router.Lock()
	alone := isAlone(m.router.Topology())
	resting, excused := m.use.resting, m.dozing.takePulseDelay(alone)
	m.locks.Router.Unlock()
	m.Watch(func(w *liveness.Watch) {
		if m.coresResponsive(w.ExtendIfDelayed(progressLimit)) {
			// An idle node probes less often. On a single node, this call is late on purpose, which must not count as
			// a scheduling delay.
			if w.SetResting(resting); excused > 0 {
				w.ExcuseDelay(m.host.Boot(), excused)
			}
			w.Tick(m.host.Boot())
			m.compareClocks()
			next = w.Next()
		}
	})
	m.logClockChanges()
	if alone { // there is no node to probe
		return m.host.Boot() + m.untilSharedWakeUp()
	}
	return next
}

// coresResponsive reports whether the node has cores and none of them hangs. A core hangs if an event has waited for it
// for longer than limit, unless it has reported large work, such as a command on a huge collection.
func (m *Reactor) coresResponsive(limit time.Duration) bool {
	cores := m.host.Cores()
	now := m.host.Boot()
	if slices.ContainsFunc(cores, Core.Busy) {
		limit += replica.BusyGrace // the other cores may wait for the engine, while that one commits a large entry
	}
	for _, c := range cores {
		if since := c.WaitingSince(); since != 0 && now-since > limit && !c.Busy() {
			return false
		}
	}
	return len(cores) > 0
}

// applyGrantChange notifies the cores that a lease grant to another node has begun or ended. During a grant, this
// node's replicas do not vote against that node's leaders. An empty grant series marks the end.
func (m *Reactor) applyGrantChange(h liveness.GrantChange) {
	m.onEveryCore(func(c *core.Core) {
		if h.Series == (wire.GrantSeries{}) {
			c.EndGrant(h.Node, h.Suspect)
		} else {
			c.BeginGrant(h.Node, h.Series)
		}
	})
}

// applyVerdict notifies the router and the cores that the failure detector suspects a node, or that the node answers
// again. A network partition may also affect the nodes that share shards with a suspect. This node may not probe those
// regularly, so it probes them now.
func (m *Reactor) applyVerdict(v liveness.Verdict) {
	if v.Suspect {
		delete(m.clocks.steps, v.Node) // the node may never report the end of its clock steps
		m.watch.StartProbing(m.host.Boot(), m.host.Topology().Map.Partners(v.Node))
	}
	m.Route(func(r *router.Router) {
		m.gossip.due = true // gossip names the suspected nodes
		if v.Suspect {
			r.Suspect(v.Node)
		} else {
			r.ClearSuspicion(v.Node)
		}
	})
	m.onEveryCore(func(c *core.Core) {
		if v.Suspect {
			c.Suspect(v.Node)
		} else {
			c.ClearSuspicion(v.Node)
		}
	})
}

// PeerStates returns the suspected nodes, and those of the others that have answered this node.
func (m *Reactor) PeerStates() (suspects, heard []katakv.NodeID) {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return nil, nil
	}
	return m.watch.PeerStates()
}

// ExtendIfDelayed returns the timeout limit, or a longer one while this process often has to wait for a CPU. That keeps
// local overload from being mistaken for a failure.
func (m *Reactor) ExtendIfDelayed(limit time.Duration) time.Duration {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return limit
	}
	return m.watch.ExtendIfDelayed(limit)
}

// Gaps returns the failure detector's metrics: for each peer a histogram of the times between its signs of life, and
// the longest recent delay of this process.
func (m *Reactor) Gaps() ([]liveness.Gaps, time.Duration) {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return nil, 0
	}
	return m.watch.Gaps(), m.watch.Delay()
}

// Probes returns how many probes, and answers to probes, were sent.
func (m *Reactor) Probes() uint64 {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	return m.probes
}
