package sim

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// crowdTimeout is how long routers wait for a leader.
const crowdTimeout = 5 * time.Second

// crowdNode is a node of a [Crowd]. It implements [reactor.Host] and [reactor.Core]. What it never needs, since there
// are no snapshots and clients, fails the simulation.
type crowdNode struct {
	crowd    *Crowd
	id       katakv.NodeID
	down     bool
	reactor  *reactor.Reactor
	core     *core.Core
	topology *router.Topology
	grants   map[katakv.NodeID]replica.Grant

	events  []reactor.Event
	wakes   bool
	durable uint64 // the log batch that is durable in the next step

	arrived, underway []crowdMessage
	refused           []katakv.NodeID // nodes that refuse connections, as this node finds in the next step

	pulseAt, ticksAt, deadlinesAt time.Duration
}

type crowdMessage struct {
	from    katakv.NodeID
	message wire.Message
}

func newCrowdNode(c *Crowd, id katakv.NodeID) (*crowdNode, error) {
	n := &crowdNode{crowd: c, id: id, topology: router.NewTopology(id, nil, nil)}
	e := engine.NewMemory()
	if err := inventory.WriteInitialState(e, id, c.first); err != nil {
		return nil, err
	}
	metas, err := inventory.ListMetas(e)
	if err != nil {
		return nil, fmt.Errorf("list replicas: %w", err)
	}
	shards := make([]katakv.ShardID, len(metas))
	for i := range metas {
		shards[i] = metas[i].Shard
	}
	n.core = core.New(core.Config{Self: id, Engine: e, Boot: 1, Leases: true})
	n.core.SetTime(n.Time())
	if err := n.core.AddReplicas(shards, nil); err != nil {
		return nil, fmt.Errorf("add replicas: %w", err)
	}
	n.core.SetMap(c.first)
	r := router.New(crowdTimeout, 1)
	r.SetMap(id, c.first)
	n.topology = r.Topology()
	n.reactor = reactor.New(n, r, reactor.Locks{})
	n.reactor.StartProbing(liveness.Config{Boot: 1, Firm: true})
	// Timers of different nodes are not in step.
	offset := time.Duration(id) * 7 % 100 * time.Millisecond
	n.pulseAt, n.ticksAt = offset/2, offset
	return n, nil
}

// step lets the node handle everything that has arrived, and its timers.
func (n *crowdNode) step() {
	if n.down {
		return
	}
	now := n.crowd.now
	for _, id := range n.refused {
		n.reactor.Watch(func(w *liveness.Watch) { w.Refused(now, id) })
	}
	n.refused = nil
	for _, m := range n.arrived {
		n.reactor.Receive(m.from, m.message)
	}
	clear(n.arrived)
	if now >= n.pulseAt {
		n.pulseAt = n.reactor.Pulse()
	}
	if now >= n.ticksAt {
		n.ticksAt += 100 * time.Millisecond
		n.reactor.Tick(100 * time.Millisecond)
	}
	if now >= n.deadlinesAt {
		n.deadlinesAt = now + n.reactor.CheckDeadlines()
	}
	if n.durable > 0 {
		n.Put(reactor.Event{Durable: n.durable})
		n.durable = 0
	}
	if len(n.events) > 0 || n.wakes {
		events := n.events
		n.events, n.wakes = nil, false
		if err := n.reactor.RunPass(n, n.core, events); err != nil {
			n.fail(err)
		}
	}
}

func (n *crowdNode) fail(err error) {
	n.crowd.failed = fmt.Errorf("at %v: %v: %w", n.crowd.now, n.id, err)
}

func (n *crowdNode) unexpected(what string) { n.fail(fmt.Errorf("%s in a cluster without data", what)) }

func (n *crowdNode) propose(change placement.Change) {
	task := reactor.Propose(change)
	n.Run(&task)
}

// Cores returns the node's only core.
func (n *crowdNode) Cores() []reactor.Core { return []reactor.Core{n} }

// Monotonic reads a clock of which a long time has passed after the first step, so that the nodes rest.
func (n *crowdNode) Monotonic() time.Duration {
	if n.crowd.now <= CrowdStep {
		return CrowdStep
	}
	return n.crowd.now + time.Minute
}

// Boot reads the same clock.
func (n *crowdNode) Boot() time.Duration { return n.crowd.now }

// Time reads the same clock, for a core.
func (n *crowdNode) Time() replica.Time {
	return replica.Time{Monotonic: n.crowd.now, Wall: (epoch + n.crowd.now).Milliseconds()}
}

// Send delivers a message in the next step, unless the receiver is down.
func (n *crowdNode) Send(to katakv.NodeID, m wire.Message) bool {
	copied, bytes, err := n.crowd.transmit(m)
	if err != nil {
		n.fail(err)
		return false
	}
	n.crowd.sent.count(m, bytes)
	if receiver := n.crowd.nodes[to-1]; !receiver.down {
		receiver.underway = append(receiver.underway, crowdMessage{n.id, copied})
	}
	return true
}

// Read leaves forwards to the router.
func (n *crowdNode) Read(katakv.NodeID, *wire.Forward) bool { return false }

// Chunk and the other methods without a purpose here fail.
func (n *crowdNode) Chunk(katakv.NodeID, *wire.SnapshotChunk) { n.unexpected("a snapshot arrives") }

func (n *crowdNode) Queried(katakv.NodeID, *wire.SnapshotQuery) { n.unexpected("a snapshot arrives") }

func (n *crowdNode) Acknowledged(katakv.NodeID, *wire.SnapshotAck) {
	n.unexpected("a snapshot was sent")
}
func (n *crowdNode) Stream(core.SnapshotSend) { n.unexpected("a snapshot is sent") }
func (n *crowdNode) Do(*reactor.Work)         { n.unexpected("a replica was installed or destroyed") }

// SearchExpired ends at once: the shards have no keys.
func (n *crowdNode) SearchExpired(search *expiry.Search) { n.Put(reactor.Searched(search)) }

func (n *crowdNode) Measure(*dbsize.Measure)       { n.unexpected("a database has a limit") }
func (n *crowdNode) RunLongRead(*replica.LongRead) { n.unexpected("somebody counts keys") }
func (n *crowdNode) WarmUp(replica.WarmUp)         { n.unexpected("a read misses") }
func (n *crowdNode) Retain(replica.RetentionJob)   { n.unexpected("log entries are retained") }
func (n *crowdNode) Audit(*replica.Audit)          { n.unexpected("an audit runs") }

// Run lets the router carry out a batch.
func (n *crowdNode) Run(task *reactor.Task) {
	task.Batch.Caller = task.Done
	n.reactor.Route(func(r *router.Router) { r.Start(n.Monotonic(), &task.Batch) })
}

// Answer calls whoever waits for a batch.
func (n *crowdNode) Answer(batch *router.Batch) {
	if done, _ := batch.Caller.(func()); done != nil {
		done()
	}
}

// Publish stores a view of the cluster, and Topology returns it.
func (n *crowdNode) Publish(t *router.Topology) { n.topology = t }
func (n *crowdNode) Topology() *router.Topology { return n.topology }

// Answered returns 0: there are no clients.
func (n *crowdNode) Answered() uint64 { return 0 }

// SetGrants stores the lease grants of other nodes, and Grants returns them.
func (n *crowdNode) SetGrants(grants map[katakv.NodeID]replica.Grant) { n.grants = grants }
func (n *crowdNode) Grants() map[katakv.NodeID]replica.Grant          { return n.grants }

// ClockChanged does nothing.
func (n *crowdNode) ClockChanged(reactor.ClockChange) {}

// SetDozing does nothing: a crowd has many nodes.
func (n *crowdNode) SetDozing(bool) {}

// Judged does nothing.
func (n *crowdNode) Judged(liveness.Verdict) {}

// Adopt decodes a map and adopts it.
func (n *crowdNode) Adopt(encoded []byte) {
	m, err := placement.Decode(encoded)
	if err != nil {
		n.fail(err)
		return
	}
	n.AdoptMap(m)
}

// AdoptMap adopts a newer map at once. Nodes share the newest one, to save memory.
func (n *crowdNode) AdoptMap(m *placement.Map) {
	if c := n.crowd; m.Epoch > c.newest.Epoch {
		c.newest = m
	} else if m.Epoch == c.newest.Epoch {
		m = c.newest
	}
	if m.Epoch > n.topology.Map.Epoch {
		n.reactor.SetMap(m)
		n.reactor.ApplyMap(n.id, m)
	}
}

// Own returns measurements of about the usual size.
func (n *crowdNode) Own() wire.Gossip {
	return wire.Gossip{Measured: n.crowd.measured[n.id-1], Version: "v1.2.3"}
}

// Put queues an event for the next pass.
func (n *crowdNode) Put(e reactor.Event) bool {
	n.events = append(n.events, e)
	return true
}

// PutLater is not needed.
func (n *crowdNode) PutLater(time.Duration, reactor.Event) { n.unexpected("an event for later") }

// Submit queues requests.
func (n *crowdNode) Submit(requests []*replica.Request) {
	for _, r := range requests {
		n.Put(reactor.Event{Request: r})
	}
}

// Busy returns false: large commands take no simulated time.
func (n *crowdNode) Busy() bool { return false }

// WaitingSince returns 0: every pass handles all events.
func (n *crowdNode) WaitingSince() time.Duration { return 0 }

// Wake asks for a pass in the next step.
func (n *crowdNode) Wake() { n.wakes = true }

// Passed does nothing.
func (n *crowdNode) Passed(core.Effects) {}

// Write makes a batch durable in the next step.
func (n *crowdNode) Write(_ *raftlog.Batch, seq uint64) { n.durable = seq }

// Stalled reports that the disk works.
func (n *crowdNode) Stalled(time.Duration) bool { return false }
