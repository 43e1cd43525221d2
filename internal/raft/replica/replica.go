package replica

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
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
)

// fullBriefBytes is the [kv.CommandMemory.BriefBytes] of a node with 1 GiB of memory, for which the limits are made.
const fullBriefBytes = 1 << 20

// scaled lowers a limit in proportion if the node has less memory.
func (c *Config) scaled(limit int) int {
	return limit / fullBriefBytes * min(cmp.Or(c.CommandMemory.BriefBytes, fullBriefBytes), fullBriefBytes)
}

// Config holds the settings of a replica.
type Config struct {
	Engine engine.Engine
	// Loader, unless nil, lets requests wait for the disk outside the core: see [WarmUp].
	Loader engine.Loader
	// ElectionTicks and HeartbeatTicks are Raft's timers in ticks.
	ElectionTicks, HeartbeatTicks int
	// WindowBytes is the budget for log entries in memory. Only entries that are not applied yet, or are being written
	// to the RetentionDisk, may exceed it; see also [Replica.SetWindowLimit].
	WindowBytes int
	// RetentionDisk takes older entries that a member lacks; nil: that member gets a snapshot.
	RetentionDisk RetentionDisk
	// MaySnapshot reports whether another outgoing snapshot may start now; nil: always.
	MaySnapshot func() bool
	// Boot counts the node's starts.
	Boot katakv.BootID
	// Seed is the random number from which the ids of timelines are derived. It must differ at each start of the node,
	// also when the node starts from the same disk snapshot again.
	Seed uint64
	// Warn receives warnings; nil drops them.
	Warn func(message string)
	// Busy, unless nil, is called during a pass that evaluates a large command or applies a large entry. The core
	// may then be silent for grace.
	Busy func(grace time.Duration)
	// Scripts supervises the scripts that a leader evaluates; nil: they have fixed limits.
	Scripts command.ScriptSupervisor
	// Backlog, unless nil, returns the indexed keys while their writes must wait for the search indexes, and else nil.
	Backlog func(katakv.ShardID) *dirtykeys.Filter
	// SubkeyCache is where a leader caches subkeys of collections; nil: it caches none.
	SubkeyCache *subkeycache.Pool
	// Congested, unless nil, reports whether writes must wait because earlier ones still fill the node's memory.
	Congested func() bool
	// Proposed, unless nil, is shared by the replicas of a core.
	Proposed *Proposed
	// CommandMemory limits the memory of commands.
	CommandMemory kv.CommandMemory
	// Accesses is [kv.ShardState.Accesses].
	Accesses kv.AccessReporter
	// Now points to the present time, which the core keeps up to date; nil in tests without time.
	Now *Time
	// Grants are the lease grants between this node and others.
	Grants Grants
	// AwaitClocks makes a leader evaluate no writes until this node has compared its wall clock with those of others.
	AwaitClocks bool
	// Leases lets a leader answer strong reads without asking a quorum, while it has the lease grants of a majority.
	Leases bool
	// ReadLeases is where a leader publishes its read lease; nil: all reads go through the core.
	ReadLeases ReadLeases
	// Subscribers counts the receivers of the messages that scripts publish; nil: there are none.
	Subscribers command.Subscriptions
}

// now returns the present time, or zero in tests without time.
func (c *Config) now() Time {
	if c.Now == nil {
		return Time{}
	}
	return *c.Now
}

func (c *Config) warn(message string) {
	if c.Warn != nil {
		c.Warn(message)
	}
}

// Replica is one member of one shard. It calls its components in the right order, and applies the log. See the package
// comment for how the core drives it.
type Replica struct {
	cfg    Config
	target Members // what the cluster map wants
	raft   raftNode
	clocks clocks

	// Components that the core calls too. They point to each other, and must not be copied.
	Election  Election
	Lease     Lease
	Handover  Handover
	Snapshots Snapshots
	Retention Retention
	Audit     Auditor
	History   History
	Pause     WritePause

	pins       pins
	writes     writePath
	reads      readPath
	members    membership
	split      splitter
	quiescence quiescence
	resends    resendFilter
	trace      tracer

	committed  committed
	written    written
	unfinished unfinished
	events     []keyevent.Event // until the next Finish
	// probes is set when a follower has answered a heartbeat since the last Collect. An empty append may then be Raft's
	// probe for lost messages, and must be sent.
	probes bool
}

// New builds a replica from what the engine and the log hold: state is its state, recovered what the log has of it
// (nil: nothing). If the log does not contain the applied entry of state, it begins anew after that entry, and the
// vote is kept. New returns an error if entries are missing between the state and the beginning of the log: the engine
// has then lost what it had made durable.
func New(
	cfg Config, shard katakv.ShardID, state *kv.ShardState, recovered *raftlog.RecoveredReplica,
) (*Replica, error) {
	meta := state.Meta()
	state.Memory, state.Accesses, state.Subscribers = cfg.CommandMemory, cfg.Accesses, cfg.Subscribers
	r := &Replica{cfg: cfg, raft: raftNode{shard: shard, id: meta.Replica, state: state}}
	r.connect()
	// Round numbers differ at each start, so that a late response to the previous process confirms no read.
	r.reads.pending.context = cfg.Boot.Numbers()
	// Only the clock for key expiry may jump to the wall clock; the one for request ids never does.
	r.clocks.keys.leaps = true
	r.recordClocks()
	if err := checkNoLogGap(recovered, meta.Applied); err != nil {
		return nil, fmt.Errorf("start %v of %v: %w", meta.Replica, shard, err)
	}
	r.raft.restoreLog(recovered)
	r.split.findSplit(r.raft.window.entries)
	r.raft.window.initialConf = meta.ConfState

	rn, err := raft.NewRawNode(&raft.Config{
		ID:                        uint64(meta.Replica),
		ElectionTick:              cfg.ElectionTicks,
		HeartbeatTick:             cfg.HeartbeatTicks,
		Storage:                   &r.raft.window,
		Applied:                   uint64(meta.Applied),
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             maxAppendBytes,
		MaxCommittedSizePerReady:  uint64(cfg.scaled(maxApplyBytes)),
		MaxUncommittedEntriesSize: maxUncommittedBytes + katakv.MaxEntryBytes, // see hasCapacityFor
		MaxInflightMsgs:           maxInflightAppends,
		MaxInflightBytes:          uint64(max(cfg.scaled(maxInflightBytes), maxAppendBytes)),
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		Logger:                    &raftLogger{prefix: fmt.Sprintf("%v %v: ", shard, meta.Replica), warn: cfg.Warn},
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
	})
	if err != nil {
		return nil, fmt.Errorf("start %v of %v: %w", meta.Replica, shard, err)
	}
	r.raft.RawNode = rn
	return r, nil
}

// connect builds the replica's components and wires them together. Each calls only those that are built before it. The
// queues of writes and reads are plain data, which earlier components use too.
func (r *Replica) connect() {
	cfg, n, target, proposals := &r.cfg, &r.raft, &r.target, &r.writes.proposals
	r.trace = tracer{cfg: cfg, raft: n}
	r.quiescence = quiescence{raft: n}
	r.resends = resendFilter{raft: n, sent: map[katakv.ReplicaID]sentEntries{}}
	r.Audit = Auditor{cfg: cfg, raft: n}
	r.Election = Election{cfg: cfg, raft: n, target: target}
	r.Lease = Lease{
		cfg: cfg, raft: n, quiescence: &r.quiescence,
		acknowledged: map[katakv.ReplicaID]acknowledgement{}, requested: map[katakv.ReplicaID]wire.GrantSeries{},
	}
	r.Handover = Handover{cfg: cfg, raft: n, lease: &r.Lease, quiescence: &r.quiescence}
	r.members = membership{raft: n, lease: &r.Lease, target: target}
	r.Snapshots = Snapshots{cfg: cfg, raft: n, members: &r.members, sending: map[katakv.ReplicaID]bool{}}
	r.Retention = Retention{cfg: cfg, raft: n}
	n.window.takeSnapshot = r.Snapshots.take
	r.split = splitter{raft: n, target: target, members: &r.members, proposals: proposals}
	r.Pause = WritePause{cfg: cfg, raft: n, proposals: proposals}
	r.History = History{cfg: cfg, raft: n, target: target, split: &r.split, pause: &r.Pause, proposals: proposals}
	r.pins = pins{cfg: cfg}
	r.writes = writePath{
		cfg: cfg, raft: n, target: target, clocks: &r.clocks, lease: &r.Lease,
		members: &r.members, split: &r.split, pause: &r.Pause, pins: &r.pins, reads: &r.reads.pending,
	}
	r.reads = readPath{
		cfg: cfg, raft: n, clocks: &r.clocks, lease: &r.Lease, trace: &r.trace, writes: &r.writes,
		pause: &r.Pause, pins: &r.pins, audit: &r.Audit, members: &r.members,
	}
}

// Shard returns the shard's id.
func (r *Replica) Shard() katakv.ShardID { return r.raft.shard }

// ID returns the replica's id.
func (r *Replica) ID() katakv.ReplicaID { return r.raft.id }

// Applied returns the applied index that the engine holds now, or will hold after this pass.
func (r *Replica) Applied() katakv.Index { return r.raft.applied() }

// Status describes a replica's position in its log, for reports.
type Status struct {
	Vote         katakv.ReplicaID // for whom it voted in its present term; zero: nobody
	Commit, Last katakv.Index
	WindowBytes  int  // memory held for log entries
	Pending      int  // entries proposed here whose fate is not known yet
	Installing   bool // the engine installs a snapshot: state and log are between two positions
	Quiesced     bool // leads, and has stopped Raft's timers because the shard is idle
	// Elections counts those that the replica has started since it was loaded, without transfers of leadership.
	Elections uint64
	// Age is an upper bound of the state's age, as far as the replica knows by itself; see [katakv.Served].
	Age time.Duration
}

// Status returns the replica's position. Between passes, Last includes every entry that Raft has.
func (r *Replica) Status() Status {
	s := r.raft.BasicStatus()
	return Status{
		Vote:   katakv.ReplicaID(s.GetVote()),
		Commit: katakv.Index(s.GetCommit()), Last: katakv.Index(r.raft.window.last()),
		WindowBytes: r.raft.window.bytes, Pending: len(r.writes.proposals.numbered), Installing: r.Snapshots.installing,
		Quiesced: r.Quiesced(), Elections: r.Election.started, Age: r.reads.pending.fresh.age(r.cfg.now().Monotonic),
	}
}

// Submit queues a request for the next pass: a write for evaluation, and a read for its read barrier. It is refused at
// once if only a leader may answer it and this replica does not lead, or if this replica has no state or is
// quarantined.
func (r *Replica) Submit(req *Request, out *Output) {
	invariant.Check(req.Shard == r.raft.shard, "request for %v submitted to %v", req.Shard, r.raft.shard)
	writes := req.Writes()
	r.trace.taken(req)
	abandoned := req.warming && req.cancelled
	req.warming = false
	switch {
	case abandoned:
		out.refuse(req, errDisconnected)
	case r.Empty(), r.raft.quarantined:
		out.refuse(req, r.raft.notLeader())
	case req.Read.Anywhere() && !writes:
		r.reads.submitLocal(req)
	case !r.raft.leads:
		out.refuse(req, r.raft.notLeader())
	case req.Provisional && !writes && slices.ContainsFunc(req.Operations, listsKeys):
		r.reads.pending.queueFork(req)
	case writes, req.Provisional:
		r.writes.proposals.enqueue(req, r.cfg.now().Monotonic)
		// A pause for a restore point or a consistent snapshot must not make this write miss its deadline.
		r.Pause.endHoldFor(req)
		r.Pause.thawFor(req)
		r.pins.met(req)
	default:
		// The requests that begin such pauses are strong reads. For any other read, these calls do nothing.
		r.Pause.freezeFor(req)
		r.pins.holdFor(req, r.raft.nextIndex()-1, r.writes.proposals.queue)
		q := read{Request: req, prepared: r.Pause.holdWrites(req, out)}
		r.reads.pending.queue = append(r.reads.pending.queue, q)
	}
}

// Tick advances Raft's timers by one tick, unless a lease grant or quiescence has stopped them. It also handles the
// replica's own timeouts: of a leadership transfer, queued writes, blocked clients and waiting reads.
func (r *Replica) Tick() {
	// In the next pass, a leader tries again to propose, and a follower applies the committed entries that it has
	// buffered.
	r.raft.refusing = false
	r.committed.due = len(r.committed.messages) > 0
	if !r.timersStopped() {
		r.excuseFollowers()
		r.raft.Tick()
	}
	r.Handover.boundTransfer()
	r.members.ticksSinceChange++
	r.Election.revoke()
	r.writes.reportBacklog()
	r.writes.proposals.absent.ticks--
	r.writes.refuseOverdue()
	r.writes.refuseWithoutQuorum()
	r.writes.retryReserved()
	r.writes.endWaits()
	r.pins.tick()
	for _, q := range r.reads.pending.tick(r.cfg.now().Monotonic) {
		r.writes.answered = append(r.writes.answered, r.reads.referToLeader(q))
	}
}

// timersStopped reports whether Raft's timers are stopped. A follower's timer starts elections, which a lease grant
// forbids; a leader's sends heartbeats, which an idle shard does not need.
func (r *Replica) timersStopped() bool {
	if r.raft.leads {
		return r.quiescence.mayQuiesce(r.mustStayAwake())
	}
	return r.Election.WithholdsVote()
}

// HasWork reports whether a pass would do something for this replica, so that the core must schedule it. While a Raft
// snapshot is being installed, only finished replies count, since everything else waits.
func (r *Replica) HasWork() bool {
	if r.Snapshots.installing {
		return len(r.writes.answered) > 0
	}
	return r.committed.due || r.members.mayChange() || r.split.due(r.writes.evaluator) || r.History.due() ||
		r.writes.hasWork() || r.writes.searchDue() || r.reads.postponed ||
		(r.reads.pending.startable() && r.reads.mayBeginRound()) ||
		len(r.writes.answered) > 0 || len(r.raft.outbox) > 0 ||
		(len(r.Election.followed.withheld) > 0 && !r.Election.WithholdsVote()) || r.raft.HasReady() ||
		r.reads.pending.statusOverdue(r.cfg.now().Monotonic) || r.looksForUnfinished()
}

// Collect is the first half of a pass for this replica. It proposes queued writes and internal entries, begins a read
// index round, and drains Raft's Ready: log updates and messages go to out, and committed entries are applied to w. The
// core then commits w and calls Finish. While a snapshot is being installed it does nothing.
func (r *Replica) Collect(w *kv.Writer, out *Output) error {
	if r.Snapshots.installing {
		return nil
	}
	r.Election.stepWithheld()
	r.reportUnfinished(out)
	if err := r.History.propose(); err != nil {
		return err
	}
	// Entries that a follower has let wait are applied after a tick, or as soon as something depends on them.
	if r.committed.due || r.raft.leads || r.Snapshots.received != nil || r.reads.pending.waiting(r.raft.applied()) {
		if err := r.applyWaiting(w); err != nil {
			return err
		}
	}
	if r.HasUnsavedKeyCounts() {
		w.SaveKeyCounts(r.raft.state)
	}
	r.members.propose()
	if err := r.writes.propose(); err != nil {
		return err
	}
	r.split.propose(r.writes.evaluator)
	r.reads.beginRound(out)
	if !r.raft.HasReady() {
		return nil
	}
	// Storage is asynchronous: Ready asks for appends and applies with messages, and each carries the responses to
	// deliver when it is done. Raft hands out a committed entry only once it is synced here too, so applying never
	// takes the engine beyond the local log.
	rd := r.raft.Ready()
	for _, s := range rd.ReadStates {
		r.reads.finishRound(s.RequestCtx, katakv.Index(s.Index))
	}
	for _, m := range rd.Messages {
		if m.GetType() == raftpb.MsgVote {
			r.raft.outbox = append(r.raft.outbox, m) // Finish makes it wait for the disk
			continue
		}
		if err := r.handle(m, w, out); err != nil {
			return err
		}
	}
	r.raft.unlogged = 0 // the window has all proposals now
	r.members.recordChangeIndex()
	r.trace.ready(rd.Messages, r.writes.proposals.numbered)
	invariant.Check(len(r.writes.proposals.unnumbered) == 0, "%v: a proposal of term %d has no entry",
		r.raft.shard, r.raft.term)
	if rd.SoftState != nil || rd.HardState != nil {
		r.updateLeadership(out)
	}
	r.probes = false // empty appends are suppressed again, until a follower next answers a heartbeat
	return nil
}

// recordClocks records the shard's clocks after they may have moved. Later stamps are measured from them.
func (r *Replica) recordClocks() { r.clocks.record(r.raft.state.Meta(), r.raft.term, r.cfg.now()) }

// handle dispatches one message of Raft's Ready. With asynchronous storage, Raft also uses messages to ask for log
// appends and for applying entries. Messages for other members go to out, except redundant appends: those that carry
// only a commit index, or that the resend filter drops.
func (r *Replica) handle(m *raftpb.Message, w *kv.Writer, out *Output) error {
	switch m.GetType() {
	case raftpb.MsgStorageAppend:
		r.handleAppend(m, out)
	case raftpb.MsgStorageApply:
		return r.handleApply(m, w)
	case raftpb.MsgSnap:
		r.Snapshots.handleSend(m, out)
	case raftpb.MsgApp:
		if !r.onlyCommit(m) && r.resends.filter(m) {
			out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: m})
		}
	case raftpb.MsgHeartbeat:
		// Raft leaves Index unused in heartbeats. It carries the index up to which followers may free their entries.
		r.Retention.updateCommon()
		m.Index = new(r.raft.window.common)
		out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: m})
	case raftpb.MsgReadIndex:
		// Raft forwards its read index request when it no longer leads. It is dropped here: the reads that caused it
		// are refused with the end of the leadership, or ask the new leader in another round.
	default:
		out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: m})
	}
	return nil
}

// SetWindowBytes changes the budget for log entries in memory.
func (r *Replica) SetWindowBytes(budget int) { r.cfg.WindowBytes = budget }

// SetWindowLimit lets the log entries in memory exceed Config.WindowBytes, up to limit bytes, while a member still
// lacks them. It reports whether the limit has fallen below what is held, so that a pass should drop entries.
func (r *Replica) SetWindowLimit(limit int) (trim bool) {
	limit = max(limit, r.cfg.WindowBytes)
	trim = limit < min(r.Retention.windowLimit, r.raft.window.bytes)
	r.Retention.windowLimit = limit
	return trim
}

// WindowBytes returns the memory held for log entries.
func (r *Replica) WindowBytes() int { return r.raft.window.bytes }

// Slots returns the slots of this replica's shard; nil for the meta shard.
func (r *Replica) Slots() *slot.Range { return r.raft.slots() }

// Voters returns the voters by id. Of a joint configuration it returns the incoming ones.
func (r *Replica) Voters() []katakv.ReplicaID {
	return replicaIDs(r.raft.conf().GetVoters())
}

// Empty reports whether this replica has no state yet. It then refuses all requests.
func (r *Replica) Empty() bool { return r.raft.state.Meta().Empty() }
