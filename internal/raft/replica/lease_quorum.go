package replica

import (
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv"
)

// leaseQuorum lists the voters whose lease grants can make up a leader's lease. It is immutable: the leader and all its
// read leases share one, until the voters change or the series in which they acknowledge.
type leaseQuorum struct {
	state  *kv.ShardState // for reads under a read lease; only its shard and slots are up to date
	term   katakv.Term
	halves [2][]voter // of the configuration; the second is empty unless it is joint
}

// voter is a voter's node, and the series in which it last acknowledged an append of the term; zero: none.
type voter struct {
	self   bool // the leader, whose own vote always counts
	node   katakv.NodeID
	series wire.GrantSeries
}

// forever is the expiry of the leader's grant to itself.
const forever = time.Duration(math.MaxInt64)

// LeaseUntil returns until when reads may begin, by the clock that includes suspend, given the lease grants of other
// nodes. Each half of a joint configuration needs a majority; an empty half needs none.
func (g *leaseQuorum) LeaseUntil(grants map[katakv.NodeID]Grant) time.Duration {
	until := forever
	for _, half := range g.halves {
		if len(half) > 0 {
			until = min(until, majorityGrantedUntil(half, grants))
		}
	}
	return until
}

// majorityGrantedUntil returns the latest time that the lease grants of a majority of the voters reach.
func majorityGrantedUntil(voters []voter, grants map[katakv.NodeID]Grant) time.Duration {
	if len(voters) == 3 { // the usual case, which a pipeline of reads meets once for each shard
		a, b := voters[0].grantedUntil(grants), voters[1].grantedUntil(grants)
		// The median of three, without sorting.
		return max(min(a, b), min(max(a, b), voters[2].grantedUntil(grants)))
	}
	var buf [katakv.MaxReplicas]time.Duration
	until := buf[:0]
	for i := range voters {
		until = append(until, voters[i].grantedUntil(grants))
	}
	slices.Sort(until)
	// In ascending order, the elements from this one on are the smallest majority. Any election needs the vote of one
	// of them, so none can succeed before the earliest of their grants expires.
	return until[(len(until)-1)/2]
}

// grantedUntil returns when the lease grant from the voter's node expires. It returns zero if that grant belongs to
// another grant series than the voter's last acknowledgement of an append.
func (v *voter) grantedUntil(grants map[katakv.NodeID]Grant) time.Duration {
	if v.self {
		return forever
	}
	p := grants[v.node]
	// Between two series the voter was free to vote for another leader. Its new grant says nothing about this one
	// until it acknowledges an append again.
	if v.series != p.Series {
		return 0
	}
	return p.Until
}

// currentQuorum returns the immutable list of voters from whose lease grants the expiry of this leader's lease is
// computed. It is cached until ResetReadLease, and shared with readers outside the core. [Lease.possible] must be true.
func (l *Lease) currentQuorum() *leaseQuorum {
	if l.quorum == nil {
		conf := l.raft.conf()
		l.quorum = &leaseQuorum{
			state: l.raft.state.Frozen(), term: l.raft.term,
			halves: [2][]voter{l.votersOf(conf.GetVoters()), l.votersOf(conf.GetVotersOutgoing())},
		}
	}
	return l.quorum
}

// votersOf returns the nodes of the voters with these ids, each with the lease grant series in which it last
// acknowledged an append. An acknowledgement of another term does not count, and leaves the series zero. In a joint
// configuration, it is called for the incoming and the outgoing voters separately.
func (l *Lease) votersOf(ids []uint64) []voter {
	voters := make([]voter, 0, len(ids))
	for _, id := range ids {
		member := katakv.ReplicaID(id)
		v := voter{self: member == l.raft.id, node: l.cfg.Grants.Node(member)}
		if a := l.acknowledged[member]; a.term == l.raft.term {
			v.series = a.series
		}
		voters = append(voters, v)
	}
	return voters
}
