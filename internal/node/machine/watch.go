package machine

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// TakePart starts to watch the other nodes and to answer their probes.
func (m *Machine) TakePart(cfg liveness.Config) {
	m.locks.Watch.Lock()
	m.watch = liveness.New(cfg)
	m.locks.Watch.Unlock()
	m.locks.Router.Lock()
	m.boot, m.gossip.due = cfg.Boot, true
	m.locks.Router.Unlock()
	m.watchAll()
}

// watchAll watches the other nodes of the newest map.
func (m *Machine) watchAll() {
	m.Watch(func(w *liveness.Watch) {
		t := m.host.Topology()
		w.SetPeers(m.host.Boot(), t.Map.Others(t.Self), t.Map.Partners(t.Self))
		m.compareClocks()
	})
}

// StopProbing ends probes and answers to them, so that the other nodes elect new leaders at once. The node still
// redirects clients.
func (m *Machine) StopProbing() {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	m.watch = nil
}

// Watch calls change, which tells the watch over the other nodes some news, such as a probe, gossip or a lost
// connection. Then it carries out the effects. Order matters: a new lease grant must be in the queues of the cores
// before the answer that gives it is in the queue of the connection.
func (m *Machine) Watch(change func(*liveness.Watch)) {
	for _, v := range m.changeWatch(change) {
		m.host.Judged(v)
	}
}

// changeWatch is the part of Watch that holds the lock. It returns the verdicts, which the host logs.
func (m *Machine) changeWatch(change func(*liveness.Watch)) []liveness.Verdict {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return nil
	}
	change(m.watch)
	m.host.SetGrants(m.watch.Grants())
	fx := m.watch.Effects()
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

// progressLimit is how long an event may wait for a core before this node stops to probe others, so that they elect
// other leaders; longer while the node is delayed. An idle core has no events, so the check costs it nothing.
const progressLimit = 500 * time.Millisecond

// Pulse probes the other nodes, and ends expired lease grants. It returns when, by Boot, it must be called again.
func (m *Machine) Pulse() (next time.Duration) {
	next = m.host.Boot() + liveness.ProbeInterval
	m.locks.Router.Lock()
	resting, dozed := m.use.resting, m.dozing.sincePulse
	m.dozing.sincePulse = m.dozing.on
	m.locks.Router.Unlock()
	m.Watch(func(w *liveness.Watch) {
		if m.progresses(w.ExtendIfDelayed(progressLimit)) {
			if w.SetResting(resting); dozed {
				w.ExcuseDelay(m.host.Boot(), DozeInterval)
			}
			w.Tick(m.host.Boot())
			m.compareClocks()
			next = w.Next()
		}
	})
	m.logClockChanges()
	return next
}

// progresses reports whether there are cores, and none has let an event wait for longer than limit. A core
// with large work does not count as hung.
func (m *Machine) progresses(limit time.Duration) bool {
	cores := m.host.Cores()
	now := m.host.Boot()
	for _, c := range cores {
		if since := c.WaitingSince(); since != 0 && now-since > limit && !c.Busy() {
			return false
		}
	}
	return len(cores) > 0
}

// applyGrantChange tells the cores that a lease grant to another node has begun or ended.
func (m *Machine) applyGrantChange(h liveness.GrantChange) {
	m.onEveryCore(func(c *core.Core) {
		if h.Session == (wire.Session{}) {
			c.EndGrant(h.Node, h.Suspect)
		} else {
			c.BeginGrant(h.Node, h.Session)
		}
	})
}

// applyVerdict tells the router and the cores that a node is suspected, or answers again. If a node is cut off, so may
// be the nodes that it shares shards with. This node may not watch those: it asks them.
func (m *Machine) applyVerdict(v liveness.Verdict) {
	if v.Suspect {
		delete(m.clocks.steps, v.Node) // it may never report their end
		m.watch.Ask(m.host.Boot(), m.host.Topology().Map.Partners(v.Node))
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
func (m *Machine) PeerStates() (suspects, heard []katakv.NodeID) {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return nil, nil
	}
	return m.watch.PeerStates()
}

// ExtendIfDelayed returns limit, or a longer time while the node is delayed: when it often has to wait for a processor.
func (m *Machine) ExtendIfDelayed(limit time.Duration) time.Duration {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return limit
	}
	return m.watch.ExtendIfDelayed(limit)
}

// Gaps returns how old the signs of life of each node became, and the longest recent delay of this process.
func (m *Machine) Gaps() ([]liveness.Gaps, time.Duration) {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if m.watch == nil {
		return nil, 0
	}
	return m.watch.Gaps(), m.watch.Delay()
}

// Probes returns how many probes, and answers to probes, were sent.
func (m *Machine) Probes() uint64 {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	return m.probes
}
