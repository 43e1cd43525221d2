package liveness

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// ProbeInterval is the time between two probes to a node. It is short, so that a few lost probes do not let a lease
	// grant expire.
	ProbeInterval = 40 * time.Millisecond
	// RestInterval replaces ProbeInterval while this node gets no requests. Leases expire then; the next read asks a
	// majority instead, and frequent probes resume. More than seven such intervals fit into DefaultTimeout.
	RestInterval = 3 * ProbeInterval
	// restForPartner is by how much each partner lengthens the probe interval of a node without requests, so that such
	// nodes cost little also in large clusters; longestRest is the limit, of which more than three fit into
	// DefaultTimeout.
	restForPartner = 8 * time.Millisecond
	longestRest    = 2 * RestInterval
	// DefaultTimeout is how long a node may be silent before it is suspected: no answers from it, or no probes to nodes
	// that have given it a lease grant. Followers then start an election, and a shard whose leader hangs or is cut off
	// takes writes again within 1.5 s. The timeout is longer if this process was delayed itself, see delays.
	DefaultTimeout = 900 * time.Millisecond
	// farInterval is the time between two probes to nodes that are not partners and of which nothing is awaited: one of
	// them each time, so that the number of nodes does not matter. They show each other's clocks, and find network
	// partitions between two nodes that no partner of either has noticed.
	farInterval = 240 * time.Millisecond
	// pauseLimit is the time between two Ticks from which the process assumes that it was paused, and restarts all
	// timeouts. A busy machine delays ticks by less than that.
	pauseLimit = 300 * time.Millisecond
)

// Config builds a Watch.
type Config struct {
	// Boot is this node's own boot id, which is part of every probe and answer.
	Boot katakv.BootID
	// Timeout is how long a node may be silent before it is suspected; zero means the default.
	Timeout time.Duration
	// Firm says that leases rely on this node's grants. A grant then lasts for at least FirmGrant, unless the process
	// that it was given to ends.
	Firm bool
}

// Frame is a message to a node.
type Frame struct {
	To      katakv.NodeID
	Message wire.Message
}

// Verdict says that a node is now suspected, or is no longer.
type Verdict struct {
	Node    katakv.NodeID
	Suspect bool
}

// Effects are what the caller must do, in this order: cores must know of a lease grant before it is sent.
type Effects struct {
	GrantChanges []GrantChange
	Verdicts     []Verdict
	Frames       []Frame
	// SendGossipTo are the nodes to which this node's gossip must be sent.
	SendGossipTo []katakv.NodeID
}

// Watch is a state machine that watches the other nodes. See the package comment.
type Watch struct {
	cfg   Config
	peers []*peer // by node
	// lastTick is when Tick was last called, nextProbes when it sends probes again, and recovered until when this
	// process handles the probes that waited during a delay.
	lastTick, nextProbes, recovered time.Duration
	resting                         bool // probes may be rare
	delays                          delays
	// farCursor is the position in peers of the last node that was probed round-robin, and nextFar when the next one
	// is.
	farCursor     int
	nextFar       time.Duration
	seriesCount   uint64 // grant series begun so far
	gossipVersion uint64 // the latest version of this node's gossip; zero: none
	grants        map[katakv.NodeID]replica.Grant
	outages       Outages
	out           Effects
}

// peer is what this node knows of another one.
type peer struct {
	node katakv.NodeID
	// partner is set if the peer is probed all the time. Others are probed while asked is set: until they answer, and
	// have this node's gossip.
	partner, asked bool

	boot      katakv.BootID // the newest known; zero: none yet
	lastHeard time.Duration // when the last answer came, or the timeout was restarted
	// lostAt is when the node last refused a connection or became suspect. Answers to earlier probes may come from a
	// process that has ended, or out of the buffers of an interrupted connection.
	lostAt  time.Duration
	suspect bool
	// missed is set if the peer was suspected during this node's current or last outage, and has not restarted since.
	missed bool
	given  grantGiven
	gossip gossipState
	// lastAnswered is when the newest answered probe was sent; zero: none since the current process is known.
	lastAnswered time.Duration
	gaps         Gaps
	trips        roundTrips
}

// New returns a watch without peers.
func New(cfg Config) *Watch {
	cfg.Timeout = cmp.Or(cfg.Timeout, DefaultTimeout)
	return &Watch{cfg: cfg}
}

// SetPeers sets the nodes to watch, after a change of the cluster map. Partners are this node's neighbors by id, and
// the nodes with which it shares shards: leases and elections depend on frequent probes to those. The others are probed
// only when there is a reason, see [Watch.StartProbing]. New nodes get the whole timeout, and known ones keep their
// state.
func (w *Watch) SetPeers(now time.Duration, nodes, partners []katakv.NodeID) {
	peers := make([]*peer, 0, len(nodes))
	for _, id := range nodes {
		p := w.peer(id)
		if p == nil {
			p = &peer{node: id, lastHeard: now, gaps: Gaps{Node: id}, asked: true}
			p.gossip.wanted = w.gossipVersion
		}
		w.setPartner(now, p, slices.Contains(partners, id))
		peers = append(peers, p)
	}
	// A removed node stays while this node's lease grant to it is in force, so that the grant expires normally and the
	// cores learn of that. The first call after the expiry drops it.
	for _, p := range w.peers {
		if p.given.series != (wire.GrantSeries{}) && !slices.Contains(nodes, p.node) {
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(a, b *peer) int { return cmp.Compare(a.node, b.node) })
	w.peers = peers
	w.dropGrantsOfRemoved()
}

// setPartner sets whether a peer is a partner, which is probed in every interval. A new partner's timeout restarts,
// since it was rarely probed before. A former partner is probed until it answers once more, so that a failure just
// before the change is still detected.
func (w *Watch) setPartner(now time.Duration, p *peer, partner bool) {
	switch {
	case partner && !p.partner:
		p.lastHeard = now
		if p.lastAnswered != 0 {
			p.lastAnswered = now // the time without probes is no gap
		}
	case !partner && p.partner:
		w.startProbing(now, p)
	}
	p.partner = partner
}

// StartProbing starts to probe nodes that get no regular probes, until they answer. The caller has a reason to doubt
// them: another node suspects them, or one of their partners has failed. Those that do not answer within the timeout
// are suspected.
func (w *Watch) StartProbing(now time.Duration, nodes []katakv.NodeID) {
	for _, id := range nodes {
		if p := w.peer(id); p != nil {
			w.startProbing(now, p)
		}
	}
}

func (w *Watch) startProbing(now time.Duration, p *peer) {
	if !p.partner && !p.asked {
		p.asked, p.lastHeard = true, now
	}
}

// probed reports whether a peer gets a probe each time, and is suspected if it does not answer.
func (p *peer) probed() bool { return p.partner || p.asked || p.suspect }

// peer returns the failure detector's state for a node, or nil if the node is not watched. w.peers is sorted by node.
func (w *Watch) peer(id katakv.NodeID) *peer {
	at, found := slices.BinarySearchFunc(w.peers, id,
		func(p *peer, id katakv.NodeID) int { return cmp.Compare(p.node, id) })
	if !found {
		return nil
	}
	return w.peers[at]
}

// SetResting sets whether this node has had no requests for a while. Leases are not needed then, so probes may be less
// frequent.
func (w *Watch) SetResting(resting bool) { w.resting = resting }

// Tick ends expired lease grants, suspects nodes that have been silent for too long, and sends probes when they are
// due. It must be called again at the time that Next returns. now must never decrease.
func (w *Watch) Tick(now time.Duration) {
	w.detectOwnPause(now)
	w.delays.record(now)
	w.lastTick = now
	// The next Tick measures against this time how late it runs.
	defer func() { w.delays.due = w.Next() }()
	timeout := w.timeout()
	for _, p := range w.peers {
		w.checkGrantExpiry(now, p)
		if !p.suspect && p.probed() && now-p.lastHeard > timeout {
			p.lostAt = now
			w.setSuspect(p, true)
		}
	}
	if now < w.nextProbes {
		return
	}
	w.nextProbes = now + w.interval()
	w.probeNextRoundRobin(now)
	for _, p := range w.peers {
		if p.probed() {
			w.out.Frames = append(w.out.Frames, Frame{To: p.node, Message: &wire.Probe{Boot: w.cfg.Boot, Sent: now}})
		}
	}
}

// interval returns the time between two probes to a partner. It is short while the node gets requests, since the
// answers renew the leaders' leases. Otherwise it is longer, and grows with the number of partners to bound an idle
// node's traffic.
func (w *Watch) interval() time.Duration {
	if !w.resting {
		return ProbeInterval
	}
	partners := time.Duration(0)
	for _, p := range w.peers {
		if p.partner {
			partners++
		}
	}
	return min(max(RestInterval, partners*restForPartner), longestRest)
}

// probeNextRoundRobin starts probing the next peer that gets no regular probes, once in each farInterval. So all pairs
// of nodes eventually compare clocks and detect a partition between them, at a cost that does not grow with the
// cluster.
func (w *Watch) probeNextRoundRobin(now time.Duration) {
	if now < w.nextFar {
		return
	}
	w.nextFar = now + farInterval
	for range w.peers {
		w.farCursor = (w.farCursor + 1) % len(w.peers)
		if p := w.peers[w.farCursor]; !p.probed() {
			w.startProbing(now, p)
			return
		}
	}
}

// detectOwnPause checks whether this process was delayed or paused since the last Tick. Peers that were silent
// meanwhile are not to blame: it postpones their suspicion, and after a long pause restarts their timeouts.
func (w *Watch) detectOwnPause(now time.Duration) {
	// The second term leaves out time that was planned: a longer probe interval, or an excused delay.
	gap := min(now-w.lastTick, now-w.delays.due+ProbeInterval)
	if w.lastTick == 0 || gap <= lateTick {
		return
	}
	w.recovered = now + recoveryTime
	if gap <= pauseLimit {
		return
	}
	for _, p := range w.peers {
		p.lastHeard = now
	}
}

// Next returns when Tick has something to do: to send probes, or to end a lease grant.
func (w *Watch) Next() time.Duration {
	next := w.nextProbes
	for _, p := range w.peers {
		if p.given.series != (wire.GrantSeries{}) {
			next = min(next, p.given.until)
		}
		if p.given.suspectAt != 0 {
			next = min(next, p.given.suspectAt)
		}
	}
	return next
}

// Probe answers a peer's probe. The answer confirms the version of the peer's gossip that this node has. For a partner,
// a peer that is probed regularly, it also renews the lease grant: this node will not vote against leaders there for a
// while. Probes from before the peer's last restart are ignored.
func (w *Watch) Probe(now time.Duration, from katakv.NodeID, m *wire.Probe) {
	p := w.peer(from)
	if p == nil || m.Boot < p.boot {
		return
	}
	if m.Boot > p.boot || p.suspect {
		w.startProbing(now, p) // a new process has no gossip yet, and a suspected node lives
	}
	w.recordBoot(p, m.Boot)
	answer := &wire.ProbeAnswer{
		Series: wire.GrantSeries{Boot: w.cfg.Boot}, Boot: m.Boot, Sent: m.Sent, GossipVersion: p.gossip.received,
	}
	if p.partner { // the others lead nothing on which this node votes
		w.renewGrant(now, p)
		answer.Series, answer.Grant = p.given.series, LongestFirm(w.cfg.Firm)
	}
	w.out.Frames = append(w.out.Frames, Frame{To: from, Message: answer})
}

// Answer handles a peer's answer to a probe of this node. The answer proves the peer alive, and may carry a lease grant
// and confirm this node's gossip.
func (w *Watch) Answer(now time.Duration, from katakv.NodeID, m *wire.ProbeAnswer) {
	p := w.peer(from)
	// Stale answers prove nothing: those to or from an earlier process, and those to a probe that was sent before the
	// peer was last suspected or refused a connection.
	if p == nil || m.Boot != w.cfg.Boot || m.Sent < p.lostAt || m.Sent > now || m.Series.Boot < p.boot {
		return
	}
	w.recordBoot(p, m.Series.Boot)
	p.lastHeard = now
	if p.partner && p.lastAnswered != 0 && m.Sent > p.lastAnswered {
		p.gaps.add(now - p.lastAnswered)
	}
	p.lastAnswered = max(p.lastAnswered, m.Sent)
	p.trips.add(now - m.Sent)
	w.setSuspect(p, false)
	w.acceptGrant(p, m)
	// A peer without regular probes is probed until it has confirmed the latest gossip.
	p.asked = !w.gossipConfirmed(now, p, m.GossipVersion)
}

// recordBoot records a peer's boot id. A new one proves that the previous process has ended and leads nothing any more,
// so the lease grant to it ends, even within its firm period.
func (w *Watch) recordBoot(p *peer, boot katakv.BootID) {
	if p.boot != 0 && boot > p.boot {
		p.lastAnswered = 0
		p.gossip.confirmed = 0
		w.endGrant(p, true)
		w.setSuspect(p, true)
		p.missed = false
	}
	p.boot = boot
}

// Refused reports that a TCP connection to a node was refused, which usually means that its process has ended. The node
// is suspected at once, without the timeout, and the lease grant to it ends as early as is safe. Unknown nodes are
// ignored.
func (w *Watch) Refused(now time.Duration, node katakv.NodeID) {
	if p := w.peer(node); p != nil {
		p.lostAt, p.lastAnswered = now, 0
		w.endGrantEarly(now, p)
		w.setSuspect(p, true)
	}
}

func (w *Watch) setSuspect(p *peer, suspect bool) {
	if p.suspect != suspect {
		p.suspect = suspect
		w.out.Verdicts = append(w.out.Verdicts, Verdict{Node: p.node, Suspect: suspect})
		w.trackOutage(p)
	}
}

// PeerStates returns the nodes that are suspected to be dead, and the unsuspected ones that have answered a probe. A
// node that is new and has not answered yet is in neither list.
func (w *Watch) PeerStates() (suspects, heard []katakv.NodeID) {
	for _, p := range w.peers {
		switch {
		case p.suspect:
			suspects = append(suspects, p.node)
		case p.lastAnswered != 0:
			heard = append(heard, p.node)
		}
	}
	return suspects, heard
}

// Effects returns the effects since the last call.
func (w *Watch) Effects() Effects {
	fx := w.out
	w.out = Effects{}
	return fx
}
