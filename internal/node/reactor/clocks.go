package reactor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Keys expire by the wall clock, and any node's may be wrong. So nodes report theirs in the answers to probes. If the
// clocks of a majority agree, they count as correct, and the shards that this node leads may set their clocks to them
// at once, whatever this node's own clock shows. What a node reports and compares is its [steadyClock].

// clockTolerance is how far apart two wall clocks may be that count as equal: more than a probe takes, and too little
// to matter for the expiry of keys.
const clockTolerance = 2 * time.Second

// wallClocks is what this node knows of wall clocks. The lock of the watch guards it.
type wallClocks struct {
	// shown has, for each other node, how far its wall clock is ahead of this node's monotonic clock, which never
	// jumps.
	shown map[katakv.NodeID]time.Duration
	// steps has the clock steps of the other nodes that report any.
	steps map[katakv.NodeID]wire.ClockSteps
	// reportedAt is when the latest report of any other node arrived, by Boot.
	reportedAt time.Duration
	own        steadyClock
	// changes are those of this node's clock that the host has yet to log.
	changes []ClockChange
	holding bool // the value of [replica.Time.Holding] that the cores have
	// state is the result that the cores have, and ahead how far the wall clock that they use is ahead of the monotonic
	// clock.
	state replica.ClockAgreement
	ahead time.Duration
	since time.Duration // when the comparison began
}

// majorityClocksTimeout is how long after the start the node waits for the clocks of a majority. Then it does without:
// a shard may have a majority although most nodes are gone.
const majorityClocksTimeout = time.Second

// ClusterTime returns the time by which this node's leaders expire keys, in milliseconds since 1970, and whether the
// clocks of a majority agree on it.
func (m *Reactor) ClusterTime() (now int64, agreed bool) {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	t := m.host.Time().Judged(m.clocks.state, m.clocks.ahead)
	if t.LoadTime != 0 {
		return 0, false
	}
	return t.Wall, t.Agreement == replica.ClocksAgree
}

// ClockOffset returns how far another node's wall clock is ahead of this node's; zero if that is unknown. It compares
// the raw system clocks, so it includes a step that the other node does not follow yet.
func (m *Reactor) ClockOffset(node katakv.NodeID) time.Duration {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	shown, known := m.clocks.shown[node]
	if !known {
		return 0
	}
	return shown + m.clocks.steps[node].Held - m.host.Time().WallAhead()
}

// stepNotice is for how long a clock step is reported after it has ended.
const stepNotice = 10 * time.Minute

// recentStep is the distance of a clock step, and until when it counts, by Boot.
type recentStep struct{ distance, until time.Duration }

// at returns the distance, or zero if the step is too old.
func (s recentStep) at(now time.Duration) time.Duration {
	if now >= s.until {
		return 0
	}
	return s.distance
}

// recordShardStep records that a local replica has stepped its shard's clock. The step is reported to operators for
// stepNotice. A step back is also remembered while it can be undone, so that this node follows a wall clock that undoes
// it at once.
func (m *Reactor) recordShardStep(step *layout.ClockStep) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	now := m.host.Boot()
	m.clockStep = recentStep{time.Duration(step.Distance) * time.Millisecond, now + stepNotice}
	m.undoable = recentStep{time.Duration(step.Undoable) * time.Millisecond, now + replica.UndoWindow}
}

// ClockSteps returns the steps of a node's clock, which may be this node.
func (m *Reactor) ClockSteps(node katakv.NodeID) wire.ClockSteps {
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	if node != m.host.Topology().Self {
		return m.clocks.steps[node]
	}
	return m.ownClockSteps()
}

func (m *Reactor) ownClockSteps() wire.ClockSteps {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return wire.ClockSteps{Held: m.clocks.own.held, Recent: m.clockStep.at(m.host.Boot())}
}

// observeWall feeds a reading of this node's wall clock into its steady clock, which follows a jump only after a
// probation, and returns the raw reading. The probation protects the time on which the nodes agree. So it is skipped if
// they agree on the new time, or on none. The caller holds the lock of the watch.
func (m *Reactor) observeWall() replica.Time {
	w, now := &m.clocks, m.host.Time()
	confirmed := w.state == replica.ClocksDiffer || w.state == replica.ClocksAgree && near(now.WallAhead(), w.ahead)
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	// undoable is how far the shards have recently stepped back; a jump that undoes this gets no probation.
	// changes are logged later, and clockStep is reported to operators for stepNotice.
	if change := w.own.observe(now, confirmed, m.undoable.at(m.host.Boot())); change.Outcome != 0 {
		w.changes = append(w.changes, change)
		m.clockStep = recentStep{change.Distance, m.host.Boot() + stepNotice}
		if change.Outcome == ClockFollowed && change.Distance > 0 {
			m.undoable = recentStep{} // a further leap is no correction, even if the shards have yet to follow this one
		}
	}
	return now
}

// reportWall adds this node's clock to its answer to a probe.
func (m *Reactor) reportWall(answer *wire.ProbeAnswer) {
	now := m.observeWall()
	answer.Wall, answer.ClockSteps = (now.Monotonic + m.clocks.own.ahead).Milliseconds(), m.ownClockSteps()
}

// logClockChanges passes the queued steps of this node's wall clock to the host, which logs them. They are detected
// under the lock of the watch (the failure detector), and are passed on outside it.
func (m *Reactor) logClockChanges() {
	m.locks.Watch.Lock()
	changes := m.clocks.changes
	m.clocks.changes = nil
	m.locks.Watch.Unlock()
	for _, change := range changes {
		m.host.ClockChanged(change)
	}
}

// recordWall records the wall clock that another node has reported in its answer to a liveness probe, so that the nodes
// can agree on the time by which keys expire. It ignores the report if the round trip took too long to compare clocks.
func (m *Reactor) recordWall(from katakv.NodeID, answer *wire.ProbeAnswer) {
	took := m.host.Boot() - answer.Sent
	if took < 0 || took > clockTolerance {
		return
	}
	m.clocks.reportedAt = m.host.Boot()
	if m.clocks.shown == nil {
		m.clocks.shown, m.clocks.steps = make(map[katakv.NodeID]time.Duration), make(map[katakv.NodeID]wire.ClockSteps)
	}
	if m.clocks.steps[from] = answer.ClockSteps; answer.ClockSteps == (wire.ClockSteps{}) {
		delete(m.clocks.steps, from)
	}
	// The peer read its clock about half a round trip ago. As an offset from the monotonic clock, the report stays
	// valid while time passes.
	shown := time.Duration(answer.Wall)*time.Millisecond + took/2 - m.host.Time().Monotonic
	before, known := m.clocks.shown[from]
	if known && (shown-before).Abs() <= replica.WallStep/2 {
		return // only jitter; each Pulse compares the clocks again anyway
	}
	m.clocks.shown[from] = shown
	m.compareClocks()
}

// compareClocks chooses the wall clock by which keys expire, from this node's clock and those that its peers have
// reported, and passes any change to the cores. It also tells the cores whether some node is holding back a forward
// leap of its clock. All clocks are offsets from the monotonic clock.
func (m *Reactor) compareClocks() {
	t := m.host.Topology()
	if t.Map == nil || len(m.host.Cores()) == 0 {
		return
	}
	if m.clocks.since == 0 {
		m.clocks.since = m.host.Boot()
	}
	m.observeWall()
	own, holding := m.clocks.own.ahead, m.clocks.own.held > 0
	others := t.Map.Others(t.Self)
	if len(others) == 1 && m.isOutdated(others[0]) {
		others = nil
	}
	known := []time.Duration{own}
	for _, id := range others {
		if shown, heard := m.clocks.shown[id]; heard {
			known, holding = append(known, shown), holding || m.clocks.steps[id].Held > 0
		}
	}
	judged, ahead := m.chooseWall(own, known, len(others)+1)
	if judged != m.clocks.state || (ahead-m.clocks.ahead).Abs() > replica.WallStep/2 {
		m.clocks.state, m.clocks.ahead = judged, ahead
		m.onEveryCore(func(c *core.Core) { c.SetClockAgreement(judged, ahead) })
	}
	if holding != m.clocks.holding { // after the time, so that a followed leap does not look like a reverted one
		m.clocks.holding = holding
		m.onEveryCore(func(c *core.Core) { c.SetHolding(holding) })
	}
}

// isOutdated reports whether, in a cluster of two nodes, the peer's last clock report must be ignored. That is so if it
// disagrees with this node's clock, and the peer is silent or is about to follow the same step. No third clock can
// break the tie, and shards with one replica keep running without the peer. Its report would otherwise dispute a step
// of this node's clock for as long as the peer is away.
func (m *Reactor) isOutdated(peer katakv.NodeID) bool {
	w := &m.clocks
	shown, heard := w.shown[peer]
	if !heard || near(shown, w.own.ahead) {
		return false
	}
	return m.host.Boot()-w.reportedAt >= stepProbation || near(shown+w.steps[peer].Held, w.own.ahead)
}

// chooseWall returns whether the nodes' wall clocks agree, and the clock by which keys expire. That is this node's own
// clock, unless a majority agrees on another time. If no majority agrees, it is the clock that is furthest ahead. known
// has the reported clocks including own, as offsets from the monotonic clock, and n is the number of nodes.
func (m *Reactor) chooseWall(own time.Duration, known []time.Duration, n int) (replica.ClockAgreement, time.Duration) {
	slices.Sort(known)
	middle := known[len(known)/2] // if a majority agrees, this is one of its clocks
	agree := agreeing(known, own)
	switch {
	case 2*agree > n:
		return replica.ClocksAgree, own
	case 2*agreeing(known, middle) > n:
		return replica.ClocksAgree, middle
	case 2*len(known) > n:
		return replica.ClocksDiffer, known[len(known)-1]
	case m.clocks.state != replica.ClocksUnknown && m.clocks.state != replica.ClocksAlone ||
		m.host.Boot()-m.clocks.since <= majorityClocksTimeout:
		return m.clocks.state, m.clocks.ahead // the last result stays while other nodes are away
	// From here on, no majority has reported since the start, and the wait for one is over. A shard may have a quorum
	// nevertheless, so the known clocks must decide.
	case len(known) == 1:
		return replica.ClocksAlone, own
	case agree == len(known): // nothing speaks against this node's clock
		return replica.ClocksAgree, own
	default:
		return replica.ClocksDiffer, known[len(known)-1]
	}
}

// agreeing returns how many of the clocks agree with one.
func agreeing(clocks []time.Duration, with time.Duration) int {
	n := 0
	for _, c := range clocks {
		if (c - with).Abs() <= clockTolerance {
			n++
		}
	}
	return n
}
