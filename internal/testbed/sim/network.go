package sim

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// castagnoli is the polynomial for which processors have an instruction.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// network carries encoded messages between nodes.
type network struct {
	cluster *Cluster
	rng     *rand.Rand
	// normal is how links behave without faults, current how they behave now.
	normal, current Network
	links           map[[2]katakv.NodeID]*link
	// lag is an additional delay of all messages to a node. It keeps their order.
	lag map[katakv.NodeID]time.Duration
	// loss is the share of a node's packets that are lost, in both directions. TCP retransmits them, so their messages
	// are only late.
	loss map[katakv.NodeID]float64
	// damaged has the original data of the snapshot chunks that were corrupted.
	damaged map[chunkKey][]byte
	// exchanged counts the messages sent, without probes and their answers.
	exchanged int
	// slowest is the longest time that a message took so far.
	slowest time.Duration

	// The limits of these checks depend on which messages were lost or late.
	catchUps  *catchUps
	failovers *failovers
}

// link is the connection from one node to another, in one direction.
type link struct {
	cuts int // number of faults that currently cut the link
	// connection counts resets. Messages sent over an earlier connection are lost.
	connection int
	// busyUntil is when the last message of each class arrives: messages of a class keep their order.
	busyUntil [wire.ClassCount]time.Duration
	delivered time.Duration // when a message last arrived
	// control counts the messages of the control class as packets.
	control wire.PacketCount
}

func newNetwork(c *Cluster, opts Network) *network {
	return &network{
		cluster: c, rng: newRand(c.opts.Seed, "network"), normal: opts, current: opts,
		links: make(map[[2]katakv.NodeID]*link), lag: make(map[katakv.NodeID]time.Duration),
		loss:    make(map[katakv.NodeID]float64),
		damaged: make(map[chunkKey][]byte), catchUps: newCatchUps(c), failovers: newFailovers(c),
	}
}

func (w *network) link(from, to katakv.NodeID) *link {
	key := [2]katakv.NodeID{from, to}
	l := w.links[key]
	if l == nil {
		l = &link{}
		w.links[key] = l
	}
	return l
}

// send delivers a message later, or loses it. The message is encoded and decoded as in a real cluster. Raft messages
// may arrive twice and out of order; the transport guarantees that others do not.
func (w *network) send(from, to katakv.NodeID, m wire.Message) {
	if c, ok := m.(*wire.SnapshotChunk); ok && len(c.Data) > 0 && chance(w.rng, w.current.Corrupt) {
		m = w.corrupted(c)
		w.damaged[chunkKey{streamKey{from, c.Stream}, c.Sequence}] = c.Data
	}
	switch m.(type) {
	case *wire.Probe, *wire.ProbeAnswer:
	default:
		w.exchanged++
	}
	payload := wire.Append(nil, m)
	// A connection loses no single message of a stream, so only the first chunk of a snapshot can be dropped: then the
	// receiver ignores the rest.
	if c, within := m.(*wire.SnapshotChunk); !(within && c.Sequence > 0) && chance(w.rng, w.current.Drop) {
		w.failovers.disturbed(from, to, m, w.cluster.queue.now)
		return
	}
	_, raft := m.(*wire.RaftBatch)
	w.deliver(from, to, m, payload, !raft)
	if raft && chance(w.rng, w.current.Duplicate) {
		w.deliver(from, to, m, payload, false)
	}
}

// corrupted returns a chunk with one bit flipped, or truncated, as the sender's disk or memory might damage it.
func (w *network) corrupted(c *wire.SnapshotChunk) *wire.SnapshotChunk {
	bad := *c
	cut := 0.2
	if c.Final {
		cut = 0.8 // truncation matters most in the last chunk
	}
	if chance(w.rng, cut) {
		bad.Data = c.Data[:w.rng.IntN(len(c.Data))]
		w.cluster.logf("chunk %d of a snapshot of %v lacks its end", c.Sequence, c.Shard)
		return &bad
	}
	bad.Data = bytes.Clone(c.Data)
	at := w.rng.IntN(8 * len(bad.Data))
	bad.Data[at/8] ^= 1 << (at % 8)
	w.cluster.logf("a bit flips in chunk %d of a snapshot of %v", c.Sequence, c.Shard)
	return &bad
}

// deliver schedules the arrival of a message. Ordered messages arrive in the order in which they were sent.
func (w *network) deliver(from, to katakv.NodeID, sent wire.Message, payload []byte, ordered bool) {
	c, class := w.cluster, sent.Class()
	l := w.link(from, to)
	delay := between(w.rng, w.current.MinDelay, w.current.MaxDelay)
	if chance(w.rng, w.current.Slow) {
		delay = between(w.rng, w.current.MinDelay, w.current.SlowDelay)
	}
	delay += w.lag[to] + w.retransmit(from, to, class)
	if ordered {
		delay = max(delay, l.busyUntil[class]-c.queue.now)
		l.busyUntil[class] = c.queue.now + delay
	}
	w.slowest = max(w.slowest, delay)
	if delay > w.normal.MaxDelay {
		w.failovers.disturbed(from, to, sent, c.queue.now+delay)
	}
	connection := l.connection
	arg := uint64(from)<<48 | uint64(crc32.Checksum(payload, castagnoli))
	c.after(delay, kindDeliver, arg^uint64(to)<<40, func() {
		target := c.node(to)
		if target == nil || l.cuts > 0 || l.connection != connection || !target.up {
			w.failovers.disturbed(from, to, sent, c.queue.now)
			return
		}
		l.delivered = c.queue.now
		m, err := wire.Decode(payload)
		if err != nil {
			c.fail(fmt.Errorf("decode what %v sent: %w", from, err))
			return
		}
		target.receive(from, m)
	})
}

// Cut stops messages between two nodes in both directions. Each Cut needs a Mend of its own.
func (c *Cluster) Cut(a, b int) {
	c.CutOneWay(a, b)
	c.CutOneWay(b, a)
}

// CutOneWay stops messages from one node to another.
func (c *Cluster) CutOneWay(from, to int) {
	c.network.link(c.nodes[from].id, c.nodes[to].id).cuts++
}

// Mend undoes one Cut.
func (c *Cluster) Mend(a, b int) {
	c.MendOneWay(a, b)
	c.MendOneWay(b, a)
}

// MendOneWay undoes one CutOneWay.
func (c *Cluster) MendOneWay(from, to int) {
	l := c.network.link(c.nodes[from].id, c.nodes[to].id)
	l.cuts = max(l.cuts-1, 0)
}

// Isolate cuts a node off from all others.
func (c *Cluster) Isolate(i int) {
	for j := range c.nodes {
		if j != i {
			c.Cut(i, j)
		}
	}
}

// Rejoin undoes one Isolate.
func (c *Cluster) Rejoin(i int) {
	for j := range c.nodes {
		if j != i {
			c.Mend(i, j)
		}
	}
}

// Heal undoes all cuts and ends all faults of links.
func (c *Cluster) Heal() {
	for _, l := range c.network.links { // the order does not matter
		l.cuts = 0
	}
	c.network.current = c.network.normal
	clear(c.network.lag)
	clear(c.network.loss)
}

// makeReliable ends loss, duplicates and long delays, until the end of the run.
func (w *network) makeReliable() {
	w.normal.Drop, w.normal.Duplicate, w.normal.Slow = 0, 0, 0
	w.current = w.normal
}

// Reset breaks the connections between two nodes: messages on their way are lost, and both nodes are notified.
func (c *Cluster) Reset(a, b int) {
	for _, pair := range [2][2]int{{a, b}, {b, a}} {
		here, there := c.nodes[pair[0]], c.nodes[pair[1]]
		c.network.link(here.id, there.id).connection++
		here.peerDown(there.id)
	}
}
