package liveness

import (
	"maps"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// FirmGrant is the firm period at the start of a lease grant. Leases rely on it, so a suspicion cannot shorten it.
	// When a leader dies, the rest of this period is most of the failover time. If a busy machine answers probes later
	// than this, the lease expires, and the leader's reads cost a round trip until the next answer. After the firm
	// period the grant lasts until the timeout, or until the peer refuses a connection.
	FirmGrant = 140 * time.Millisecond
	// clockDriftAllowance is the inverse of how much the rates of two nodes' clocks may differ: ten times what crystals
	// and slewing cause.
	clockDriftAllowance = 100
	// lateTick is the time between two Ticks from which this process counts as delayed: probes may have arrived that it
	// has not handled yet. It then waits for recoveryTime, a round trip on a busy machine, before it suspects nodes
	// whose grants have ended meanwhile.
	lateTick     = 2 * ProbeInterval
	recoveryTime = 60 * time.Millisecond
)

// GrantChange says that this node's lease grant to another node has begun or ended.
type GrantChange struct {
	Node katakv.NodeID
	// Series identifies the new grant; zero: the grant has ended.
	Series wire.GrantSeries
	// Suspect says that the grant ended because the node may be dead.
	Suspect bool
}

// grantGiven is this node's lease grant to a peer: while it lasts, replicas here do not vote against leaders there.
type grantGiven struct {
	series wire.GrantSeries // zero: there is no grant
	// firm is when the firm period ends, and until when the whole grant ends.
	firm, until time.Duration
	// suspectAt is set when a grant ended while this process was delayed. If there is no new probe until then, the peer
	// is suspected. Zero: not set.
	suspectAt time.Duration
}

// renewGrant extends this node's lease grant to a peer, during which replicas here do not vote against leaders on that
// peer. It is called for each probe of a partner. If no grant is in force, it begins a new grant series and notifies
// the cores.
func (w *Watch) renewGrant(now time.Duration, p *peer) {
	// Invariant: a series has no gaps. An expired grant is never extended, even if no Tick has ended it yet. A leader
	// takes the same series as proof that this node was never free to vote since its acknowledgement.
	if p.given.series != (wire.GrantSeries{}) && now >= p.given.until {
		w.endGrant(p, false)
	}
	if p.given.series == (wire.GrantSeries{}) {
		w.seriesCount++
		p.given = grantGiven{series: wire.GrantSeries{Boot: w.cfg.Boot, Count: w.seriesCount}}
		w.out.GrantChanges = append(w.out.GrantChanges, GrantChange{Node: p.node, Series: p.given.series})
	}
	p.given.firm, p.given.until = now+LongestFirm(w.cfg.Firm), now+w.timeout()
}

// endGrantEarly ends the lease grant to a peer that seems dead, but not before the firm period is over: the peer may be
// alive and serve reads under its lease.
func (w *Watch) endGrantEarly(now time.Duration, p *peer) {
	if now >= p.given.firm {
		w.endGrant(p, true)
		return
	}
	p.given.until = min(p.given.until, p.given.firm)
}

// endGrant ends the grant to a peer. Its series is never used again.
func (w *Watch) endGrant(p *peer, suspect bool) {
	if p.given.series == (wire.GrantSeries{}) {
		return
	}
	p.given = grantGiven{}
	w.out.GrantChanges = append(w.out.GrantChanges, GrantChange{Node: p.node, Suspect: suspect})
}

// checkGrantExpiry ends this node's lease grant to a peer once it has expired, which means that the peer has stopped
// probing. The cores then replace the leaders on that peer. But if this process was just delayed itself, the peer's
// probes may be waiting unread: the grant still ends, and the peer is suspected only if no probe has been handled by
// w.recovered.
func (w *Watch) checkGrantExpiry(now time.Duration, p *peer) {
	if p.given.series != (wire.GrantSeries{}) && now >= p.given.until {
		delayed := now < w.recovered
		w.endGrant(p, !delayed)
		if delayed {
			p.given.suspectAt = w.recovered
		}
	}
	if p.given.suspectAt != 0 && now >= p.given.suspectAt {
		p.given.suspectAt = 0
		w.out.GrantChanges = append(w.out.GrantChanges, GrantChange{Node: p.node, Suspect: true})
	}
}

// LongestFirm returns how long a lease may rely on a node's grant, which is also how long the node must not vote after
// a restart. It is zero if the cluster uses no leases.
func LongestFirm(firm bool) time.Duration {
	if firm {
		return FirmGrant
	}
	return 0
}

// acceptGrant stores the lease grant in a peer's answer to a probe, unless a later or longer one is known. Leaders on
// this node compute their leases from these grants. The map is copied on write, because readers use it without a lock.
func (w *Watch) acceptGrant(p *peer, m *wire.ProbeAnswer) {
	if m.Grant <= 0 {
		return
	}
	// The lease counts from when the probe was sent, by this node's clock. The peer counts its grant from the probe's
	// arrival, which is later. So the lease ends first however long either message took, and the clocks need not show
	// the same time. They must only run at the same rate, within clockDriftAllowance, and keep running while a machine
	// is suspended. Counting from the answer's arrival would let a delayed answer outlast the grant.
	next := replica.Grant{Series: m.Series, Until: m.Sent + leaseLength(min(m.Grant, FirmGrant))}
	last := w.grants[p.node]
	// Answers may arrive out of order. An older one must neither shorten the lease nor bring back an ended series.
	if next.Series.Before(last.Series) || (next.Series == last.Series && next.Until <= last.Until) {
		return
	}
	table := maps.Clone(w.grants)
	if table == nil {
		table = map[katakv.NodeID]replica.Grant{}
	}
	table[p.node] = next
	w.grants = table
}

// dropGrantsOfRemoved forgets the grants of nodes that are no peers any more.
func (w *Watch) dropGrantsOfRemoved() {
	w.grants = maps.Clone(w.grants)
	maps.DeleteFunc(w.grants, func(node katakv.NodeID, _ replica.Grant) bool { return w.peer(node) == nil })
}

// leaseLength returns how long a leader may rely on a grant, counted from when it sent the probe. It is shorter than
// the grant, so that the lease ends first even if the leader's clock is the slower one.
func leaseLength(grant time.Duration) time.Duration {
	return (grant - grant/clockDriftAllowance).Truncate(time.Millisecond)
}

// Grants returns the latest lease grant that each other node has given to this one. The map is never changed, only
// replaced.
func (w *Watch) Grants() map[katakv.NodeID]replica.Grant { return w.grants }
