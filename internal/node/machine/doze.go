package machine

import (
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
)

// A node that is alone in its cluster and has nothing to do dozes: its host calls Tick, CheckDeadlines, Pulse and
// [Controller.Look] only once in each DozeInterval. Requests never wait for those calls. The first one that reaches a
// core ends the dozing, and so does any work that a tick finds, such as an expired key.

const (
	// DozeInterval is the longest time between the periodic calls of a dozing node.
	DozeInterval = 500 * time.Millisecond
	// dozeAfter is for how long a node must have had no work before it dozes.
	dozeAfter = time.Second
)

// dozing records whether the node dozes.
type dozing struct {
	on bool
	// worked is set if there was work since the last CheckDeadlines, and idleSince is when that last saw any.
	worked    bool
	idleSince time.Duration
	// sincePulse is set if the node has dozed since the last Pulse.
	sincePulse bool
}

// rouseLocked records that the node has work. The caller holds the lock of the router.
func (m *Machine) rouseLocked() {
	if m.dozing.worked = true; m.dozing.on {
		m.dozing.on = false
		m.host.SetDozing(false)
	}
}

// considerDozing puts the only node of a cluster into dozing mode once it has had no work for dozeAfter. Its periodic
// timers then fire only every DozeInterval, which saves CPU time. A node with peers never dozes. The caller holds the
// lock of the router.
func (m *Machine) considerDozing(r *router.Router, now time.Duration) {
	d := &m.dozing
	if clusterMap := r.Topology().Map; d.worked || clusterMap == nil || len(clusterMap.Nodes) > 1 {
		d.worked, d.idleSince = false, now
	}
	if !d.on && now-d.idleSince >= dozeAfter {
		d.on, d.sincePulse = true, true
		m.host.SetDozing(true)
	}
	if d.on {
		// The router would otherwise treat the late tick as a pause of the process.
		r.ExcuseDelay(DozeInterval)
	}
}

// checkIdle runs on a core of a single node after each tick, and keeps the node awake unless the core is idle.
func (m *Machine) checkIdle(state *core.Core) {
	state.SetTime(m.host.Time()) // the time of the last pass may be a whole DozeInterval old
	if state.Idle() {
		return
	}
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.rouseLocked()
}
