package sim

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// leases checks, by true time, the two conditions on which strong reads rely. Once a leader is elected in a term, no
// leader of an earlier term has a lease, then or later. And a leader with a lease has applied every acknowledged write.
// Stale reads would show violations too, but only if a read came at the right moment.
type leases struct {
	cluster *Cluster
	// written is the highest index of each shard at which a write was acknowledged.
	written map[katakv.ShardID]katakv.Index
	// closelyWatched counts down the passes of each node after it has won an election.
	closelyWatched map[katakv.NodeID]int
	// newest is the highest term of each shard in which a leader was elected.
	newest map[katakv.ShardID]katakv.Term
	// seriesTerms are the terms of a node's replicas at the start of each series of lease grants.
	seriesTerms map[seriesOf]map[katakv.ReplicaID]katakv.Term
	// grants has each node's latest firm lease grant.
	grants map[katakv.NodeID]firmGrant
}

// firmGrant is a lease grant that binds a node even after a restart: the life in which the node gave it, and its expiry
// by the node's own clock.
type firmGrant struct {
	life  int
	until time.Duration
}

// seriesOf is one series of a node's lease grants.
type seriesOf struct {
	node   katakv.NodeID
	series wire.GrantSeries
}

func newLeases(c *Cluster) *leases {
	return &leases{
		cluster: c, written: make(map[katakv.ShardID]katakv.Index), closelyWatched: make(map[katakv.NodeID]int),
		newest:      make(map[katakv.ShardID]katakv.Term),
		seriesTerms: make(map[seriesOf]map[katakv.ReplicaID]katakv.Term),
		grants:      make(map[katakv.NodeID]firmGrant),
	}
}

// elected is called when a node wins an election. It checks that no leader of an earlier term still has a lease, or a
// published read lease.
func (l *leases) elected(winner *Node, won replica.Leadership) error {
	l.newest[won.Shard] = max(l.newest[won.Shard], won.Term)
	l.closelyWatched[winner.id] = watchedPasses
	for _, n := range l.cluster.nodes {
		if !n.up {
			continue
		}
		if err := l.checkReadLease(n, won); err != nil {
			return err
		}
		for _, s := range n.core.Status() {
			if s.Shard != won.Shard {
				continue
			}
			if err := l.checkLease(n, &s); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkReadLease returns an error if a node could still answer under the read lease of a deposed leader.
func (l *leases) checkReadLease(n *Node, won replica.Leadership) error {
	t := n.readLeases.ReadLease(won.Shard)
	if t == nil || t.Term() >= l.newest[won.Shard] {
		return nil
	}
	if left := t.LeaseUntil(n.grants) - n.now(); left > 0 {
		return fmt.Errorf("a read lease of %v on %v, of term %d, holds for another %v, although %d has a leader",
			won.Shard, n.id, t.Term(), left, l.newest[won.Shard])
	}
	return nil
}

// checkLease returns an error if a replica has a lease although a newer leader was elected, or although it has not
// applied all acknowledged writes.
func (l *leases) checkLease(n *Node, s *core.Status) error {
	now := n.now()
	switch {
	case !s.Leads || now >= s.Lease:
	case s.Term < l.newest[s.Shard]:
		return fmt.Errorf("%v/%v leads in term %d with a lease for another %v, although %d has a leader",
			s.Shard, s.Replica, s.Term, s.Lease-now, l.newest[s.Shard])
	case s.Applied < l.written[s.Shard]:
		return fmt.Errorf("%v/%v leads in term %d with a lease, and has applied %d, "+
			"although a write at %d was acknowledged",
			s.Shard, s.Replica, s.Term, s.Applied, l.written[s.Shard])
	}
	return nil
}

// watchedPasses is for how many passes a node is checked after each pass once it has won an election.
const watchedPasses = 20

// passEnded is called after each pass of a node. It checks the node's leases if it has won an election a short while
// ago.
func (l *leases) passEnded(n *Node) error {
	if l.closelyWatched[n.id] == 0 {
		return nil
	}
	l.closelyWatched[n.id]--
	for _, s := range n.core.Status() {
		if err := l.checkLease(n, &s); err != nil {
			return err
		}
	}
	return nil
}

// writeAcknowledged is called when a write is acknowledged.
func (l *leases) writeAcknowledged(shard katakv.ShardID, index katakv.Index) {
	l.written[shard] = max(l.written[shard], index)
}

// seriesBegan is called when the core of a node starts a new series of lease grants.
func (l *leases) seriesBegan(n *Node, series wire.GrantSeries) {
	terms := make(map[katakv.ReplicaID]katakv.Term)
	for _, s := range n.core.Status() {
		terms[s.Replica] = s.Term
	}
	l.seriesTerms[seriesOf{n.id, series}] = terms
}

// probeAnswered is called when a node answers a probe, and reports whether that starts a new series of lease grants.
func (l *leases) probeAnswered(n *Node, answer *wire.ProbeAnswer) (begins bool) {
	if answer.Grant > 0 {
		l.grants[n.id] = firmGrant{n.life, n.now() + answer.Grant}
	}
	of := seriesOf{n.id, answer.Series}
	_, known := l.seriesTerms[of]
	if !known {
		l.seriesTerms[of] = nil // until seriesBegan
	}
	return !known
}

// messageSent checks a vote, or an acknowledgement, before it is sent: a restarted node must honor the lease grants
// that it gave before the restart.
func (l *leases) messageSent(n *Node, item *wire.RaftItem) error {
	switch m := item.Message; m.GetType() {
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		if b := l.grants[n.id]; !m.GetReject() && b.life != n.life && n.now() < b.until {
			return fmt.Errorf("%v gives a vote in %v, although a lease grant from before its restart "+
				"forbids that for another %v",
				n.id, item.Shard, b.until-n.now())
		}
	default:
	}
	return l.appendAcknowledged(n, item)
}

// appendAcknowledged checks an acknowledgement: it must not carry a series of lease grants if the replica had left the
// leader's term before that series began. The leader would count the grants toward its lease, although the replica may
// have voted for a successor.
func (l *leases) appendAcknowledged(n *Node, item *wire.RaftItem) error {
	m := item.Message
	if item.Series == (wire.GrantSeries{}) {
		return nil
	}
	if t := m.GetType(); t != raftpb.MsgAppResp {
		return fmt.Errorf("%v stamps a %v of %v", n.id, t, item.Shard)
	}
	terms, known := l.seriesTerms[seriesOf{n.id, item.Series}]
	if had := terms[katakv.ReplicaID(m.GetFrom())]; !known || had > katakv.Term(m.GetTerm()) {
		return fmt.Errorf("%v acknowledges an append of term %d of %v in grant series %v, "+
			"which began when it was in term %d",
			n.id, m.GetTerm(), item.Shard, item.Series, had)
	}
	return nil
}
