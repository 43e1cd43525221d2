package reactor

import (
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
)

// A node that is alone in its cluster and has nothing to do dozes: its host calls Tick, CheckDeadlines, Pulse and
// [Controller.Look] only once in each DozeInterval. Requests never wait for those calls. The first one that reaches a
// core ends the dozing, and so does any work that a tick finds, such as an expired key.
//
// Between sparse requests such a node is awake, but CheckDeadlines and Pulse ask to be called only at the multiples of
// idleInterval, when the host wakes for its other periodic work anyway.

const (
	// DozeInterval is the longest time between the periodic calls of a dozing node.
	DozeInterval = 500 * time.Millisecond
	// dozeAfter is for how long a node must have had no work before it dozes.
	dozeAfter = time.Second
	// sparseBatches is the most batches between two calls of CheckDeadlines that count as sparse requests.
	sparseBatches = 32
)

// dozing records whether the node dozes.
type dozing struct {
	on bool
	// worked is set if there was work since the last CheckDeadlines, and idleSince is when that last saw any.
	worked    bool
	idleSince time.Duration
	// pulseDelay is how late the next Pulse may be on purpose.
	pulseDelay time.Duration
	// taken is the router's count of batches at the last CheckDeadlines.
	taken uint64
}

// rouseLocked records that the node has work. The caller holds the lock of the router.
func (m *Reactor) rouseLocked() {
	if m.dozing.worked = true; m.dozing.on {
		m.dozing.on = false
		m.host.SetDozing(false)
	}
}

// considerDozing puts the only node of a cluster into dozing mode once it has had no work for dozeAfter. Its periodic
// timers then fire only every DozeInterval, which saves CPU time. A node with peers never dozes. The caller holds the
// lock of the router.
func (m *Reactor) considerDozing(r *router.Router, now time.Duration) {
	d := &m.dozing
	if d.worked || !isAlone(r.Topology()) {
		d.worked, d.idleSince = false, now
	}
	if !d.on && now-d.idleSince >= dozeAfter {
		d.on, d.pulseDelay = true, DozeInterval
		m.host.SetDozing(true)
	}
	if d.on {
		// The router would otherwise treat the late tick as a pause of the process.
		r.ExcuseDelay(DozeInterval)
	}
}

// isAlone reports whether the node is the only one of its cluster.
func isAlone(t *router.Topology) bool { return t.Map != nil && len(t.Map.Nodes) == 1 }

// sparse is called by each CheckDeadlines. It reports whether a single node has had few requests since the last call,
// none of which waits for the next.
func (d *dozing) sparse(r *router.Router) bool {
	batches := r.Taken() - d.taken
	d.taken = r.Taken()
	return isAlone(r.Topology()) && batches <= sparseBatches && !r.AwaitsTick()
}

// takePulseDelay is called by each Pulse, and returns how late it may be on purpose.
func (d *dozing) takePulseDelay(alone bool) time.Duration {
	delay := d.pulseDelay
	switch {
	case d.on:
		d.pulseDelay = DozeInterval
	case alone:
		d.pulseDelay = idleInterval
	default:
		d.pulseDelay = 0
	}
	return delay
}

// untilSharedWakeUp returns the time until just after the next multiple of idleInterval.
func (m *Reactor) untilSharedWakeUp() time.Duration {
	return idleInterval - m.host.Monotonic()%idleInterval + time.Microsecond
}

// checkIdle runs on a core of a single node after each tick, and keeps the node awake unless the core is idle.
func (m *Reactor) checkIdle(state *core.Core) {
	state.SetTime(m.host.Time()) // the time of the last pass may be a whole DozeInterval old
	if state.Idle() {
		return
	}
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.rouseLocked()
}
