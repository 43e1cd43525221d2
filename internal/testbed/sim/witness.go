package sim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// witness follows every effect of every node and passes it to the checkers of internal/lab/check. It sees the
// inputs and outputs of the cores, and of their internal state only what they report in their status.
type witness struct {
	cluster *Cluster
	// owner is the node on which each replica lives, or lived. replicas are all replicas that a shard ever had.
	owner    map[katakv.ReplicaID]katakv.NodeID
	replicas map[katakv.ShardID][]katakv.ReplicaID
	// hasState are the shards for which some replica has had a state.
	hasState map[katakv.ShardID]bool

	elections  simcheck.Elections
	logs       simcheck.Logs
	commits    *simcheck.Commits
	changes    *simcheck.Changes
	durability simcheck.Durability
	progress   simcheck.Progress
	states     simcheck.States
	snapshots  simcheck.Snapshots
	epochs     simcheck.Epochs
	configs    simcheck.Configurations
	corruption simcheck.Corruption
	ages       simcheck.Ages
	// received is when each unanswered request arrived at a core, in true time.
	received   map[*replica.Request]time.Duration
	blocked    blockingOrder
	questions  simcheck.Questions
	routes     simcheck.Routes
	bounds     *bounds
	leases     *leases
	quiescence *quiescence
	// audits are the replicas of each audit, and whether they were damaged at that time.
	audits map[auditKey]map[katakv.ReplicaID]bool
}

func newWitness(c *Cluster, m *placement.Map) *witness {
	w := &witness{
		cluster: c, owner: make(map[katakv.ReplicaID]katakv.NodeID),
		replicas: make(map[katakv.ShardID][]katakv.ReplicaID), hasState: make(map[katakv.ShardID]bool),
		received: make(map[*replica.Request]time.Duration),
		bounds:   newBounds(c), leases: newLeases(c), quiescence: newQuiescence(c),
		audits: make(map[auditKey]map[katakv.ReplicaID]bool),
	}
	w.commits = simcheck.NewCommits(&w.logs)
	w.changes = simcheck.NewChanges(w.commits)
	w.recordReplicas(m)
	return w
}

// recordReplicas records on which nodes the replicas of a map live.
func (w *witness) recordReplicas(m *placement.Map) {
	for i := range m.Shards {
		s := &m.Shards[i]
		for _, r := range s.Replicas {
			if w.owner[r.ID] == 0 {
				w.owner[r.ID] = r.Node
				w.replicas[s.ID] = append(w.replicas[s.ID], r.ID)
			}
		}
	}
}

// report records a violation unless err is nil.
func (w *witness) report(err error) { w.cluster.fail(err) }

// bootstrapped is called with the initial state of a node's replicas.
func (w *witness) bootstrapped(metas []inventory.ShardMeta) {
	for i := range metas {
		meta := &metas[i]
		m, at := simcheck.Member{Shard: meta.Shard, Replica: meta.Replica}, positionOf(&meta.Meta)
		w.hasState[m.Shard] = true
		w.logs.Begin(m.Shard, at)
		w.report(w.configs.Begin(m.Shard, at.Index, configuration(meta.ConfState)))
		w.report(w.durability.Synced(m, simcheck.Update{Snapshot: &at, HardState: true, Term: at.Term}))
		w.report(w.progress.DurableState(m, at.Index))
	}
}

// started is called when a node has recovered and before it does anything else.
func (w *witness) started(n *Node, recovered []raftlog.RecoveredReplica, metas []inventory.ShardMeta) error {
	w.routes.Restarted(n.id)
	for shard, replicas := range w.replicas {
		for _, r := range replicas {
			if w.owner[r] == n.id {
				w.progress.Stopped(simcheck.Member{Shard: shard, Replica: r})
			}
		}
	}
	logged := make(map[simcheck.Member]*raftlog.RecoveredReplica, len(recovered))
	for i := range recovered {
		logged[simcheck.Member{Shard: recovered[i].Shard, Replica: recovered[i].Replica}] = &recovered[i]
	}
	found := make(map[simcheck.Member]*layout.Meta, len(metas))
	for i := range metas {
		found[simcheck.Member{Shard: metas[i].Shard, Replica: metas[i].Replica}] = &metas[i].Meta
		if !w.hasState[metas[i].Shard] { // split off, and made durable before the node ended
			w.bootstrapped(metas[i : i+1])
		}
	}
	statuses := n.core.Status()
	for i := range statuses {
		m := simcheck.Member{Shard: statuses[i].Shard, Replica: statuses[i].Replica}
		meta := found[m]
		if meta == nil {
			meta = &layout.Meta{} // created again, without state
		}
		if err := w.restarted(m, meta, logged[m], &statuses[i]); err != nil {
			return errors.Join(err, w.corruption.Opened(n.id))
		}
	}
	// All synced data is intact: the damaged bytes are not in use.
	w.corruption.Replaced(n.id)
	n.disk.damaged = ""
	w.report(w.epochs.Restarted(n.id, n.savedMap.Epoch, digest(n.savedMap)))
	return nil
}

// restarted compares a recovered replica with what the checkers know of its disk.
func (w *witness) restarted(
	m simcheck.Member, meta *layout.Meta, found *raftlog.RecoveredReplica, now *core.Status,
) error {
	base := positionOf(meta)
	after, held := entriesAfter(base, found)
	u := simcheck.Update{Snapshot: &base, HardState: true, Term: now.Term, Vote: now.Vote, Entries: after}
	return errors.Join(
		w.durability.Recovered(m, u, !held),
		w.logs.Restart(m, base, after),
		w.progress.Restarted(m, replicaStateOf(now)),
	)
}

// entriesAfter returns the recovered entries after the state's position, and whether the log contains that position.
func entriesAfter(base simcheck.Position, found *raftlog.RecoveredReplica) (after []simcheck.Entry, held bool) {
	if found == nil {
		return nil, false
	}
	mark := found.Snapshot
	held = mark.Index == base.Index && mark.Term == base.Term
	for _, e := range found.Entries {
		switch entry := entryOf(e); {
		case entry.Index == base.Index:
			held = held || entry.Term == base.Term
		case entry.Index > base.Index:
			after = append(after, entry)
		}
	}
	if !held {
		return nil, false
	}
	return after, true
}

// checkedUpdate is a log update of one replica in the types of the checkers.
type checkedUpdate struct {
	simcheck.Member
	simcheck.Update
}

// passed is called with the effects of a pass before they take effect. It returns the updates of the log batch, which
// synced needs once they are on disk.
func (w *witness) passed(n *Node, fx *core.Effects) []checkedUpdate {
	w.report(w.corruption.Answered(n.id))
	for _, r := range fx.Reconfigured {
		member := simcheck.Member{Shard: r.Shard, Replica: r.Replica}
		w.report(w.configs.Applied(member, r.Index, configuration(r.Members)))
		// A damaged replica may be removed and created again on the same node, if there is no other. All other moves
		// add the target before they remove the source.
		rebuilt := w.cluster.isDamaged(r.Shard)
		if voters := len(r.Members.GetVoters()); voters < w.cluster.opts.Replicas && !rebuilt {
			w.report(fmt.Errorf("%v has %d voters from index %d on, and should always have %d",
				r.Shard, voters, r.Index, w.cluster.opts.Replicas))
		}
	}
	var batch []checkedUpdate
	if fx.Log != nil {
		for i := range fx.Log.Updates {
			batch = append(batch, w.appended(&fx.Log.Updates[i]))
		}
	}
	for _, l := range fx.Leaderships {
		if l.Leads {
			w.electionWon(n, l)
		}
	}
	for _, f := range fx.Frames {
		for i := range f.Message.Items {
			item := &f.Message.Items[i]
			w.messageSent(item.Shard, item.Message)
			w.report(w.leases.messageSent(n, item))
		}
	}
	for i := range fx.Completions {
		w.completed(n, &fx.Completions[i])
	}
	w.report(w.leases.passEnded(n))
	return batch
}

// appended is called with an update that is about to be written to the log.
func (w *witness) appended(u *raftlog.Update) checkedUpdate {
	member := simcheck.Member{Shard: u.Shard, Replica: u.Replica}
	on := checkedUpdate{member, simcheck.Update{Entries: entriesOf(u.Entries)}}
	for i, e := range u.Entries {
		if w.cluster.opts.History {
			w.changes.Logged(u.Shard, on.Entries[i], changesData(e))
		}
	}
	if w.cluster.opts.Messages {
		w.cluster.logf("%v logs hard state %v, snapshot %v, entries %v",
			on.Member, u.HardState, u.Snapshot, len(on.Entries))
	}
	if hs := u.HardState; hs != nil {
		on.HardState, on.Term, on.Vote, on.Commit = true, katakv.Term(hs.GetTerm()), katakv.ReplicaID(hs.GetVote()),
			katakv.Index(hs.GetCommit())
	}
	if u.Snapshot.Index == 0 {
		w.report(w.logs.Append(on.Member, on.Entries))
		return on
	}
	on.Snapshot = &simcheck.Position{Index: u.Snapshot.Index, Term: u.Snapshot.Term}
	w.report(w.logs.Restart(on.Member, *on.Snapshot, on.Entries))
	return on
}

// electionWon is called when a node has become leader of a shard.
func (w *witness) electionWon(n *Node, l replica.Leadership) {
	m := simcheck.Member{Shard: l.Shard, Replica: l.Leader}
	w.cluster.logf("%v leads %v in term %d", n.id, l.Shard, l.Term)
	w.report(w.elections.Won(m, l.Term))
	w.report(w.commits.Elected(m, l.Term))
	w.report(w.leases.elected(n, l))
	w.cluster.timedReads.elected(n, l.Shard)
}

// leadershipClaimed checks the shards that a node tells others it leads.
func (w *witness) leadershipClaimed(n *Node, leading []wire.Leading) {
	for _, l := range leading {
		claimer := w.elections.Leader(l.Shard, l.Term)
		if w.owner[claimer] != n.id {
			here, _ := n.savedMap.Shard(l.Shard).ReplicaOn(n.id)
			claimer = here.ID
		}
		w.report(w.elections.Claimed(simcheck.Member{Shard: l.Shard, Replica: claimer}, l.Term))
	}
}

// leadersPublished checks which nodes a node's router takes for the leaders.
func (w *witness) leadersPublished(n *Node) {
	w.leadershipClaimed(n, n.router.Leading())
	for i := range n.savedMap.Shards {
		shard := n.savedMap.Shards[i].ID
		leader, term := n.router.Leader(shard)
		winner := w.owner[w.elections.Leader(shard, term)]
		w.report(w.routes.Knows(n.id, shard, term, leader, winner))
	}
}

// messageSent checks a Raft message: everything that it claims must be on the sender's disk.
func (w *witness) messageSent(shard katakv.ShardID, msg *raftpb.Message) {
	m := simcheck.Member{Shard: shard, Replica: katakv.ReplicaID(msg.GetFrom())}
	term := katakv.Term(msg.GetTerm())
	if w.cluster.opts.Messages {
		w.cluster.logf("%v sends %v to %v: term %d, index %d of term %d, commit %d, %d entries, reject %v",
			m, msg.GetType(),
			katakv.ReplicaID(msg.GetTo()), term, msg.GetIndex(), msg.GetLogTerm(), msg.GetCommit(),
			len(msg.GetEntries()), msg.GetReject())
	}
	switch msg.GetType() {
	case raftpb.MsgApp:
		after := simcheck.Position{Index: katakv.Index(msg.GetIndex()), Term: katakv.Term(msg.GetLogTerm())}
		w.report(w.logs.Sent(m, term, after, entriesOf(msg.GetEntries())))
	case raftpb.MsgReadIndex:
		w.report(w.questions.Asked(w.cluster.queue.now, m, katakv.ReplicaID(msg.GetTo()),
			binary.BigEndian.Uint64(msg.GetContext())))
	case raftpb.MsgReadIndexResp:
		asker := simcheck.Member{Shard: shard, Replica: katakv.ReplicaID(msg.GetTo())}
		since, last := w.questions.Last(asker, m.Replica, binary.BigEndian.Uint64(msg.GetContext()))
		if !msg.GetReject() && last {
			w.report(w.ages.Answered(w.cluster.queue.now, m, katakv.Index(msg.GetIndex()), w.cluster.queue.now-since))
		}
	case raftpb.MsgVote:
		w.report(w.durability.VoteAsked(m, term))
	case raftpb.MsgVoteResp:
		if !msg.GetReject() && !w.configs.Removed(m) { // else it does not count
			w.report(w.durability.VoteGranted(m, term, katakv.ReplicaID(msg.GetTo())))
		}
	case raftpb.MsgAppResp:
		if !msg.GetReject() {
			w.report(w.durability.AppendAcknowledged(m, term, katakv.Index(msg.GetIndex())))
		}
	}
}

// submitted is called when a request arrives at a core.
func (w *witness) submitted(n *Node, r *replica.Request) {
	w.received[r] = w.cluster.queue.now
	w.blocked.received(n, r)
}

// completed checks a reply before it is sent.
func (w *witness) completed(n *Node, done *replica.Completion) {
	now, shard := w.cluster.queue.now, done.Request.Shard
	asked := w.received[done.Request]
	delete(w.received, done.Request)
	w.report(w.blocked.answered(n, done))
	if done.Err != nil {
		return
	}
	w.checkNotQuarantined(n, n.savedMap, shard)
	if done.Index == 0 {
		w.report(fmt.Errorf("%v answers for %v from a replica without state", n.id, shard))
	}
	if done.Provisional { // no client gets it yet: see redisSocket.WriteNow
		w.report(w.checkSoleVoter(shard, done.Index))
		return
	}
	if done.Request.Writes() {
		w.report(w.checkAcknowledged(shard, done.Index))
		w.readAnswered(n, shard, done.Index, now-asked) // a write that changes nothing is answered like a read
		w.ages.Acknowledged(now, shard, done.Index)
		if w.leases.written[shard] == 0 {
			w.cluster.timedReads.shardSplit(shard)
		}
		w.leases.writeAcknowledged(shard, done.Index)
		return
	}
	if seen := done.Request.Index; done.Consistency == katakv.LevelSession && done.Index < seen {
		w.report(fmt.Errorf("%v answers a session from %v at %d, although that has seen %d",
			n.id, shard, done.Index, seen))
	}
	if n.replaced[shard] {
		w.report(fmt.Errorf("%v answers a read of %v at index %d from what a snapshot has replaced",
			n.id, shard, done.Index))
	}
	age := done.Age
	if done.Consistency == katakv.LevelStrong {
		age = now - asked
	}
	w.readAnswered(n, shard, done.Index, age)
}

// readAnswered checks a reply that claims to reflect every write acknowledged longer ago than age. For a strong read,
// age is the time since the request arrived. Every later strong read must reflect what this one has seen, so it counts
// like an acknowledged write.
func (w *witness) readAnswered(n *Node, shard katakv.ShardID, index katakv.Index, age time.Duration) {
	here, _ := n.savedMap.Shard(shard).ReplicaOn(n.id)
	w.report(w.ages.Answered(w.cluster.queue.now, simcheck.Member{Shard: shard, Replica: here.ID}, index, age))
	w.ages.Acknowledged(w.cluster.queue.now, shard, index)
}

// checkAcknowledged checks that a write about to be acknowledged is on the disks of a majority. The majority may be one
// of the members at its index or one of those before: the leader uses new members only once it has applied their
// change.
func (w *witness) checkAcknowledged(shard katakv.ShardID, index katakv.Index) error {
	var errs []error
	for _, by := range w.configs.Around(shard, index) {
		err := w.durability.WriteAcknowledged(shard, index, by.Voters)
		if err == nil && len(by.Outgoing) > 0 {
			err = w.durability.WriteAcknowledged(shard, index, by.Outgoing)
		}
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// checkSoleVoter checks that no other leader can replace the entry on which a provisional answer rests.
func (w *witness) checkSoleVoter(shard katakv.ShardID, index katakv.Index) error {
	for _, by := range w.configs.Around(shard, index) {
		if len(by.Voters) == 1 {
			return nil
		}
	}
	return fmt.Errorf("%v answers provisionally at index %d, although it has several voters", shard, index)
}

// observe checks the status of all replicas of a node.
func (w *witness) observe(n *Node) {
	rows := n.core.Status()
	w.report(w.bounds.observe(n, rows))
	w.report(w.quiescence.observe(n, rows))
	w.report(w.blocked.observe(n, rows))
	for i := range rows {
		s := &rows[i]
		w.report(w.leases.checkLease(n, s))
		if s.Installing {
			continue // its state and its log are changing from one position to another
		}
		m := simcheck.Member{Shard: s.Shard, Replica: s.Replica}
		w.report(w.progress.Observed(m, replicaStateOf(s)))
		w.report(w.commits.Committed(m, s.Commit, s.Term))
		w.report(w.commits.Applied(m, s.Applied))
		w.report(w.ages.Answered(w.cluster.queue.now, m, s.Applied, s.Age)) // as if a client had read just now
	}
}

// synced is called when log batches are on disk.
func (w *witness) synced(done []pendingBatch) {
	for i := range done {
		for _, on := range done[i].updates {
			if on.HardState {
				w.report(w.progress.DurableLog(on.Member, on.Term, on.Vote, on.Commit))
			}
			w.report(w.durability.Synced(on.Member, on.Update))
		}
	}
}

// flushed is called when a node has flushed its state.
func (w *witness) flushed(metas []inventory.ShardMeta) {
	for i := range metas {
		m := simcheck.Member{Shard: metas[i].Shard, Replica: metas[i].Replica}
		w.report(w.progress.DurableState(m, metas[i].Applied))
	}
}

// snapshotTaken is called before a snapshot is sent.
func (w *witness) snapshotTaken(n *Node, s core.SnapshotSend) {
	sum, index, err := w.cluster.checksum(s.View, s.Shard)
	w.report(err)
	m := simcheck.Member{Shard: s.Shard, Replica: katakv.ReplicaID(s.Message.GetFrom())}
	w.report(w.snapshots.Taken(m, index, sum))
	w.report(w.states.Compare(m, index, sum, "snapshot"))
	if at := katakv.Index(s.Message.GetSnapshot().GetMetadata().GetIndex()); at != index {
		w.report(fmt.Errorf("%v announces a snapshot of %v at %d that is of %d", n.id, s.Shard, at, index))
	}
}

// snapshotInstalled is called when an installed snapshot is durable.
func (w *witness) snapshotInstalled(n *Node, shard katakv.ShardID, meta *layout.Meta) {
	m := simcheck.Member{Shard: shard, Replica: meta.Replica}
	sum, index, err := n.checksum(shard)
	w.report(err)
	w.report(w.snapshots.Installed(m, index, sum))
	w.report(w.configs.Installed(m, index, configuration(meta.ConfState)))
	w.report(w.progress.DurableState(m, meta.Applied))
}

// logDamaged is called when a fault has damaged the disk of a node that is down.
func (w *witness) logDamaged(n *Node, path string, offset int64) {
	w.corruption.Damaged(n.id, fmt.Sprintf("a bit of %s at %d", path, offset))
}

// mapAdopted is called when a node has a new cluster map on disk and starts to use it.
func (w *witness) mapAdopted(n *Node) {
	w.recordReplicas(n.savedMap)
	w.report(w.cluster.placements.mapAdopted(n.savedMap))
	sum := digest(n.savedMap)
	w.report(w.epochs.Durable(n.id, n.savedMap.Epoch, sum))
	w.report(w.epochs.RecordUsed(n.id, n.savedMap.Epoch, sum))
}

// compareState compares the state of a replica with those that others had at the same index.
func (w *witness) compareState(n *Node, shard katakv.ShardID, id katakv.ReplicaID) {
	sum, index, err := n.checksum(shard)
	w.report(err)
	w.report(w.states.Compare(simcheck.Member{Shard: shard, Replica: id}, index, sum, n.id.String()))
}
