package core

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
)

const (
	// balanceTicks is how often a leader checks whether the node that should lead its shard can take over. It is prime
	// because Raft clears its record of recently active members at each election timeout: a multiple of that would
	// always check just after a reset.
	balanceTicks = 23
	// maxReturnBackoff bounds how often the pause between two transfers to the preferred leader doubles: up to 18 s, so
	// that a node that was restarted several times does not wait longer than that for its share. A transfer that comes
	// more than calmTicks after that pause counts as the first again.
	maxReturnBackoff = 3
	calmTicks        = 600
	// startTicks is how long after a core's start the preferred leaders of its shards may campaign before an election
	// timeout, and startCampaignTicks how often they do. It saves a new cluster that timeout. Followers of a living
	// leader refuse such a campaign (PreVote), so it does no harm.
	startTicks         = 30
	startCampaignTicks = 3
	// retireTicks is how long a leader that has to leave its shard waits between two attempts to transfer the
	// leadership. During each attempt the shard takes no writes for up to half of that time.
	retireTicks = 10
	// succeedTicks is how long the designated successor of a silent leader gives its first campaign, which begins after
	// one election timeout. Each further campaign gets twice as long, so that slow networks and disks have time to
	// answer. The other members wait for Raft's random timeouts, which begin at the same moment. So two members seldom
	// campaign against each other, and if they do, the next attempt follows sooner than after another one to two
	// seconds.
	succeedTicks = 5
	// suspectTicks is how long the successor gives its first campaign when the leader's node is suspected, or the lease
	// grant to that node has ended. The other members may learn of it a moment later, and do not vote until then, so
	// the successor soon asks again. Once a majority has answered the pre-vote, only disks can delay the votes, and the
	// campaign gets succeedTicks: a new one would void the votes under way.
	suspectTicks = 1
)

// Tick advances Raft's timers by one tick, and moves leaderships to the nodes that should have them.
func (c *Core) Tick() {
	c.ticks++
	// Ticks normally skip idle replicas. But even an idle shard may need another leader: when this node shuts down,
	// stalls or has just started, when a disk fills up, and at the periodic check for the preferred leader.
	all := c.evacuating() || c.stalled || c.fullChanged || c.ticks <= startTicks || c.ticks%balanceTicks == 0
	c.fullChanged = false
	c.lendWindows()
	c.limitRetention()
	for _, m := range c.ordered {
		if m.HasUnsavedKeyCounts() { // counts end outside the core, also while the replica is idle
			c.markDirty(m)
		}
		m.skipTicks = !all && (m.skipTicks || m.Idle()) && !m.trouble.any()
		if m.skipTicks || m.suspended {
			continue
		}
		m.Tick()
		c.reportTrouble(m)
		m.silent++ // ticks since the leader was last heard; too many start an election
		c.adjustLeadership(m)
		if c.ticks%balanceTicks == 0 {
			c.reportAudit(m)
		}
		if m.HasWork() {
			c.markDirty(m)
		}
	}
}

// Idle reports whether ticks have nothing to do, so that an idle node may tick less often. As a side effect, it
// schedules for the next pass any work that time alone has brought to an idle replica, such as an expired key.
func (c *Core) Idle() bool {
	idle := !c.evacuating() && !c.stalled && len(c.reserves) == 0 && len(c.awaiting) == 0
	for _, m := range c.ordered {
		if m.HasWork() {
			c.markDirty(m)
		}
		idle = idle && m.Idle() && !m.trouble.any()
	}
	return idle && !c.HasWork()
}

// adjustLeadership takes at most one step per tick to give a shard the right leader: a campaign if the shard has no
// live leader, or a leadership transfer if this replica leads and another should. The cases are in order of urgency. A
// leader that must leave (removed replica, full disk, shutdown, stalled log) comes first, then elections, and last the
// periodic moves: off a slow node, off one that rebuilds search indexes, and to the map's preferred node.
func (c *Core) adjustLeadership(m *member) {
	known := m.Leadership()
	// While this replica withholds its vote, the leader may be idle and send nothing. It does not count as silent,
	// since the probes between nodes show that its node is alive.
	if known.Leads || m.Election.WithholdsVote() {
		m.silent, m.campaignDelay = 0, 0
	}
	if known.Leader != 0 {
		m.lastLeader = known.Leader
	}
	switch {
	case c.stalled:
		m.Handover.TransferAway(c.successors(m, m.ID()))
	case known.Leads && c.evacuating():
		c.evacuate(m)
	case known.Leads && (c.mustHandOver(m) || c.shouldLeaveFullDisk(m)):
		if c.ticks >= m.retireAt && m.Handover.TransferAway(c.successors(m, m.ID())) {
			m.retireAt = c.ticks + retireTicks
		}
	case known.Leader == 0 && m.preferred == c.cfg.Self && c.hasSpace(m.ID()) && !m.Election.IsCandidate() &&
		!c.evacuating() && c.mayCampaignEarly(m):
		m.Election.Campaign()
	case known.Leader != 0 && m.silent > c.cfg.HeartbeatTicks+1 && c.suspects[c.nodeOf[known.Leader]]:
		// A message that was still on its way when the node was suspected has made it the leader again.
		c.replaceSuspected(m, known.Leader)
	case m.silent >= c.cfg.ElectionTicks+m.campaignDelay:
		c.campaignIfNext(m)
	case known.Leads && c.ticks%balanceTicks == 0 && c.slow[c.cfg.Self] && c.hasFastQuorum(m):
		c.leaveSlowNode(m)
	case known.Leads && c.ticks%balanceTicks == 0 && len(c.indexedSuccessors(m)) > 0:
		m.Handover.TransferAway(c.indexedSuccessors(m))
	case known.Leads && !c.ineligible(m.preferred) && !c.full[m.preferred] && !c.slow[m.preferred] &&
		m.preferred != c.cfg.Self && m.preferred != 0 && c.ticks%balanceTicks == 0 && c.isIndexed(m.preferred, m) &&
		!slices.Contains(c.readdressed, m.preferred):
		c.returnLeadership(m)
	}
}

// returnLeadership transfers a shard's leadership to the node that the cluster map prefers. If the leadership soon
// comes back, as from a node that stalls repeatedly, further attempts back off exponentially, since every transfer
// interrupts writes to the shard. A copy to another member is finished first.
func (c *Core) returnLeadership(m *member) {
	if c.ticks < m.returnLeadershipAt || m.IsCopying() || !m.Handover.TransferTo(c.replicaAt(m.preferred, m.Shard())) {
		return
	}
	// The last transfer was long ago, so the backoff starts over.
	if c.ticks > m.returnLeadershipAt+calmTicks {
		m.returnedLeadership = 0
	}
	m.returnedLeadership = min(m.returnedLeadership+1, maxReturnBackoff)
	m.returnLeadershipAt = c.ticks + balanceTicks<<m.returnedLeadership
}

// mayCampaignEarly reports whether the preferred leader of a shard without a leader may campaign now, before an
// election timeout: soon after the start of the core, or after the split that made the replica.
func (c *Core) mayCampaignEarly(m *member) bool {
	return c.ticks <= startTicks && c.ticks%startCampaignTicks == 0 ||
		m.splitTick > 0 && c.ticks <= m.splitTick+startTicks
}

// mustHandOver reports whether a leader has to give up its shard: the map removes or quarantines this replica, or it is
// no voter in the configuration that is about to take effect.
func (c *Core) mustHandOver(m *member) bool {
	return c.retiring[m.ID()] || !slices.Contains(m.Voters(), m.ID())
}

// Wake makes ticks serve an idle replica again. A quiesced leader resumes its heartbeats.
func (m *member) Wake() {
	m.skipTicks = false
	m.Replica.Wake()
}

// heard records that the shard's leader is alive, if the message is one that only leaders send.
func (m *member) heard(t raftpb.MessageType) {
	if t == raftpb.MsgApp || t == raftpb.MsgHeartbeat {
		m.silent, m.campaignDelay, m.skipElectionTimeout = 0, 0, false
	}
}

// campaignIfNext starts an election if this replica is the designated successor of the last leader, the first of
// [Core.successors]. Members normally agree on that one, which avoids split votes. Each unsuccessful campaign doubles
// the wait before the next.
func (c *Core) campaignIfNext(m *member) {
	if m.suspended {
		return
	}
	next := c.successors(m, m.lastLeader)
	// A candidate that has won the pre-vote gets time for the real votes, which a new campaign would void.
	if len(next) == 0 || next[0] != m.ID() || m.Election.IsCandidate() && c.ticks < m.campaigned+succeedTicks {
		return
	}
	m.campaignDelay = 2*m.campaignDelay + c.firstCampaignDelay(m)
	m.campaigned = c.ticks
	m.Election.Campaign()
}

// firstCampaignDelay returns how many ticks the first campaign gets until this replica campaigns again.
func (c *Core) firstCampaignDelay(m *member) int {
	if m.skipElectionTimeout || c.suspects[c.nodeOf[m.lastLeader]] {
		return suspectTicks
	}
	return succeedTicks
}

// Suspect reports that the failure detector suspects a node to be dead. Each shard that the node leads gets another
// leader now, if a majority of the members suspects the node too. Leaders here stop sending entries to the node, and
// check that they still have a quorum.
//
// A false suspicion does no harm: an election is safe at any time, and a node that its followers still hear keeps its
// leaderships.
func (c *Core) Suspect(node katakv.NodeID) {
	c.suspects[node] = true
	for _, p := range c.replicasOn[node] {
		m := c.members[p.Shard]
		known := m.Leadership()
		if known.Leader != 0 {
			m.lastLeader = known.Leader
		}
		if known.Leads {
			m.Wake()
			m.StopStreaming(p.Replica)
			m.CheckMajority()
			c.markDirty(m)
		}
		// A follower that is still bound by its lease grant to the node must not elect another leader before EndGrant.
		if known.Leads || m.lastLeader != p.Replica || m.Election.WithholdsVote() {
			continue
		}
		c.replaceSuspected(m, p.Replica)
	}
}

// replaceSuspected makes a replica stop following a leader whose node is suspected, so that it votes for a successor.
func (c *Core) replaceSuspected(m *member, leader katakv.ReplicaID) {
	m.Election.ForgetLeader()
	c.campaignAtOnce(m, leader)
	c.markDirty(m)
}

// campaignAtOnce replaces a leader without waiting for an election timeout, if this replica is the successor.
func (c *Core) campaignAtOnce(m *member, leader katakv.ReplicaID) {
	m.lastLeader, m.skipElectionTimeout = leader, true
	m.silent, m.campaignDelay = max(m.silent, c.cfg.ElectionTicks), 0
	c.campaignIfNext(m)
}

// ClearSuspicion ends the suspicion of a node.
func (c *Core) ClearSuspicion(node katakv.NodeID) { delete(c.suspects, node) }

// SetStalled sets whether writes to the log's disk make no progress. A leader on such a node cannot acknowledge
// anything that needs its own disk, nor record a vote. So it transfers its shards to other nodes while it can.
func (c *Core) SetStalled(stalled bool) { c.stalled = stalled }

// replicaAt returns the replica of a shard on a node, or zero.
func (c *Core) replicaAt(node katakv.NodeID, shard katakv.ShardID) katakv.ReplicaID {
	for _, p := range c.replicasOn[node] {
		if p.Shard == shard {
			return p.Replica
		}
	}
	return 0
}

// SetLeaving sets whether a node is shutting down; false also after it has postponed that, or started again. Such a
// node gets no leaderships, and this node begins at once to transfer those that it has. Announce this node's shutdown
// to the others first, or they may transfer leaderships back.
func (c *Core) SetLeaving(node katakv.NodeID, leaving bool) {
	if c.leaving[node] == leaving {
		return
	}
	c.leaving[node] = leaving
	if !c.evacuating() {
		return
	}
	for _, m := range c.ordered {
		c.evacuate(m)
		if m.HasWork() {
			c.markDirty(m)
		}
	}
}

// evacuating reports whether this node is shutting down.
func (c *Core) evacuating() bool { return c.leaving[c.cfg.Self] }

// evacuate transfers a shard's leadership, if this replica has it, away from a node that is shutting down. The node may
// serve for minutes yet, so a lagging voter is no target: each attempt would block writes until it times out.
func (c *Core) evacuate(m *member) {
	lags := func(id katakv.ReplicaID) bool { return slices.Contains(m.trouble.lagging, id) }
	keptAddress := func(id katakv.ReplicaID) bool { return !slices.Contains(c.readdressed, c.nodeOf[id]) }
	m.Handover.TransferAway(prefer(slices.DeleteFunc(c.successors(m, m.ID()), lags), keptAddress))
}

// SetReaddressed sets the nodes whose host names may still lead clients to a former IP address. They get no leaderships
// back, and those of a leaving node only as a last resort. Elections ignore the list, because nodes disagree on it.
func (c *Core) SetReaddressed(nodes []katakv.NodeID) { c.readdressed = nodes }

// ineligible reports whether a node should not become leader of any shard now.
func (c *Core) ineligible(node katakv.NodeID) bool { return c.suspects[node] || c.leaving[node] }

// successors returns the voters that may take over a shard from the leader last, by ascending replica id. It leaves out
// replicas that are leaving or quarantined, and those on suspected or stopping nodes. The order of the nodes differs
// from shard to shard, so the shards of a node that stops are spread over several others.
//
// Three preferences then narrow the list, each only if some voter meets it: a disk with space, a node that is not slow,
// and complete search indexes.
func (c *Core) successors(m *member, last katakv.ReplicaID) []katakv.ReplicaID {
	var all []katakv.ReplicaID
	for _, id := range m.Voters() {
		if id == last || c.retiring[id] || c.ineligible(c.nodeOf[id]) {
			continue
		}
		all = append(all, id)
	}
	isIndexed := func(id katakv.ReplicaID) bool { return c.isIndexed(c.nodeOf[id], m) }
	return prefer(prefer(prefer(all, c.hasSpace), c.isFast), isIndexed)
}

// prefer removes the replicas that are not good, unless none would remain.
func prefer(ids []katakv.ReplicaID, good func(katakv.ReplicaID) bool) []katakv.ReplicaID {
	if !slices.ContainsFunc(ids, good) {
		return ids
	}
	return slices.DeleteFunc(ids, func(id katakv.ReplicaID) bool { return !good(id) })
}

// Leading returns how many shards this core leads.
func (c *Core) Leading() int {
	n := 0
	for _, m := range c.ordered {
		if m.Leadership().Leads {
			n++
		}
	}
	return n
}

// Status describes one replica for operators.
type Status struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	Term    katakv.Term
	Leader  katakv.ReplicaID
	Leads   bool
	Applied katakv.Index
	// Lease is the monotonic time until which a leader may answer strong reads without asking others; zero: it may not.
	Lease time.Duration
	// CatchUp is the progress of the member that is furthest behind, if this replica leads.
	CatchUp replica.CatchUp
	// RetainedBytes is the size of the log entries that this replica keeps on disk for other members.
	RetainedBytes int64
	replica.Status
}

// Status returns one row for each replica, by shard.
func (c *Core) Status() []Status {
	rows := make([]Status, 0, len(c.ordered))
	for _, m := range c.ordered {
		l := m.Leadership()
		rows = append(rows, Status{
			Shard: l.Shard, Replica: m.ID(), Term: l.Term, Leader: l.Leader, Leads: l.Leads, Applied: m.Applied(),
			Lease: m.Lease.Until(), CatchUp: m.CatchUp(m.trouble.lagging), RetainedBytes: m.Retention.Bytes(),
			Status: m.Status(),
		})
	}
	return rows
}

// KeyWrites returns [kv.Writer.KeyWrites] for all replicas of the core.
func (c *Core) KeyWrites() uint64 { return c.writer.KeyWrites() }
