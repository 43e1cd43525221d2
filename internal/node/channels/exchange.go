package channels

import (
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// ackTimeout is how long a peer may take to answer, and so the most that it can delay SUBSCRIBE, PUBLISH or PUBSUB.
	// It is below the read timeouts of common clients.
	ackTimeout = time.Second
	// tickInterval is how often the exchange checks for timeouts and for changed peers.
	tickInterval = ackTimeout / 5
	// maxUpdatePatternBytes ends an update, so that it does not delay the forwarded requests on its connection.
	maxUpdatePatternBytes = 256 << 10
)

// Network connects an [Exchange] to the other nodes.
type Network interface {
	// Peers returns the other nodes that take part, and those of them that seem to be down.
	Peers() (all, suspects []katakv.NodeID)
	// Send does not block. Messages arrive in order, or not at all.
	Send(to katakv.NodeID, m wire.Message) bool
}

// Exchange keeps the [Counts] of all nodes up to date. It sends each peer one update at a time, with the counts that
// have changed since the previous one. After a timeout or a restart of either side it sends all counts again.
type Exchange struct {
	hub     *Hub
	network Network
	boot    katakv.BootID

	inbox   chan envelope
	wake    chan struct{}
	stopped chan struct{}
	// late has the id of a peer from a timeout until its next acknowledgment. Clients do not wait for a late peer.
	late sync.Map

	// The other fields belong to the goroutine of Run.
	local *table
	peers map[katakv.NodeID]*peer
	// version counts the batches of changes that were taken from the hub, and sequence the updates that were sent.
	version, sequence uint64
	waiting           []batch
}

type envelope struct {
	from    katakv.NodeID
	message wire.Message
}

// batch is a set of subscription changes. announced is closed once the reachable peers count them.
type batch struct {
	deltas    map[wire.Topic]int
	announced chan struct{}
	version   uint64
}

// peer is the state of the exchange with one node.
type peer struct {
	suspected bool
	out       outbound
	// boot is the peer's boot id in its last reset. A different one means that the peer has restarted.
	boot katakv.BootID
	// counted is the peer's last complete table, and filling the one that its updates change. They differ after a
	// reset, so that no count drops to zero while the table is sent again.
	counted, filling *table
}

// outbound tracks what a peer knows of the local table. The zero value starts with a reset.
type outbound struct {
	// unsent has the topics whose counts the peer lacks. It is nil until the peer has acknowledged the reset, so a dead
	// peer costs no memory.
	unsent map[wire.Topic]struct{}
	// inFlight is the sequence number of the unacknowledged update, or zero. age is how long it has been waiting.
	inFlight uint64
	age      time.Duration
	// sent and acknowledged are versions of the local table.
	sent, acknowledged uint64
}

// NewExchange returns the exchange that replicates pub/sub subscriber counts between this node and its peers. It
// attaches itself to the hub, which must not be in use yet, so that the hub reports subscription changes to it and
// counts this node's subscribers from x.local. boot counts the node's starts, by which peers detect a restart.
func NewExchange(hub *Hub, network Network, boot katakv.BootID) *Exchange {
	x := &Exchange{
		hub: hub, network: network, boot: boot, local: newTable(), peers: map[katakv.NodeID]*peer{}, version: 1,
		inbox: make(chan envelope, 2*katakv.MaxNodes), // an update and an acknowledgment from each peer
		wake:  make(chan struct{}, 1), stopped: make(chan struct{}),
	}
	hub.exchange, hub.counts.tables = x, map[katakv.NodeID]*table{thisNode: x.local}
	return x
}

// Receive takes a [wire.SubscriberCounts] or a [wire.SubscriberCountsAck]. It does not block.
func (x *Exchange) Receive(from katakv.NodeID, m wire.Message) {
	select {
	case x.inbox <- envelope{from, m}:
	default: // handled like any lost message
	}
}

// Run is the goroutine that replicates pub/sub subscriber counts between this node and its peers, until stop is closed.
// After each event it sends the updates that are due: a local subscription change, a peer's message, or a tick.
func (x *Exchange) Run(stop <-chan struct{}, gate *doze.Gate) {
	defer close(x.stopped)
	ticks := gate.NewTicker(tickInterval)
	defer ticks.Stop()
	for {
		if len(x.peers) == 0 { // the cluster may have formed since the last tick
			x.refreshPeers()
		}
		x.advance()
		select {
		case <-stop:
			return
		case <-ticks.Next():
			x.tick()
		case <-x.wake:
			x.takeChanges()
		case e := <-x.inbox:
			x.receive(e.from, e.message)
		}
	}
}

// tick refreshes the list of peers, and times out updates of subscriber counts that have not been acknowledged within
// ackTimeout. What such a peer has received is unknown, so its state is reset and all counts are sent again. It is also
// marked as late, so that clients do not wait for it.
func (x *Exchange) tick() {
	x.refreshPeers()
	for id, p := range x.peers {
		if p.out.inFlight == 0 {
			continue
		}
		if p.out.age += tickInterval; p.out.age >= ackTimeout {
			p.out = outbound{}
			x.markLate(id)
		}
	}
}

// markLate records that a peer has not answered in time. Any goroutine may call it, and isLate.
func (x *Exchange) markLate(id katakv.NodeID) {
	x.late.Store(id, nil)
	x.wakeUp()
}

func (x *Exchange) isLate(id katakv.NodeID) bool {
	_, late := x.late.Load(id)
	return late
}

func (x *Exchange) wakeUp() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// refreshPeers brings the exchange's peers in line with the cluster's nodes and the failure detector. The subscribers
// of a removed or suspected node stop counting in PUBLISH replies. A suspected node's table is kept, and counts again
// when the node returns.
func (x *Exchange) refreshPeers() {
	all, suspects := x.network.Peers()
	current := make(map[katakv.NodeID]*peer, len(all))
	for _, id := range all {
		p := x.peers[id]
		if p == nil {
			p = &peer{}
		}
		if suspected := slices.Contains(suspects, id); suspected != p.suspected {
			p.suspected = suspected
			x.publishCounts(id, p)
		}
		current[id] = p
	}
	for id := range x.peers {
		if current[id] == nil {
			x.hub.counts.replace(id, nil)
			x.late.Delete(id)
		}
	}
	x.peers = current
}

// publishCounts makes a peer's subscribers count, unless it is down.
func (x *Exchange) publishCounts(id katakv.NodeID, p *peer) {
	if p.suspected {
		x.hub.counts.replace(id, nil)
	} else {
		x.hub.counts.replace(id, p.counted)
	}
}

// takeChanges applies the hub's pending subscription changes to the local subscriber counts, and marks those topics as
// unsent for each peer. The changes get a new version, and their clients wait until the peers have acknowledged it.
func (x *Exchange) takeChanges() {
	b := x.hub.takeChanges()
	if b.deltas == nil {
		return
	}
	for topic, delta := range b.deltas {
		x.hub.counts.set(x.local, topic, x.local.get(topic)+delta)
		for _, p := range x.peers {
			// A peer that has not acknowledged its reset will get all topics anyway.
			if p.out.unsent != nil {
				p.out.unsent[topic] = struct{}{}
			}
		}
	}
	x.version++
	x.waiting = append(x.waiting, batch{announced: b.announced, version: x.version})
}

// advance sends an update of subscriber counts to each peer that is out of date or late, and has none in flight. It
// then releases the SUBSCRIBE commands whose changes all peers have acknowledged, so that a later PUBLISH on any node
// counts them. Suspected and late peers are not waited for.
func (x *Exchange) advance() {
	everywhere := x.version
	for id, p := range x.peers {
		late := x.isLate(id)
		due := late || p.out.acknowledged < x.version
		if due && p.out.inFlight == 0 {
			x.network.Send(id, x.nextUpdate(&p.out))
		}
		if !p.suspected && !late {
			everywhere = min(everywhere, p.out.acknowledged)
		}
	}
	for len(x.waiting) > 0 && x.waiting[0].version <= everywhere {
		close(x.waiting[0].announced)
		x.waiting = x.waiting[1:]
	}
}

// nextUpdate builds the next message with subscriber counts for a peer, and marks it as in flight. A peer whose state
// is unknown first gets an empty reset. Later messages carry the unsent counts, up to a size limit. Only the message
// that empties the backlog is Complete, and only its acknowledgment advances the peer's version.
func (x *Exchange) nextUpdate(out *outbound) *wire.SubscriberCounts {
	x.sequence++
	out.inFlight, out.age = x.sequence, 0
	m := &wire.SubscriberCounts{Boot: x.boot, Sequence: x.sequence, Reset: out.unsent == nil}
	if m.Reset {
		return m
	}
	size := 0
	for topic := range out.unsent {
		if len(m.Counts) == wire.MaxTopicCounts || size >= maxUpdatePatternBytes {
			return m
		}
		m.Counts = append(m.Counts, wire.TopicCount{Topic: topic, Subscribers: uint32(x.local.get(topic))})
		size += len(topic.Pattern)
		delete(out.unsent, topic)
	}
	// An emptied map would keep its memory.
	m.Complete, out.sent, out.unsent = true, x.version, map[wire.Topic]struct{}{}
	return m
}

// receive handles a peer's update of its subscriber counts, or its acknowledgment of this node's. An acknowledgment is
// ignored unless it matches this run of the node and the update in flight.
func (x *Exchange) receive(from katakv.NodeID, message wire.Message) {
	if p := x.peers[from]; p == nil || p.suspected { // it may have joined or returned since the last tick
		x.refreshPeers()
	}
	p := x.peers[from]
	if p == nil {
		return
	}
	switch m := message.(type) {
	case *wire.SubscriberCounts:
		x.applyUpdate(from, p, m)
	case *wire.SubscriberCountsAck:
		if m.Boot != x.boot || m.Sequence != p.out.inFlight {
			return
		}
		p.out.inFlight, p.out.acknowledged = 0, p.out.sent
		x.late.Delete(from)
		// The peer has acknowledged the reset, and now needs all counts.
		if p.out.unsent == nil {
			p.out.unsent = x.local.topics()
		}
	}
}

// applyUpdate stores a peer's subscriber counts and acknowledges them. A reset begins a new table, which replaces the
// visible one only when it is complete, so that no count drops to zero meanwhile. An update is dropped if no reset from
// the same run of the peer has preceded it.
func (x *Exchange) applyUpdate(from katakv.NodeID, p *peer, m *wire.SubscriberCounts) {
	if m.Reset {
		if m.Boot != p.boot { // a restarted peer has lost this node's counts
			p.boot, p.out = m.Boot, outbound{}
		}
		p.filling = newTable()
	}
	if p.filling == nil || m.Boot != p.boot {
		return // without an acknowledgment, the peer starts again with a reset
	}
	for _, c := range m.Counts {
		x.hub.counts.set(p.filling, c.Topic, int(c.Subscribers))
	}
	if m.Complete && p.counted != p.filling {
		p.counted = p.filling
		x.publishCounts(from, p)
	}
	x.network.Send(from, &wire.SubscriberCountsAck{Boot: m.Boot, Sequence: m.Sequence})
}

// Counts returns the subscriber counts of the cluster. They are zero if the hub has no exchange.
func (h *Hub) Counts() *Counts { return &h.counts }

// AwaitAnnounced waits until all reachable nodes have acknowledged this node's subscription changes so far, for at most
// ackTimeout. SUBSCRIBE calls it before it replies, so that a later PUBLISH on any node counts the new subscriber.
func (h *Hub) AwaitAnnounced() {
	h.mu.RLock()
	announced := h.changes.announced
	h.mu.RUnlock()
	if announced == nil {
		return
	}
	select {
	case <-announced:
	case <-h.exchange.stopped:
	case <-clock.After(ackTimeout):
	}
}

// recordChangeLocked adds a change in a topic's number of subscribers to the pending batch, and wakes the [Exchange],
// which sends it to the other nodes. The first change of a batch creates the channel on which [Hub.AwaitAnnounced]
// waits. The caller holds h.mu.
func (h *Hub) recordChangeLocked(kind Kind, name string, delta int) {
	if h.exchange == nil {
		return
	}
	if h.changes.deltas == nil {
		h.changes = batch{deltas: map[wire.Topic]int{}, announced: make(chan struct{})}
	}
	h.changes.deltas[topicOf(kind, name)] += delta
	h.exchange.wakeUp()
}

// takeChanges returns the open batch. Its channel stays in the hub for AwaitAnnounced.
func (h *Hub) takeChanges() batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.changes
	h.changes.deltas = nil
	return b
}
