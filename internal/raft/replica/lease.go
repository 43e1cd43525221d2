package replica

import (
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Grant is a lease grant from another node: until a time by this node's clock, it does not vote against leaders on this
// node. It covers only leaders whose appends that node has acknowledged in the same series.
type Grant struct {
	Series wire.GrantSeries
	Until  time.Duration
}

// Grants gives access to the lease grants between this node and the nodes of other members. The core keeps them.
type Grants interface {
	// Given returns the series in which this node's grant to the node of a member holds; zero: there is none.
	Given(member katakv.ReplicaID) wire.GrantSeries
	// Received returns the newest grant of each other node. The map never changes.
	Received() map[katakv.NodeID]Grant
	// Node returns the node of a member; zero: unknown.
	Node(member katakv.ReplicaID) katakv.NodeID
	// Suspects reports whether the node of a member seems to be down or unreachable.
	Suspects(member katakv.ReplicaID) bool
	// Busy reports whether the node of a member reports large work, during which the member may not answer.
	Busy(member katakv.ReplicaID) bool
	// OldGrantsMayHold reports whether grants that this node gave before its last start may still hold.
	OldGrantsMayHold() bool
}

// Lease is a leader's right to answer strong reads without asking a quorum. The leader has it while a majority of
// voters has acknowledged an append of its term, each in a series whose lease grant has not expired. Lease also
// publishes the [ReadLease], which extends this right to other goroutines.
type Lease struct {
	cfg        *Config
	raft       *raftNode
	quiescence *quiescence

	// givenUp is the last term in which this replica began to transfer its leadership. Voters vote for the target of a
	// transfer in spite of their grants.
	givenUp katakv.Term
	// acknowledged holds, for each member, the term and series of its latest acknowledgement.
	acknowledged map[katakv.ReplicaID]acknowledgement
	// requested holds, for each member, the series in which it was last asked for an acknowledgement.
	requested map[katakv.ReplicaID]wire.GrantSeries

	quorum    *leaseQuorum // for the next read leases; nil: it must be built anew
	published bool         // a read lease is published, and valid
}

// acknowledgement is the term of an acknowledged append, and the series in which it was acknowledged.
type acknowledgement struct {
	term   katakv.Term
	series wire.GrantSeries
}

// beginTerm must be called when a leadership begins.
func (l *Lease) beginTerm() {
	l.givenUp = 0
	clear(l.acknowledged)
	clear(l.requested)
}

// recordAcknowledgement records that a follower has acknowledged an append during an unbroken series of lease grants
// from its node. From then on the grants of that series count toward this leader's lease, so the read lease is rebuilt.
func (l *Lease) recordAcknowledgement(m *raftpb.Message, series wire.GrantSeries) {
	member, term := katakv.ReplicaID(m.GetFrom()), katakv.Term(m.GetTerm())
	delete(l.requested, member)
	// A grant is between nodes, and names no shard or term. An accepted append ties it to this leadership: the member
	// followed this leader during that series, and withholds its vote until the series ends. Without one, it may have
	// voted for another candidate before the grant began.
	if series == (wire.GrantSeries{}) || m.GetReject() {
		return
	}
	// Acknowledgements may arrive in any order.
	if last := l.acknowledged[member]; term > last.term || term == last.term && last.series.Before(series) {
		l.acknowledged[member] = acknowledgement{term: term, series: series}
		l.ResetReadLease()
	}
}

// Until returns the monotonic time at which this leader's lease expires. Until then it may answer strong reads without
// asking a quorum. Zero means that it has no lease.
func (l *Lease) Until() time.Duration {
	if !l.possible() {
		return 0
	}
	if s := l.raft.BasicStatus(); s.RaftState != raft.StateLeader || katakv.Term(s.GetTerm()) != l.raft.term {
		return 0 // Raft has learnt in this pass that this replica no longer leads
	}
	return l.currentQuorum().LeaseUntil(l.cfg.Grants.Received())
}

// possible reports whether this replica has a lease once it has the grants of a majority. It need not check for the
// installation of a snapshot, since a leader never installs one.
func (l *Lease) possible() bool {
	// Before it has applied an entry of its own term, a leader may lack writes that its predecessor acknowledged. After
	// it has begun a transfer, its voters' grants no longer keep them from electing the target.
	return l.cfg.Leases && l.raft.mayConfirm() && l.givenUp != l.raft.term && !l.raft.quarantined
}

// holds reports whether the lease is valid at the time of this pass, so that strong reads need no quorum.
func (l *Lease) holds() bool { return l.cfg.now().Monotonic < l.Until() }

// wantAcknowledgements regains the lease of an idle shard after a voter's node has begun a new series of lease grants,
// as after a restart. A grant counts only once the voter has acknowledged an append in its series, and an idle shard
// sends none. So Raft is made to send an empty append, once for each series, unless an append is on its way.
func (l *Lease) wantAcknowledgements() {
	if !l.cfg.Leases || l.givenUp == l.raft.term {
		return
	}
	for _, id := range l.raft.voters() {
		member := katakv.ReplicaID(id)
		series := l.cfg.Grants.Received()[l.cfg.Grants.Node(member)].Series
		current := acknowledgement{term: l.raft.term, series: series}
		if series == (wire.GrantSeries{}) || l.acknowledged[member] == current ||
			l.requested[member] == series {
			continue
		}
		if l.raft.caughtUp(member) {
			l.requested[member] = series
			l.quiescence.wake()
			// Raft has no call for an empty append. But it probes a member that is reported unreachable, with an empty
			// append after the next heartbeat.
			l.raft.ReportUnreachable(id)
		}
	}
}

// giveUp ends the lease for the rest of the term, before a transfer begins. It stays ended if the transfer fails,
// since the message that makes the target campaign may still be on its way.
func (l *Lease) giveUp() {
	l.givenUp = l.raft.term
	l.withdrawReadLease()
}
