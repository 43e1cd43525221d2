package sim

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// electionTime is what a failover may take beyond the timeout of the failure detector: 1.5 s in all by default.
	electionTime = 600 * time.Millisecond
	// failoverInterval is how often the shards are inspected.
	failoverInterval = 20 * time.Millisecond
	// maxElections is how many elections extend the limit of one failover.
	maxElections = 4
	// calmTime is how long nodes need after a fault or an election to learn each other's state.
	calmTime = time.Second

	// A node that was paused starvedPauses times within starvedMemory counts as starved, and may wait starvedTimeout.
	// The memory is that of the failure detector, plus the longest lease grant.
	starvedPauses  = 6
	starvedMemory  = 30 * time.Second
	starvedTimeout = 10 * time.Second
)

// failovers checks the time of every failover. A shard's clock runs while it has no leader among a working quorum. It
// starts again whenever another fault hits the shard's nodes or the messages of its election.
//
// A simple failover, in which only the leader fails and nothing else goes wrong, must end within electionTime after the
// timeout of the failure detector. Any other may depend on Raft's randomized timers, once for each election.
type failovers struct {
	cluster *Cluster
	next    time.Duration // when the shards are inspected again
	nodes   map[katakv.NodeID]*nodeFaults
	shards  map[katakv.ShardID]*failover
}

// failover is the state of one shard.
type failover struct {
	// leaders holds the life in which each node leads the shard, as far as the node knows.
	leaders map[katakv.NodeID]int
	// members are those of the last inspection, and changed is when they or the leader last changed.
	members dividedMembers
	changed time.Duration
	// leader is the last node that led within the quorum, and led says whether it did at the last inspection.
	leader *Node
	led    bool

	since  time.Duration // when the clock started; it may be in the future
	simple bool
	// disturbed is the time until which a message of an election was lost or late.
	disturbed time.Duration
	// elections counts the candidacies since the clock started. The last one was that of candidate in term.
	elections       int
	candidate, term uint64
}

func newFailovers(c *Cluster) *failovers {
	return &failovers{
		cluster: c, nodes: make(map[katakv.NodeID]*nodeFaults), shards: make(map[katakv.ShardID]*failover),
	}
}

func (f *failovers) shard(id katakv.ShardID) *failover {
	if f.shards[id] == nil {
		f.shards[id] = &failover{leaders: make(map[katakv.NodeID]int)}
	}
	return f.shards[id]
}

// disturbed is called for a message that is lost now, or that arrives late at a time.
func (f *failovers) disturbed(from, to katakv.NodeID, m wire.Message, until time.Duration) {
	c := f.cluster
	late := until > c.queue.now
	if late {
		f.node(from).lateUntil = max(f.node(from).lateUntil, until)
	}
	batch, ok := m.(*wire.RaftBatch)
	if !ok {
		return
	}
	for i := range batch.Items {
		switch batch.Items[i].Message.GetType() {
		case raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgTimeoutNow,
			raftpb.MsgForgetLeader:
			s := f.shard(batch.Items[i].Shard)
			if late || s.members.matter(c.node(from), c.node(to)) {
				s.disturbed = max(s.disturbed, until)
			}
		default:
		}
	}
}

// passed records the elections of a pass, and inspects the shards if that is due.
func (f *failovers) passed(n *Node, fx *core.Effects) {
	for _, l := range fx.Leaderships {
		if s := f.shard(l.Shard); l.Leads {
			s.leaders[n.id], s.changed = n.life, f.cluster.queue.now
		} else {
			delete(s.leaders, n.id)
		}
	}
	for _, frame := range fx.Frames {
		for i := range frame.Message.Items {
			item := &frame.Message.Items[i]
			if m := item.Message; m.GetType() == raftpb.MsgVote {
				f.shard(item.Shard).recordCandidate(m.GetFrom(), m.GetTerm())
			}
		}
	}
	c := f.cluster
	if c.queue.now < f.next {
		return
	}
	f.next = c.queue.now + failoverInterval
	for _, n := range c.nodes {
		f.node(n.id).inspect(n)
	}
	m := c.newest()
	for i := range m.Shards {
		c.fail(f.inspect(&m.Shards[i]))
	}
}

func (s *failover) recordCandidate(candidate, term uint64) {
	if candidate != s.candidate || term != s.term {
		s.candidate, s.term = candidate, term
		s.elections++
	}
}

// inspect advances the clock of a shard without a leader, and checks its limit.
func (f *failovers) inspect(shard *placement.Shard) error {
	c := f.cluster
	s, now := f.shard(shard.ID), c.queue.now
	before, stable, wasLed := s.members, now-s.changed >= calmTime, s.led
	s.members = c.divideMembers(shard)
	if !s.members.equal(&before) {
		s.changed = now
	}
	quorum := s.members.quorum
	if at := slices.IndexFunc(quorum, func(n *Node) bool { return s.leaders[n.id] == n.life }); at >= 0 {
		s.leader, s.led = quorum[at], true
		return nil
	}
	s.led = false
	switch lastFault := f.lastFault(shard, s); {
	case wasLed:
		s.since, s.elections = max(now, lastFault), 0
		s.simple = stable && len(before.failed) == 0 && slices.Equal(s.members.failed, []*Node{s.leader}) &&
			!s.members.failedAreHeard && shard.Move == nil && f.calm(quorum)
	case quorum == nil || s.changed > s.since || lastFault > s.since:
		s.since, s.elections, s.simple = max(now, lastFault), 0, false
	}
	if limit := f.limit(s); now-s.since > limit {
		return fmt.Errorf("%v has had a working quorum and no leader for %v; this failover may take %v",
			shard.ID, (now - s.since).Round(time.Millisecond), limit)
	}
	return nil
}

// lastFault returns when a fault last hindered the election of a shard, or until when it will.
func (f *failovers) lastFault(shard *placement.Shard, s *failover) time.Duration {
	c, m := f.cluster, &s.members
	last := s.disturbed
	for _, n := range m.quorum {
		last = max(last, f.node(n.id).impaired)
		// A probe that is late, or that passes a flapping link, renews the lease grant to a failed node.
		for _, failed := range m.failed {
			last = max(last, f.node(failed.id).lateUntil)
			heard := c.network.link(failed.id, n.id).delivered
			if !m.failedAreHeard && heard > s.since+c.opts.Network.MaxDelay {
				last = max(last, heard)
			}
		}
		// The node lacks the latest members, or lost probes make it suspect a working node.
		suspects, _ := n.reactor.PeerStates()
		known := n.coreMap.Shard(shard.ID)
		if known == nil || known.Configured != shard.Configured ||
			slices.ContainsFunc(m.quorum, func(other *Node) bool { return slices.Contains(suspects, other.id) }) {
			last = max(last, c.queue.now)
		}
	}
	return last
}

// calm reports whether some nodes agree on the successor of a leader: they have had no recent fault, and have the same
// map. Slow nodes and full disks change the successor, and nodes learn of those at different times.
func (f *failovers) calm(nodes []*Node) bool {
	c := f.cluster
	return !c.wasNearlyFull && !slices.ContainsFunc(nodes, func(n *Node) bool {
		return c.queue.now-f.node(n.id).impaired < calmTime || n.coreMap.Epoch != c.newest().Epoch ||
			len(n.slowNodes()) > 0
	})
}

// limit returns how long a shard's clock may run.
func (f *failovers) limit(s *failover) time.Duration {
	// Raft's timers expire after one to two election timeouts.
	timers := 2 * core.DefaultElectionTicks * f.cluster.opts.TickInterval
	limit := liveness.DefaultTimeout + electionTime
	if !s.simple || s.elections > 1 {
		limit += timers * time.Duration(min(max(s.elections, 1), maxElections))
	}
	if s.members.failedAreHeard {
		limit += timers // a leader that only sends keeps its followers' lease grants until it steps down
	}
	starved := func(n *Node) bool { return len(f.node(n.id).pauses) >= starvedPauses }
	if slices.ContainsFunc(s.members.quorum, starved) ||
		s.members.failedAreHeard && slices.ContainsFunc(s.members.failed, starved) {
		limit += 3 * starvedTimeout // the timeout, and two election timeouts that are just as long
	}
	return limit
}
