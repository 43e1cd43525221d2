package replica

import (
	"encoding/binary"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
)

// Idle leaders quiesce: they stop Raft's timers and send no heartbeats. Their followers stop their timers too, as long
// as their lease grant to the leader's node is in force. So an idle shard sends nothing at all. If the leader's node
// dies or is unreachable, the probes between nodes notice it.
//
// A leader quiesces (it is "asleep") once every member has the whole log and has confirmed that it knows the commit
// index, since no later message would tell it. Every event that may make this untrue wakes the leader: see the callers
// of [quiescence.wake].

// idleTicks is how many ticks a leader must have been idle before it asks its members whether it may quiesce. Waking
// costs nothing, and the requests cost no more than two of the heartbeats that are saved.
const idleTicks = 5

// quiescence records how far a leader is on its way to quiesce.
type quiescence struct {
	raft *raftNode

	// last is the index of the last entry in the log when the leader became idle. A new entry wakes the leader.
	last uint64
	// idle counts the ticks without anything to do.
	idle int
	// confirmed holds the members that have confirmed that they know that everything up to last is committed.
	confirmed map[uint64]bool
	asleep    bool
}

// Quiesced reports whether this replica leads and has stopped Raft's timers.
func (r *Replica) Quiesced() bool { return r.raft.leads && r.quiescence.asleep }

// Idle reports whether a tick would change nothing, so that the core may skip it. That holds for a quiesced leader, and
// for a follower whose lease grant to the leader's node stops its election timer, if neither has anything pending.
func (r *Replica) Idle() bool {
	if r.raft.leads {
		nobodyWaits := r.writes.waits.left == 0 && len(r.writes.waits.lines) == 0
		return r.quiescence.asleep && nobodyWaits && !r.mustStayAwake()
	}
	return r.Election.boundByGrant() && r.Election.revoking == 0 && len(r.committed.messages) == 0 &&
		!r.reads.pending.busy()
}

// Wake starts the timers of a leader again, until it finds again that it may quiesce.
func (r *Replica) Wake() { r.quiescence.wake() }

func (q *quiescence) wake() { *q = quiescence{raft: q.raft} }

// wakes reports whether a message of that type from a member must wake a quiesced leader, which then resumes its
// heartbeats. Heartbeat responses and read index messages do not, or the confirmations that a leader needs to quiesce
// would keep it awake.
func wakes(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgHeartbeatResp, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		return false
	default:
		return true
	}
}

// mayQuiesce is called with each tick of a leader, and reports whether the leader is quiesced: its Raft timers are
// stopped, so that an idle shard sends no heartbeats. After idleTicks without work, and once all members have the whole
// log, it asks them to confirm that they know the commit index, which no later message would bring them. The leader
// quiesces once all have confirmed.
func (q *quiescence) mayQuiesce(busy bool) bool {
	if busy {
		q.wake()
		return false
	}
	if q.asleep {
		return true
	}
	if q.idle == 0 {
		q.last, q.confirmed = q.raft.window.last(), make(map[uint64]bool)
	}
	q.idle++
	if q.idle <= idleTicks {
		return false
	}
	awaited, level := q.awaited()
	q.asleep = level && len(awaited) == 0
	if level {
		q.askToConfirm(awaited)
	}
	return q.asleep
}

// mustStayAwake reports whether the leader has work that keeps it from quiescing, or has appended an entry since it
// became idle.
func (r *Replica) mustStayAwake() bool {
	last, queue := r.raft.window.last(), &r.writes.proposals
	return (r.quiescence.idle > 0 && last != r.quiescence.last) || uint64(r.raft.applied()) != last ||
		!r.raft.termApplied() || !r.members.settled() || r.split.wanted() || r.History.wantsChange() ||
		len(queue.queue) > 0 || len(queue.numbered) > 0 || !r.pins.idle() ||
		len(r.Snapshots.sending) > 0 || r.reads.pending.busy() || r.raft.state.Meta().Transactions > 0
}

// awaited checks whether an idle leader may stop its heartbeats. members are those that have not yet confirmed that
// they know the commit index, or have not responded recently. level is true if Raft has nothing to do: the whole log is
// committed and on every member, and no transfer or membership change is under way.
func (q *quiescence) awaited() (members []uint64, level bool) {
	s := q.raft.BasicStatus()
	conf := q.raft.conf()
	level = s.LeadTransferee == raft.None && s.GetCommit() == q.last && len(conf.GetVotersOutgoing()) == 0
	q.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == uint64(q.raft.id) {
			return
		}
		level = level && p.Match == q.last && p.State == tracker.StateReplicate
		if !q.confirmed[id] || !p.RecentActive {
			members = append(members, id)
		}
	})
	return members, level
}

// quiesceMark begins the context of a heartbeat that asks for a confirmation. The index of the last entry follows. Raft
// must not see this context, since it takes every context for a number of its own. Its own contexts are shorter.
const quiesceMark = "rest"

// quiesceContext returns the context that asks for a confirmation of everything up to last.
func quiesceContext(last uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(quiesceMark), last)
}

// askToConfirm sends the commit index to members, and asks them to confirm it.
func (q *quiescence) askToConfirm(members []uint64) {
	for _, id := range members {
		q.raft.send(raftpb.MsgHeartbeat, id, &raftpb.Message{
			Term: new(uint64(q.raft.term)), Commit: new(q.last), Context: quiesceContext(q.last),
		})
	}
}

// confirmedCommit records a member's confirmation that it knows the commit index, which an idle leader needs before it
// stops its heartbeats. The confirmation is the context that the member echoes in a heartbeat response, and counts only
// for the current term and last index. The context is removed, since Raft would read it as one of its own for a read
// index. Those are no longer than contextBytes, and stay.
func (q *quiescence) confirmedCommit(m *raftpb.Message) {
	context := m.GetContext()
	if len(context) <= contextBytes {
		return
	}
	m.Context = nil
	if q.raft.leads && katakv.Term(m.GetTerm()) == q.raft.term && q.confirmed != nil &&
		string(context) == string(quiesceContext(q.last)) {
		q.confirmed[m.GetFrom()] = true
	}
}
