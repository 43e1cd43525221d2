package replica

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Limits on what one replica lets Raft hold and send.
const (
	// maxAppendBytes bounds one append message (a single larger entry still goes alone).
	maxAppendBytes = 1 << 20
	// maxInflightAppends bounds unanswered append messages to one follower.
	maxInflightAppends = 256
	// maxInflightBytes bounds the bytes of those messages, and so what a follower must buffer for one shard.
	maxInflightBytes = 4 << 20
	// maxUncommittedBytes bounds a leader's log beyond its commit index. Further requests wait in the queue, whose
	// bytes the node bounds.
	maxUncommittedBytes = 16 << 20
	// maxApplyBytes bounds the committed entries that one pass applies for one shard.
	maxApplyBytes = 8 << 20
	// windowSlack is how many times its budget a window may grow while a snapshot is being sent whose receiver needs
	// the entries after it.
	windowSlack = 4
	// commonShare is the part of a window's budget, as a divisor, for entries that all members have. They are kept only
	// so that the window is trimmed in larger steps.
	commonShare = 16
)

// Config holds the settings of a replica.
type Config struct {
	Engine engine.Engine
	// ElectionTicks and HeartbeatTicks are Raft's timers in ticks.
	ElectionTicks, HeartbeatTicks int
	// WindowBytes is the budget for log entries in memory. Only entries that are not applied yet, or that the receiver
	// of a snapshot needs, may exceed it.
	WindowBytes int
	// MaySnapshot reports whether another outgoing snapshot may start now; nil: always.
	MaySnapshot func() bool
	// Boot counts the node's starts.
	Boot katakv.BootID
	// Warn receives Raft's warnings; nil drops them.
	Warn func(message string)
	// Busy, unless nil, is called during a pass that evaluates a large command or applies a large entry.
	Busy func()
	// Now points to the present time, which the core keeps up to date; nil in tests without time.
	Now *Time
	// Promises are the promises between this node and others not to vote against leaders; nil: none.
	Promises Promises
	// AwaitWalls makes a leader evaluate no writes until this node has compared its wall clock with those of others.
	AwaitWalls bool
	// Leases lets a leader answer strong reads without asking a quorum, while promises of other nodes give it a lease.
	Leases bool
	// Tickets is where a leader with a lease publishes its ticket; nil: all reads go through the core.
	Tickets Tickets
	// Subscribers counts the receivers of the messages that scripts publish; nil: there are none.
	Subscribers command.SubscriberCounter
}

// Replica is one member of one shard. See the package comment for how the core drives it. Its parts are described where
// their types are.
type Replica struct {
	shard katakv.ShardID
	id    katakv.ReplicaID
	cfg   Config
	raft  *raft.RawNode

	// What this replica holds: its log and its state.
	window    window
	state     *kv.ShardState
	stored    stored
	committed committed
	snapshots snapshots
	audit     audit
	// quarantined is set for good once the cluster map says that this replica's state is damaged.
	quarantined bool

	// Who leads and takes part in the shard.
	term       katakv.Term
	leader     katakv.ReplicaID
	leads      bool
	members    members
	promises   Promises
	followed   followedLeader
	lease      lease
	ticketed   ticketed
	handover   handover
	quiescence quiescence
	history    historyKeeper
	// probes is set when a follower has answered a heartbeat since the last Collect. An empty append may then be Raft's
	// probe for lost messages, and must be sent.
	probes bool

	// What clients ask for. evaluator evaluates writes while this replica leads, and evaluable is set while it may be
	// used.
	evaluator *kv.Evaluator
	evaluable bool
	proposals proposals
	waits     waits
	blocked   blocked
	reads     reads
	clocks    clocks
	hold      hold
	freeze    freeze
	limits    limits
	traced    []traced
	written   written
	// unfinished are transactions over several slots that may have lost their coordinator.
	unfinished unfinished

	// What the next Finish hands out. replies are messages to other members: answers to their questions, revocations,
	// heartbeats and checksums.
	answered []Completion
	events   []keyevent.Event
	replies  []*raftpb.Message
}

// New builds a replica from what the engine and the log hold: state is its state, recovered what the log has of it
// (nil: nothing). If the log does not contain the applied entry of state, it begins anew after that entry, and the
// vote is kept. New returns an error if entries are missing between the state and the beginning of the log: the engine
// has then lost what it had made durable.
func New(
	cfg Config, shard katakv.ShardID, state *kv.ShardState, recovered *raftlog.RecoveredReplica,
) (*Replica, error) {
	meta := state.Meta()
	r := &Replica{
		shard: shard, id: meta.Replica, cfg: cfg, state: state, promises: cfg.Promises, lease: newLease(),
		snapshots: snapshots{sending: make(map[katakv.ReplicaID]katakv.Index)},
	}
	if r.promises == nil {
		r.promises = noPromises{}
	}
	r.reads.context = cfg.Boot.Numbers()
	r.window.takeSnapshot = r.takeSnapshot
	r.clocks.keys.leaps = true
	r.noteClocks()
	if err := checkReaches(recovered, meta.Applied); err != nil {
		return nil, fmt.Errorf("start %v of %v: %w", r.id, shard, err)
	}
	r.restoreLog(recovered)
	r.window.initialConf = meta.ConfState

	rn, err := raft.NewRawNode(&raft.Config{
		ID:                        uint64(r.id),
		ElectionTick:              cfg.ElectionTicks,
		HeartbeatTick:             cfg.HeartbeatTicks,
		Storage:                   &r.window,
		Applied:                   uint64(meta.Applied),
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             maxAppendBytes,
		MaxCommittedSizePerReady:  maxApplyBytes,
		MaxUncommittedEntriesSize: maxUncommittedBytes + katakv.MaxEntryBytes, // see hasRoomFor
		MaxInflightMsgs:           maxInflightAppends,
		MaxInflightBytes:          maxInflightBytes,
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		Logger:                    &raftLogger{prefix: fmt.Sprintf("%v %v: ", shard, r.id), warn: cfg.Warn},
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
	})
	if err != nil {
		return nil, fmt.Errorf("start %v of %v: %w", r.id, shard, err)
	}
	r.raft = rn
	return r, nil
}

// Shard returns the shard's id.
func (r *Replica) Shard() katakv.ShardID { return r.shard }

// ID returns the replica's id.
func (r *Replica) ID() katakv.ReplicaID { return r.id }

// Applied returns the applied index that the engine holds now, or will hold after this pass.
func (r *Replica) Applied() katakv.Index { return r.state.Meta().Applied }

// Status describes a replica's position in its log, for reports.
type Status struct {
	Vote         katakv.ReplicaID // for whom it voted in its present term; zero: nobody
	Commit, Last katakv.Index
	WindowBytes  int  // memory held for log entries
	Pending      int  // entries proposed here whose fate is not known yet
	Installing   bool // the engine installs a snapshot: state and log are between two positions
	Quiesced     bool // leads, and has stopped Raft's timers because the shard is idle
	// Age is an upper bound of the state's age, as far as the replica knows by itself; see [katakv.Served].
	Age time.Duration
}

// Status returns the replica's position. Between passes, Last includes every entry that Raft has.
func (r *Replica) Status() Status {
	s := r.raft.BasicStatus()
	return Status{
		Vote: katakv.ReplicaID(s.GetVote()), Commit: katakv.Index(s.GetCommit()), Last: katakv.Index(r.window.last()),
		WindowBytes: r.window.bytes, Pending: len(r.proposals.numbered), Installing: r.snapshots.installing,
		Quiesced: r.Quiesced(), Age: r.reads.fresh.age(r.now().Monotonic),
	}
}

// Submit accepts a request. It is refused at once if only a leader may answer it and this replica does not lead, or if
// this replica has no state or is quarantined.
func (r *Replica) Submit(req *Request, out *Output) {
	invariant.Check(req.Shard == r.shard, "request for %v submitted to %v", req.Shard, r.shard)
	writes := req.Writes()
	r.traceTaken(req)
	switch {
	case r.Empty(), r.quarantined:
		out.Completions = append(out.Completions, Completion{Request: req, Err: r.notLeader()})
	case req.Read.Anywhere() && !writes:
		r.submitLocal(req)
	case !r.leads:
		out.Completions = append(out.Completions, Completion{Request: req, Err: r.notLeader()})
	case writes:
		r.proposals.queue = append(r.proposals.queue, req)
		r.endHoldFor(req)
		r.thawFor(req)
	default:
		r.freezeFor(req)
		r.reads.queue = append(r.reads.queue, read{Request: req, prepared: r.holdWrites(req, out)})
	}
}

// Tick advances Raft's timers by one tick, unless they are stopped, and ends what has waited for too long.
func (r *Replica) Tick() {
	r.proposals.stalled = false
	r.committed.due = len(r.committed.messages) > 0
	if !r.timersStand() {
		r.excuseFollowers()
		r.raft.Tick()
	}
	r.boundTransfer()
	r.members.ticksSinceChange++
	r.revoke()
	r.refuseOverdue()
	r.refuseUnheard()
	r.retryReserved()
	r.endWaits()
	for _, q := range r.reads.tick(r.now().Monotonic) {
		r.answered = append(r.answered, r.referToLeader(q))
	}
}

// timersStand reports whether Raft's timers are stopped. A follower's timer starts elections, which a promise forbids;
// a leader's sends heartbeats, which an idle shard does not need.
func (r *Replica) timersStand() bool {
	if r.leads {
		return r.mayQuiesce()
	}
	return r.WithholdsVote()
}

// HasWork reports whether Collect would do something.
func (r *Replica) HasWork() bool {
	if r.snapshots.installing {
		return len(r.answered) > 0
	}
	return r.committed.due || r.mayChange() || r.maySplit() || r.mayChangeHistory() ||
		(len(r.proposals.queue) > 0 && !r.proposals.stalled && r.mayEvaluate()) || r.expires() || r.claimsDue() ||
		(r.reads.startable() && r.mayAsk()) ||
		len(r.answered) > 0 || len(r.replies) > 0 ||
		(len(r.followed.withheld) > 0 && !r.WithholdsVote()) || r.raft.HasReady() ||
		r.reads.statusOverdue(r.now().Monotonic) || r.looksForUnfinished()
}

// Collect proposes what waits, drains Raft's Ready into out, and applies committed entries to w. While a snapshot is
// being installed it does nothing.
func (r *Replica) Collect(w *kv.Writer, out *Output) error {
	if r.snapshots.installing {
		return nil
	}
	r.stepWithheld()
	if err := r.reportUnfinished(out); err != nil {
		return err
	}
	if err := r.proposeHistory(); err != nil {
		return err
	}
	if r.committed.due || r.leads || r.snapshots.received != nil || r.reads.waiting(r.state.Meta().Applied) {
		if err := r.applyWaiting(w); err != nil {
			return err
		}
	}
	r.proposeMembers()
	r.refuseParts()
	if err := r.propose(); err != nil {
		return err
	}
	r.proposeSplit()
	r.ask(out)
	if !r.raft.HasReady() {
		return nil
	}
	rd := r.raft.Ready()
	for _, s := range rd.ReadStates {
		r.finishRound(s.RequestCtx, katakv.Index(s.Index))
	}
	var votes []*raftpb.Message
	for _, m := range rd.Messages {
		if m.GetType() == raftpb.MsgVote {
			votes = append(votes, m)
			continue
		}
		if err := r.handle(m, w, out); err != nil {
			return err
		}
	}
	r.proposals.unlogged = 0
	r.noteChange()
	r.traceReady(rd.Messages)
	// Raft lets a candidate ask for votes before its own term is on disk, since its own vote does not count until then.
	// That is not safe: elected by the others, it could lead, crash, forget the term, and be elected in the same term
	// again by the same votes, with another log. So requests for votes wait for the disk.
	r.await(votes, out)
	invariant.Check(len(r.proposals.unnumbered) == 0, "%v: a proposal of term %d has no entry", r.shard, r.term)
	if rd.SoftState != nil || rd.HardState != nil {
		r.noteLeadership(out)
	}
	r.probes = false
	return nil
}

// ask begins a round for the reads and questions that wait, if there are any. In a round, a leader confirms that it
// still leads, and a follower asks its leader for the commit index.
func (r *Replica) ask(out *Output) {
	if !r.mayAsk() {
		return
	}
	context, ok := r.reads.next(r.now().Monotonic)
	switch {
	case !ok:
		return
	case r.leads:
		r.confirmLeadership(context)
	default:
		r.askLeader(context, out)
	}
	r.traceRound()
}

// mayAsk reports whether a round may begin: a leader must be able to confirm its leadership, a follower must know its
// leader.
func (r *Replica) mayAsk() bool {
	if r.leads {
		return r.mayConfirm()
	}
	return r.leader != 0
}

// confirmLeadership makes sure that this replica still leads, by its lease or by asking a quorum. On success, confirmed
// is called with the present commit index, both for the leader's own reads and for the questions of other members.
func (r *Replica) confirmLeadership(context []byte) {
	if r.hasLease() {
		r.sendCommitToAskers()
		r.finishRound(context, katakv.Index(r.raft.BasicStatus().GetCommit()))
		return
	}
	r.wantAcknowledgements()
	r.raft.ReadIndex(context)
}

// mayConfirm reports whether this replica leads and has applied an entry of its own term. Before that, its commit index
// can be behind what earlier leaders acknowledged. Raft checks that too, except in a group with a single voter, whose
// commit index can be behind its log after a restart.
func (r *Replica) mayConfirm() bool { return r.leads && r.current() }

// current reports whether an entry of the present term is applied here.
func (r *Replica) current() bool { return r.state.Meta().AppliedTerm == r.term }

// noteClocks records the shard's clocks after they may have moved. Later stamps are measured from them.
func (r *Replica) noteClocks() { r.clocks.note(r.state.Meta(), r.now()) }

// now returns the present time, or zero in tests without time.
func (r *Replica) now() Time {
	if r.cfg.Now == nil {
		return Time{}
	}
	return *r.cfg.Now
}

// handle acts on one message of a Ready.
func (r *Replica) handle(m *raftpb.Message, w *kv.Writer, out *Output) error {
	switch m.GetType() {
	case raftpb.MsgStorageAppend:
		r.handleAppend(m, out)
	case raftpb.MsgStorageApply:
		return r.handleApply(m, w)
	case raftpb.MsgSnap:
		r.handleSend(m, out)
	case raftpb.MsgApp:
		if !r.onlyCommit(m) {
			out.Messages = append(out.Messages, Outgoing{Shard: r.shard, Message: m})
		}
	case raftpb.MsgHeartbeat:
		r.noteCommon()
		m.Index = new(r.window.common)
		out.Messages = append(out.Messages, Outgoing{Shard: r.shard, Message: m})
	case raftpb.MsgReadIndex:
		// Raft forwards its read index request when it no longer leads. It is dropped here: the reads that caused it
		// are refused with the end of the leadership, or ask the new leader in another round.
	default:
		out.Messages = append(out.Messages, Outgoing{Shard: r.shard, Message: m})
	}
	return nil
}

// Installing reports whether the engine is installing a snapshot.
func (r *Replica) Installing() bool { return r.snapshots.installing }

// SetWindowBytes changes the budget for log entries in memory.
func (r *Replica) SetWindowBytes(budget int) { r.cfg.WindowBytes = budget }
