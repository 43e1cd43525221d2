package reactor

import (
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// RouterInterval is how often the router checks its deadlines, and idleInterval how often it does while the node
	// gets no requests: each check wakes a thread.
	RouterInterval = 25 * time.Millisecond
	idleInterval   = 4 * RouterInterval
)

// StallLimit is how long the log's disk may make no progress before the node hands over the shards that it leads. It is
// far more than a busy disk takes for a sync, and so short that clients notice a pause but no outage. Large batches
// have more time. So does every write while the process suffers scheduling delays: then the log writer may be waiting
// for a CPU, and another leader would be no faster.
const StallLimit = time.Second

// Reactor is the state machine. See the package comment.
type Reactor struct {
	host  Host
	locks Locks

	ticked time.Duration // when Tick last advanced the time of the cores

	// Under the lock of the router:
	router *router.Router
	// lastGossip has the newest gossip of each other node.
	lastGossip map[katakv.NodeID]*wire.Gossip
	// staleUntil has, for nodes with a new IP address, the time until which DNS caches may return the old one.
	staleUntil map[katakv.NodeID]time.Duration
	// troubles has the shards with any trouble. It is up to date for shards that this node leads.
	troubles map[katakv.ShardID]core.Trouble
	gossip   ownGossip
	history  mapHistory
	boot     katakv.BootID
	use      use
	usages   usages
	dozing   dozing
	// clockStep is the latest step of the wall clock or of a replica's time, for reports. undoable is how far the
	// replicas have stepped back.
	clockStep, undoable recentStep

	// Under the lock of the watch:
	watch  *liveness.Watch // nil before StartProbing and after StopProbing
	probes uint64          // probes and answers to them that were sent
	clocks wallClocks
}

// New returns a reactor around a router.
func New(host Host, r *router.Router, locks Locks) *Reactor {
	if locks == (Locks{}) {
		locks = Locks{Router: unlocked{}, Watch: unlocked{}}
	}
	return &Reactor{
		host: host, locks: locks, router: r,
		lastGossip: make(map[katakv.NodeID]*wire.Gossip), troubles: make(map[katakv.ShardID]core.Trouble),
		staleUntil: make(map[katakv.NodeID]time.Duration),
	}
}

// Route calls f with the router under the router's lock. After unlocking, it carries out the router's effects, such as
// requests for cores, messages for peers and replies for clients. A panic ends the process.
func (m *Reactor) Route(f func(*router.Router)) {
	defer panics.Fatal() // the router and its effects hold the requests of all clients
	m.locks.Router.Lock()
	// Only cross-shard transactions need this clock, so other requests save the cost of reading it.
	if m.router.Coordinates() {
		m.router.SetBootTime(m.host.Boot())
	}
	f(m.router)
	fx := m.router.Effects()
	if len(fx.Submit) > 0 || fx.Topology != nil {
		// Work ends the dozing mode, in which the timers of an idle node fire rarely.
		m.rouseLocked()
	}
	m.locks.Router.Unlock()
	m.carryRoutes(&fx)
}

// carryRoutes carries out the router's effects, outside its lock: it publishes a new topology, submits requests to the
// cores, sends messages to peers, and answers finished batches. Messages that the transport refuses go back to the
// router, which retries them.
func (m *Reactor) carryRoutes(fx *router.Effects) {
	if fx.Topology != nil {
		m.host.Publish(fx.Topology)
	}
	if len(fx.Submit) > 0 {
		m.submit(fx.Submit)
	}
	var unsent []router.Frame
	for _, f := range fx.Frames {
		if !m.host.Send(f.To, f.Message) {
			unsent = append(unsent, f)
		}
	}
	for _, b := range fx.Done {
		m.host.Answer(b)
	}
	// A commit decision waits briefly to share a log entry with the next transaction. The reactor has no timers, so it
	// uses that of the first core.
	if delayed := fx.Delayed; delayed != nil {
		m.host.Cores()[0].PutLater(router.MaxDecisionDelay, Event{Do: func(*core.Core) error {
			m.Route(func(r *router.Router) { r.SendDelayed(delayed) })
			return nil
		}})
	}
	if len(unsent) > 0 {
		m.Route(func(r *router.Router) {
			for _, f := range unsent {
				r.Unsent(f)
			}
		})
	}
}

// submit gives requests to the cores that own their shards, in order. A traced request first gets its start time by the
// cores' clock, which differs from the router's but runs at the same speed.
func (m *Reactor) submit(requests []*replica.Request) {
	for _, r := range requests {
		if r.Leg != nil {
			r.Leg.Begin(m.host.Boot())
		}
	}
	cores := m.host.Cores()
	if len(cores) == 1 {
		cores[0].Submit(requests)
		return
	}
	for i, r := range requests {
		cores[CoreOf(r.Shard, len(cores))].Submit(requests[i : i+1])
	}
}

// CoreOf returns which of a node's cores owns a shard, or which of its logs has it. The result must never change, since
// data directories of earlier releases have several logs.
func CoreOf(shard katakv.ShardID, cores int) int { return int(uint64(shard) % uint64(cores)) }

// Answered passes the results of a core's pass to the router: the leader changes that its replicas have seen, and the
// completed requests. Leader changes come first, so that a refused request is retried at the new leader. They also make
// gossip due.
func (m *Reactor) Answered(leaderships []replica.Leadership, completions []replica.Completion) {
	if len(leaderships) == 0 && len(completions) == 0 {
		return
	}
	m.Route(func(r *router.Router) {
		if len(leaderships) > 0 {
			m.gossip.due = true
			r.Leadership(leaderships)
		}
		r.Completed(m.host.Monotonic(), completions)
	})
}

// Relieved calls [core.Core.Relieved] on every core.
func (m *Reactor) Relieved() { m.onEveryCore((*core.Core).Relieved) }

// onEveryCore queues a function for every core.
func (m *Reactor) onEveryCore(update func(*core.Core)) {
	for _, c := range m.host.Cores() {
		c.Put(Event{Do: func(state *core.Core) error { update(state); return nil }})
	}
}

// Tick queues one Raft tick for every core, together with the current state of this node's disk and search indexes. One
// goroutine calls it each interval. While the process suffers scheduling delays, ticks are stretched by skipping some
// calls. A leader that does not hear from a majority steps down after an election timeout, and that timeout must not be
// shorter than a delayed heartbeat takes.
func (m *Reactor) Tick(interval time.Duration) {
	now, length := m.host.Monotonic(), m.ExtendIfDelayed(core.DefaultElectionTicks*interval)/core.DefaultElectionTicks
	// Half an interval of tolerance keeps timer jitter from skipping a tick.
	if now-m.ticked <= length-interval/2 {
		return
	}
	m.ticked = now
	limit := m.ExtendIfDelayed(StallLimit)
	own := m.host.Own()
	m.checkGossip(&own)
	t, disk, reindexing := m.host.Topology(), own.Disk(), own.Reindexing
	self, alone := t.Self, isAlone(t)
	leaves, readdressed := own.Leaves(), m.readdressedNodes()
	for _, c := range m.host.Cores() {
		stalled := c.Stalled(limit)
		c.Put(Event{tick: true, Do: func(state *core.Core) error {
			state.SetStalled(stalled)
			state.SetReaddressed(readdressed)
			state.SetLeaving(self, leaves)
			state.SetDisk(self, disk)
			state.UpdateShortages()
			state.SetReindexing(self, reindexing)
			if state.Tick(); alone {
				m.checkIdle(state)
			}
			return nil
		}})
	}
}

// CheckDeadlines runs the node's periodic routing work: it lets the router retry and time out requests, and sends
// gossip if that is due. It returns the delay until the next call, which is longer while the node has little to do.
func (m *Reactor) CheckDeadlines() (next time.Duration) {
	soon := false
	next = RouterInterval
	// A core is busy during large work. The router, and by gossip the other nodes, then give requests more time.
	busy := slices.ContainsFunc(m.host.Cores(), Core.Busy)
	m.Route(func(r *router.Router) {
		if busy != m.gossip.busy {
			m.gossip.busy, m.gossip.due = busy, true
			r.SetBusy(m.host.Topology().Self, busy)
		}
		r.Tick(m.host.Monotonic())
		m.considerDozing(r, m.host.Monotonic())
		// The node is resting once this count of requests has not changed for idleAfter.
		m.use.record(r.Taken()+m.host.Answered(), m.host.Monotonic())
		if m.dozing.sparse(r) {
			next = m.untilSharedWakeUp()
		} else if m.use.resting {
			next = idleInterval
		}
		// Changed shard sizes, which a shared memory limit needs, cause gossip at most once in each usageInterval.
		m.gossip.due = m.usages.takeDue(m.host.Monotonic()) || m.gossip.due
		soon = m.gossip.takeDue(m.host.Monotonic())
	})
	if soon {
		m.Gossip()
	}
	return next
}

// Refused returns how many batches of clients were refused because a node had too much to do.
func (m *Reactor) Refused() uint64 {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.Refused()
}

// Routed returns how many batches of clients the router has taken.
func (m *Reactor) Routed() uint64 {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.Taken()
}

// Conflicts returns the keys for which this node's transactions have competed most.
func (m *Reactor) Conflicts() []coordinator.Conflict {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.Conflicts()
}

// Transactions returns the counts of transactions over several slots that this node has coordinated.
func (m *Reactor) Transactions() coordinator.Stats {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.Transactions()
}

// HasLeader is [router.Router.HasLeader].
func (m *Reactor) HasLeader(s katakv.Slot) bool {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.HasLeader(s)
}

// Awaited reports whether a client or peer still waits for the answer to a request that a core has.
func (m *Reactor) Awaited(r *replica.Request) bool {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.Awaited(r)
}

// Clogged reports whether large answers to other nodes wait for capacity in the send queues. Callers then delay long
// reads, whose answers would only take memory.
func (m *Reactor) Clogged() bool {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.router.Clogged()
}

// Evacuate begins to hand over the shards that the node leads, without waiting for the next tick. The host's gossip
// must say that the node leaves. Evacuate sends it first, so that no other node hands a shard back.
func (m *Reactor) Evacuate() {
	m.Gossip()
	self := m.host.Topology().Self
	m.onEveryCore(func(c *core.Core) { c.SetLeaving(self, true) })
}

// SetMap gives the cores a new cluster map, which must be durable. Call [Reactor.ApplyMap] next.
func (m *Reactor) SetMap(clusterMap *placement.Map) {
	m.onEveryCore(func(c *core.Core) { c.SetMap(clusterMap) })
}

// ApplyMap passes a new cluster map to the router and the failure detector, after SetMap has passed it to the cores. It
// drops the gossip of removed nodes, and keeps the difference from the previous map for peers that request it.
func (m *Reactor) ApplyMap(self katakv.NodeID, clusterMap *placement.Map) {
	before := m.host.Topology().Map
	m.Route(func(r *router.Router) {
		r.SetMap(self, clusterMap)
		// usages.all caches the sizes of all shards for a shared memory limit, and depends on the map.
		m.gossip.due, m.usages.all = true, nil
		maps.DeleteFunc(m.lastGossip, func(id katakv.NodeID, _ *wire.Gossip) bool { return clusterMap.Node(id) == nil })
	})
	m.watchAll()
	m.recordChange(before, clusterMap)
}
