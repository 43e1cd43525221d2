package channels

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// A subscriber assumes that it has missed nothing for as long as it stays connected. So publications must survive a
// failure of the network between two nodes.
//
// A node numbers its publications and retains them. A peer delivers them strictly in that order, and drops all others
// (go-back-N). On each tick, the node probes the peers that have not acknowledged everything. A probe follows the
// publications on their route, so its answer shows whether some were lost. Those are retransmitted. If they are no
// longer retained, the peer disconnects the subscribers of their channels.
//
// A suspected peer is also probed through the other nodes in turn. If it answers, that node becomes the relay for all
// pub/sub messages to the peer, until the direct connection works again. A dead peer answers on no route, and so costs
// only the probes. A restarted peer begins with the first position that it learns, and gets nothing older.

// links is the sending side of that protocol. It implements [Network].
type links struct {
	host Host
	boot katakv.BootID

	// mu is held while publications are sent, which keeps them in order.
	mu    sync.Mutex
	peers map[katakv.NodeID]*link
	// relayed counts the peers that have a relay.
	relayed  int
	retained retained
	// now is the time of the last tick.
	now time.Duration
}

// link is the state of the publications to one peer.
type link struct {
	suspected bool
	// relay is the node through which the peer is reached, or direct.
	relay katakv.NodeID
	// answered is when the peer has last answered through the relay.
	answered time.Duration
	// attempts counts the probes through other nodes, and so selects the next of them.
	attempts int
	// expected is the first publication that the peer has not acknowledged; zero: it has never answered.
	expected uint64
	// round counts retransmissions. The answer to a probe of an earlier round does not reflect the last one.
	round uint64
}

const (
	// direct is the route without a relay. No node has this id.
	direct katakv.NodeID = 0
	// relayTimeout is how long a relay is kept without answers. It exceeds the delay of a full queue, since a new route
	// costs a retransmission. A relay that is suspected is dropped at once.
	relayTimeout = 3 * ackTimeout
)

func newLinks(host Host, boot katakv.BootID, retainedBytes int) *links {
	return &links{
		host: host, boot: boot, peers: map[katakv.NodeID]*link{},
		retained: retained{maxBytes: retainedBytes, first: 1, next: 1, evicted: map[wire.ChannelName]*uint64{}},
	}
}

// Peers implements [Network]. A peer that answers through a relay is not suspected.
func (l *links) Peers() (all, suspects []katakv.NodeID) {
	all, suspects = l.host.Peers()
	l.mu.Lock()
	defer l.mu.Unlock()
	isRelayed := func(id katakv.NodeID) bool { return l.routeLocked(id) != direct }
	return all, slices.DeleteFunc(slices.Clone(suspects), isRelayed)
}

// Send implements [Network].
func (l *links) Send(to katakv.NodeID, m wire.Message) bool {
	l.mu.Lock()
	route := l.routeLocked(to)
	l.mu.Unlock()
	return l.sendThrough(route, to, m)
}

func (l *links) routeLocked(to katakv.NodeID) katakv.NodeID {
	if p := l.peers[to]; p != nil {
		return p.relay
	}
	return direct
}

func (l *links) sendThrough(relay, to katakv.NodeID, m wire.Message) bool {
	if relay == direct {
		return l.host.Send(to, m)
	}
	return l.host.Send(relay, &wire.Relayed{To: to, Payload: wire.Append(nil, m)})
}

// query sends a query to all other nodes, and returns to how many.
func (l *links) query(m *wire.SubscriptionsRequest) (sent int) {
	all, _ := l.host.Peers()
	for _, id := range all {
		if l.Send(id, m) {
			sent++
		}
	}
	return sent
}

// publish numbers a publication, and sends it to all other nodes.
func (l *links) publish(m *wire.Publication) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.peers) > 0 {
		m.Position = l.nextLocked()
		l.retained.add(m, l.now)
	}
	if l.relayed == 0 {
		l.host.Broadcast(m) // this includes a node that has joined since the last tick
		return
	}
	for id, p := range l.peers {
		l.sendThrough(p.relay, id, m)
	}
}

// next returns the position of the next publication.
func (l *links) next() wire.StreamPosition {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nextLocked()
}

func (l *links) nextLocked() wire.StreamPosition {
	return wire.StreamPosition{Boot: l.boot, Sequence: l.retained.next}
}

// routedProbe is a probe to send.
type routedProbe struct {
	relay, to katakv.NodeID
	probe     *wire.PublicationProbe
}

// tick updates the peers and their routes, drops the publications that no peer needs, and returns the probes that are
// due. all and suspects are the results of [Host.Peers].
func (l *links) tick(now time.Duration, all, suspects []katakv.NodeID) (probes []routedProbe) {
	isSuspected := func(id katakv.NodeID) bool { return slices.Contains(suspects, id) }
	relays := slices.DeleteFunc(slices.Clone(all), isSuspected)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now = now
	l.setPeersLocked(all)
	next := l.nextLocked()
	acknowledged := next.Sequence
	for _, id := range all {
		p := l.peers[id]
		p.suspected = isSuspected(id)
		relayHasFailed := p.relay != direct && (isSuspected(p.relay) || now-p.answered > relayTimeout)
		if relayHasFailed {
			l.setRelayLocked(p, direct)
		}
		for _, relay := range p.routesToProbe(next.Sequence, relays) {
			probes = append(probes, routedProbe{relay, id, &wire.PublicationProbe{Next: next, Round: p.round}})
		}
		acknowledged = min(acknowledged, p.expected)
	}
	l.retained.trim(acknowledged, now)
	return probes
}

func (l *links) setPeersLocked(all []katakv.NodeID) {
	for _, id := range all {
		if l.peers[id] == nil {
			l.peers[id] = &link{}
		}
	}
	if len(l.peers) == len(all) {
		return
	}
	maps.DeleteFunc(l.peers, func(id katakv.NodeID, p *link) bool {
		removed := !slices.Contains(all, id)
		if removed {
			l.setRelayLocked(p, direct)
		}
		return removed
	})
}

func (l *links) setRelayLocked(p *link, relay katakv.NodeID) {
	if p.relay != direct {
		l.relayed--
	}
	if relay != direct {
		l.relayed++
	}
	p.relay = relay
}

// routesToProbe returns the routes on which the peer is probed in this tick. relays are the nodes that may become its
// relay.
func (p *link) routesToProbe(next uint64, relays []katakv.NodeID) []katakv.NodeID {
	switch {
	case p.relay != direct && p.suspected:
		return []katakv.NodeID{p.relay}
	case p.relay != direct:
		return []katakv.NodeID{p.relay, direct}
	case p.suspected && len(relays) > 0:
		p.attempts++
		return []katakv.NodeID{relays[p.attempts%len(relays)]}
	case p.expected < next:
		return []katakv.NodeID{direct}
	}
	return nil
}

// acknowledge handles the answer to a probe, which has taken the same route as the probe. It changes the peer's route
// if that one is better, and retransmits what the peer lacks.
func (l *links) acknowledge(relay, from katakv.NodeID, ack *wire.PublicationAck) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[from]
	isValid := ack.Probe.Next.Boot == l.boot && ack.Expected <= l.retained.next
	if p == nil || !isValid {
		return
	}
	p.expected = max(p.expected, ack.Expected)
	needsRelay := p.relay == direct && relay != direct && p.suspected
	hasRecovered := p.relay != direct && relay == direct && !p.suspected
	reroute := needsRelay || hasRecovered
	if reroute {
		l.setRelayLocked(p, relay)
	}
	if relay != p.relay {
		return
	}
	p.answered = l.now
	hasGap := ack.Probe.Round == p.round && p.expected < ack.Probe.Next.Sequence
	if reroute || hasGap {
		l.retransmitLocked(from, p)
	}
}

// retransmitLocked sends a peer all publications that it has not acknowledged. It stops if the route's queue is full,
// and the next probe finds the gap again.
func (l *links) retransmitLocked(to katakv.NodeID, p *link) {
	p.round++
	r := &l.retained
	if p.expected < r.first {
		resumeAt := wire.StreamPosition{Boot: l.boot, Sequence: r.first}
		if !l.sendThrough(p.relay, to, &wire.PublicationsLost{Next: resumeAt, Channels: r.evictedSince(p.expected)}) {
			return
		}
	}
	for sequence, m := range r.since(p.expected) {
		m.Position = wire.StreamPosition{Boot: l.boot, Sequence: sequence}
		if !l.sendThrough(p.relay, to, &m) {
			return
		}
	}
}
