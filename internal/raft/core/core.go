package core

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
	"github.com/katakv/katakv/internal/store/quota"
	"github.com/katakv/katakv/internal/store/raftlog"
	"github.com/katakv/katakv/internal/store/space"
)

// Defaults and limits.
const (
	// DefaultElectionTicks and DefaultHeartbeatTicks are Raft's timers: a follower that hears no leader campaigns after
	// one to two election timeouts.
	DefaultElectionTicks  = 10
	DefaultHeartbeatTicks = 2

	// DefaultWindowBytes is the memory for log entries that followers may still need, for all shards together.
	DefaultWindowBytes = 64 << 20
	// minReplicaWindowBytes is the least memory for log entries of one replica, however many shards share the budget.
	// It holds some twenty small entries.
	minReplicaWindowBytes = 4 << 10

	// DefaultMaxSnapshots bounds the snapshots that one core sends at a time, since each pins engine state.
	DefaultMaxSnapshots = 4

	// maxRounds bounds how often one pass goes over its replicas. Applying entries can cause more work, and new events
	// must not wait for all of it.
	maxRounds = 4
)

// Config configures a core.
type Config struct {
	Self   katakv.NodeID
	Engine engine.Engine
	// Loader is [replica.Config.Loader].
	Loader engine.Loader
	// ElectionTicks and HeartbeatTicks are Raft's timers in ticks; zero means the default.
	ElectionTicks, HeartbeatTicks int
	// WindowBytes bounds the log entries kept in memory for followers; zero means the default.
	WindowBytes int
	// Retention is where older entries are kept for them; nil: nowhere.
	Retention RetentionDisk
	// Cores is the number of the node's cores. They pool their WindowBytes, and divide them by slots. Zero means one.
	Cores int
	// SubkeyCacheBytes bounds the collection subkeys that the leaders cache together; zero means
	// [subkeycache.MaxBytes].
	SubkeyCacheBytes int
	// Congested is [replica.Config.Congested]. Call [Core.Relieved] when it turns false.
	Congested func() bool
	// UnappliedBytes is the memory of all leaders' unapplied entries above which writes wait; zero means no limit. A
	// short command may write very much, so the size of requests does not bound it.
	UnappliedBytes int
	// CommandMemory limits the memory of commands.
	CommandMemory kv.CommandMemory
	// Accesses is [kv.ShardState.Accesses].
	Accesses kv.AccessReporter
	// MaxSnapshots bounds concurrent outgoing snapshots; zero means the default.
	MaxSnapshots int
	// Boot counts the node's starts.
	Boot katakv.BootID
	// Seed is drawn at random at each start of the node: see [replica.Config.Seed].
	Seed uint64
	// OldGrantsUntil is the monotonic time until which lease grants from earlier runs of the node may still be in
	// force. Before it, the node's replicas neither vote nor campaign.
	OldGrantsUntil time.Duration
	// AwaitClocks makes leaders evaluate no writes until SetClockAgreement has reported what a majority's wall clocks
	// show. After a restart, leaders cannot tell by themselves how long the node was down, and keys written then would
	// expire too early.
	AwaitClocks bool
	// Leases lets leaders answer strong reads without asking a majority, as long as the grants of other nodes last.
	Leases bool
	// ReadLeases receives the read leases of replicas, during Pass and other calls. They let readers use the engine
	// without the core; nil means that no reader does.
	ReadLeases replica.ReadLeases
	// Subscribers counts the receivers of the messages that scripts publish; nil: there are none.
	Subscribers command.Subscriptions
	// Owns reports whether this core serves a shard; nil: it serves all.
	Owns func(katakv.ShardID) bool
	// Warn receives warnings; nil drops them.
	Warn func(message string)
	// Busy is [replica.Config.Busy]. It must not block.
	Busy func(grace time.Duration)
	// Scripts is [replica.Config.Scripts].
	Scripts command.ScriptSupervisor
	// Indexes follow the changes of keys; nil: there are none.
	Indexes Indexes
}

func (cfg *Config) setDefaults() {
	cfg.ElectionTicks = cmp.Or(cfg.ElectionTicks, DefaultElectionTicks)
	cfg.HeartbeatTicks = cmp.Or(cfg.HeartbeatTicks, DefaultHeartbeatTicks)
	cfg.WindowBytes = cmp.Or(cfg.WindowBytes, DefaultWindowBytes)
	cfg.MaxSnapshots = cmp.Or(cfg.MaxSnapshots, DefaultMaxSnapshots)
}

// member is a replica with the state that the core keeps about it.
type member struct {
	*replica.Replica
	// dirty is set while the replica is in Core.dirty, to be served by the next round.
	dirty bool
	// skipTicks is set by a tick that finds this replica idle, until something happens to the replica. Ticks skip such
	// replicas, which are most of those on an idle node.
	skipTicks bool
	// servesReads is set while the map names this replica as a voter on this node that may lead. Only then does it
	// answer reads that any replica may answer.
	servesReads bool
	// suspended is set for a data shard while the map is below the minimum feature level. The replica then gets no
	// ticks and no messages, and does not campaign, so nothing is added to its log.
	suspended bool
	// shortOfSpace is set while this replica leads a shard that is short of disk space.
	shortOfSpace bool
	// preferred is the node that should lead the shard.
	preferred katakv.NodeID
	// lastLeader is the last known leader, and silent the number of ticks since its last append or heartbeat.
	lastLeader katakv.ReplicaID
	silent     int
	// campaignDelay is how many ticks beyond an election timeout the leader must be silent before the next campaign.
	campaignDelay int
	// campaigned is the tick of the last campaign.
	campaigned uint64
	// retireAt is the tick from which this replica may try again to transfer its leadership, if it leads but has to
	// leave the shard.
	retireAt uint64
	// slowTransfers is used while this replica leads on a slow node.
	slowTransfers slowTransfers
	// returnedLeadership counts how often this replica has recently transferred the shard to its preferred leader, and
	// returnLeadershipAt is the tick from which it may do so again.
	returnedLeadership int
	returnLeadershipAt uint64
	// splitTick is the tick at which this replica was started after a split; zero if no split made it since the node's
	// start.
	splitTick uint64
	// finding is the result of the last audit while this replica leads, as long as the map may lack it.
	finding *placement.RecordAudit
	// skipElectionTimeout is set while the leader is being replaced without waiting for an election timeout.
	skipElectionTimeout bool
	trouble             troubleReport
}

// Core is the state machine that the package comment describes.
type Core struct {
	cfg         Config
	writer      *kv.Writer
	subkeyCache *subkeycache.Pool

	members map[katakv.ShardID]*member
	ordered []*member // by shard, so that nothing depends on map order
	// reportsWritten is what ReportWritten has set.
	reportsWritten bool
	dirty          []*member
	// proposed is at least the memory of the unapplied entries of all leaders.
	proposed replica.Proposed
	// windowBudget is the memory for the log entries of all replicas; see budgetWindows.
	windowBudget int

	// clusterMap is the newest map, and recovered what the log held, at the start, of replicas for which the engine has
	// no state.
	clusterMap *placement.Map
	recovered  []raftlog.RecoveredReplica
	// destroyed are the replicas whose state was deleted in this pass.
	destroyed []raftlog.ReplicaKey
	// divided are the shards of which a split has made a replica in this pass. freed is set when installing a snapshot
	// may allow creating replicas of shards that were split from its shard: the snapshot has other slots than the state
	// before it, or it was the replica's first one.
	divided []katakv.ShardID
	freed   bool
	// streams counts the snapshots that are being sent, including those of replicas that were destroyed since.
	streams int
	// findings are the map changes that audits ask for. The next effects return them.
	findings []placement.Change
	// troubles are the reports that the next effects return.
	troubles []Trouble
	// failed is the error that the next Pass returns.
	failed error

	// nodeOf maps each member of this core's shards to its node, as the cluster map says.
	nodeOf map[katakv.ReplicaID]katakv.NodeID
	// replicasOn lists the members of this core's shards on each node.
	replicasOn map[katakv.NodeID][]raftlog.ReplicaKey

	now      replica.Time
	clocks   wallClocks
	out      replica.Output
	outboxes outboxes

	seq      uint64 // of the last log batch
	durable  uint64 // of the last one known to be on disk
	awaiting []awaitingBatch

	ticks uint64
	// stalled is set while writes to the Raft log's disk make no progress.
	stalled bool
	// suspects are the nodes that are believed to be dead or unreachable.
	suspects map[katakv.NodeID]bool
	// leaving are the nodes that are shutting down, which may include this one.
	leaving map[katakv.NodeID]bool
	// readdressed is what SetReaddressed has set.
	readdressed []katakv.NodeID
	// full are the nodes whose disks are nearly full, and reserves what is left on them.
	full     map[katakv.NodeID]bool
	reserves map[katakv.NodeID]space.Reserve
	// budgets has the [space.Status.HistoryBudget] of each node.
	budgets map[katakv.NodeID]int64
	// fullChanged is set when full has changed, until a tick has looked at all shards.
	fullChanged bool
	// slow are the nodes that are much slower than their peers.
	slow map[katakv.NodeID]bool
	// busy are the other nodes that report large work.
	busy map[katakv.NodeID]bool
	// reindexing has the shards whose search indexes each node is rebuilding.
	reindexing map[katakv.NodeID][]katakv.ShardID
	// retiring are the replicas that have to leave their shards or are quarantined. They lead only until another
	// replica can.
	retiring map[katakv.ReplicaID]bool
	grants   grants
	// usages are the sizes of all shards, if all databases share one memory limit.
	usages []quota.Usage
}

// awaitingBatch holds the responses that replicas may send once log batch seq is durable.
type awaitingBatch struct {
	seq     uint64
	waiting []replica.Awaiting
}

// New returns a core without replicas.
func New(cfg Config) *Core {
	cfg.setDefaults()
	c := &Core{
		cfg:         cfg,
		writer:      kv.NewWriter(cfg.Engine),
		subkeyCache: subkeycache.NewPool(cmp.Or(cfg.SubkeyCacheBytes, subkeycache.MaxBytes)),
		members:     make(map[katakv.ShardID]*member),
		nodeOf:      make(map[katakv.ReplicaID]katakv.NodeID),
		replicasOn:  make(map[katakv.NodeID][]raftlog.ReplicaKey),
		suspects:    make(map[katakv.NodeID]bool),
		leaving:     make(map[katakv.NodeID]bool),
		full:        make(map[katakv.NodeID]bool),
		reserves:    make(map[katakv.NodeID]space.Reserve),
		budgets:     make(map[katakv.NodeID]int64),
		busy:        make(map[katakv.NodeID]bool),
		slow:        make(map[katakv.NodeID]bool),
		reindexing:  make(map[katakv.NodeID][]katakv.ShardID),
		retiring:    make(map[katakv.ReplicaID]bool),
	}
	c.windowBudget = cfg.WindowBytes
	c.writer.Observe(cfg.Indexes) // the writer records changed keys for the search indexes
	c.grants = grants{core: c, given: make(map[katakv.NodeID]wire.GrantSeries)}
	return c
}

// AddReplicas opens the replicas that the engine holds, with what the log recovered of each. Call it once, before any
// event.
func (c *Core) AddReplicas(shards []katakv.ShardID, recovered []raftlog.RecoveredReplica) error {
	invariant.Check(len(c.members) == 0, "replicas are added once")
	c.recovered = slices.Clone(recovered)
	for _, shard := range shards {
		if err := c.addReplica(shard); err != nil {
			return err
		}
	}
	c.shareWindows() // divides the memory for in-memory logs among the replicas
	return nil
}

// addReplica starts the replica of a shard from its state in the engine, and from what the Raft log held for it at
// startup, if anything. It registers the replica with the core, so that the next pass serves it.
func (c *Core) addReplica(shard katakv.ShardID) error {
	machine, err := kv.Open(c.cfg.Engine, shard)
	if err != nil {
		return fmt.Errorf("open %v: %w", shard, err)
	}
	machine.LoadKeyCounts(c.cfg.Engine)
	var logged *raftlog.RecoveredReplica
	for i := range c.recovered {
		if c.recovered[i].Shard == shard && c.recovered[i].Replica == machine.Meta().Replica {
			logged = &c.recovered[i]
		}
	}
	r, err := replica.New(replica.Config{
		Engine:         c.cfg.Engine,
		Loader:         c.cfg.Loader,
		ElectionTicks:  c.cfg.ElectionTicks,
		HeartbeatTicks: c.cfg.HeartbeatTicks,
		WindowBytes:    c.windowBytes(),
		RetentionDisk:  retentionDisk{c},
		MaySnapshot:    c.maySnapshot,
		Boot:           c.cfg.Boot,
		Seed:           c.cfg.Seed,
		Warn:           c.cfg.Warn,
		Busy:           c.cfg.Busy,
		Scripts:        c.cfg.Scripts,
		Backlog:        c.backlog,
		SubkeyCache:    c.subkeyCache,
		CommandMemory:  c.cfg.CommandMemory,
		Accesses:       c.cfg.Accesses,
		Congested:      c.congested,
		Proposed:       &c.proposed,
		Now:            &c.now,
		Grants:         &c.grants,
		AwaitClocks:    c.cfg.AwaitClocks,
		Leases:         c.cfg.Leases,
		Subscribers:    c.cfg.Subscribers,
		ReadLeases:     c.cfg.ReadLeases,
	}, shard, machine, logged)
	if err != nil {
		return err
	}
	// What stays in recovered are logs without a running replica: see forgetOrphans.
	c.recovered = slices.DeleteFunc(c.recovered, func(found raftlog.RecoveredReplica) bool {
		return found.Shard == shard && found.Replica == r.ID()
	})
	r.SetUsages(c.usages) // the sizes of all shards, for eviction under a shared memory limit
	m := &member{Replica: r}
	c.members[shard] = m
	c.replicasChanged() // notifies the search indexer
	at, _ := slices.BinarySearchFunc(c.ordered, m, byShard)
	c.ordered = slices.Insert(c.ordered, at, m)
	c.markDirty(m)
	return nil
}

// maySnapshot reports whether a leader may take another Raft snapshot for a follower within Config.MaxSnapshots.
// Besides the running streams, it counts snapshots that are taken but not yet handed over for sending, since many
// replicas may take one in the same pass.
func (c *Core) maySnapshot() bool {
	n := c.streams + len(c.out.Sends)
	for _, m := range c.ordered {
		if m.Snapshots.HoldsView() {
			n++
		}
	}
	return n < c.cfg.MaxSnapshots
}

// markDirty schedules a replica for the next round of a pass, which serves only replicas that may have work.
func (c *Core) markDirty(m *member) {
	m.skipTicks = false
	if !m.dirty {
		m.dirty = true
		c.dirty = append(c.dirty, m)
	}
}

// Submit passes a request to this node's replica of its shard. The core keeps the request until the effects of a later
// pass return its completion. If req.Cancels is set, Submit cancels that earlier request instead.
func (c *Core) Submit(req *replica.Request) {
	m, ok := c.members[req.Shard]
	if req.Cancels != nil {
		if ok {
			m.Cancel(req.Cancels)
			c.markDirty(m)
		}
		return
	}
	// A learner or a quarantined replica, or one that is being removed, must not serve follower reads.
	if !ok || (req.Read.Anywhere() && !m.servesReads) {
		c.out.Completions = append(c.out.Completions, replica.Completion{
			Request: req,
			Err:     katakv.Errorf(katakv.CodeNotLeader, "this node has no replica of %v: use another node", req.Shard),
		})
		return
	}
	// A standby or read-only cluster refuses writes.
	if err := c.refusal(req); err != nil {
		c.out.Completions = append(c.out.Completions, replica.Completion{Request: req, Err: err})
		return
	}
	c.updateShortage(m) // a shard that is short of disk space restricts writes
	m.Submit(req, &c.out)
	c.markDirty(m)
}

// ResumeWrites ends the short pause in which the leader of a shard proposes no writes while a restore point is taken.
func (c *Core) ResumeWrites(shard katakv.ShardID) {
	if m := c.members[shard]; m != nil {
		m.Pause.ResumeWrites()
		c.markDirty(m)
	}
}

// ReportWritten sets whether passes report the keys that leaders here write, in Effects.Written. Client-side caching
// needs those reports to invalidate keys.
func (c *Core) ReportWritten(wanted bool) {
	c.reportsWritten = wanted
	for _, m := range c.ordered {
		m.ReportWritten(wanted)
		c.markDirty(m)
	}
}

// Receive passes the Raft messages from a peer node to their replicas. It drops messages for replicas that are not
// here, and those whose sending replica is not on that node according to the cluster map.
func (c *Core) Receive(from katakv.NodeID, batch *wire.RaftBatch) {
	for i := range batch.Items {
		item := &batch.Items[i]
		m, ok := c.members[item.Shard]
		if !ok || m.suspended || c.nodeOf[katakv.ReplicaID(item.Message.GetFrom())] != from {
			continue
		}
		// A leader that steps down announces that with a revocation, which Raft never sees. If no election is under way
		// yet, the designated successor campaigns without waiting for an election timeout.
		if revokes, vacant := m.Election.HandleRevocation(item.Message); revokes {
			if vacant {
				c.campaignAtOnce(m, katakv.ReplicaID(item.Message.GetFrom()))
			}
			c.markDirty(m)
			continue
		}
		if m.Step(item.Message, item.Series) {
			m.heard(item.Message.GetType()) // an append or heartbeat shows that the leader is alive
			c.markDirty(m)
		}
	}
}

// LogDurable reports that all log batches up to seq are synced. It releases the Raft messages that had to wait for
// that, such as acknowledgements of appends and votes.
func (c *Core) LogDurable(seq uint64) {
	if seq > c.seq {
		invariant.Check(false, "log batch %d is durable, but only %d were issued", seq, c.seq)
	}
	c.durable = max(c.durable, seq)
	n := 0
	// Responses are released in the order of their batches, which Raft requires of asynchronous storage.
	for n < len(c.awaiting) && c.awaiting[n].seq <= seq {
		c.deliver(c.awaiting[n].waiting)
		c.awaiting[n] = awaitingBatch{}
		n++
	}
	c.awaiting = c.awaiting[n:]
}

// deliver gives replicas the Raft responses that waited for a log sync, to be sent or handled now. It skips replicas
// that were destroyed since, even if their shard has a new replica here.
func (c *Core) deliver(waiting []replica.Awaiting) {
	for i := range waiting {
		a := &waiting[i]
		if m := c.members[a.Replica.Shard()]; m != nil && m.Replica == a.Replica {
			a.Replica.Durable(a, &c.out)
			c.markDirty(m)
		}
	}
}

// PeerUnreachable reports that messages to a node were lost. Raft then probes the members there before it streams
// entries to them again.
func (c *Core) PeerUnreachable(node katakv.NodeID) {
	for _, p := range c.replicasOn[node] {
		m := c.members[p.Shard]
		m.skipTicks = false
		m.Unreachable(p.Replica)
	}
}

// SnapshotReceived passes a Raft snapshot, which a peer has sent and which is staged on disk, to its replica. The core
// owns staged from here on. It aborts the snapshot if the replica is not here, the sending replica is not on that node,
// or another local replica still holds some of the snapshot's slots, as before it has applied a split.
func (c *Core) SnapshotReceived(
	from katakv.NodeID, shard katakv.ShardID, message *raftpb.Message, staged replica.Installation,
) {
	m, ok := c.members[shard]
	if !ok || m.suspended || c.nodeOf[katakv.ReplicaID(message.GetFrom())] != from ||
		inventory.CheckFree(c.cfg.Engine, shard, staged.Slots()) != nil {
		staged.Abort()
		return
	}
	m.Snapshots.Received(message, staged)
	c.markDirty(m)
}

// SnapshotInstalled reports that a Raft snapshot from Effects.Installs is durable in the engine, so that its replica
// continues from that state. If the cluster map has removed the replica meanwhile, it is destroyed now.
func (c *Core) SnapshotInstalled(shard katakv.ShardID) error {
	m := c.members[shard]
	c.markDirty(m)
	before, first := m.Slots(), m.Empty()
	if err := m.SnapshotInstalled(&c.out); err != nil {
		return err
	}
	c.replicasChanged() // notifies the search indexer
	// The snapshot may be from after a split that this replica has missed. The replica of the split-off shard could not
	// be created while this one held its slots, or had no state yet.
	c.freed = c.freed || before != nil && (first || *before != *m.Slots())
	if c.superseded(shard, m.ID()) {
		return c.reconcile() // a replica is not destroyed while it installs a snapshot
	}
	return nil
}

// SnapshotSent reports whether a snapshot from Effects.Sends was sent completely.
func (c *Core) SnapshotSent(shard katakv.ShardID, to katakv.ReplicaID, ok bool) {
	c.streams--
	if m := c.members[shard]; m != nil { // else it was destroyed meanwhile
		m.Snapshots.Sent(to, ok)
		c.markDirty(m)
	}
}

// HasWork reports whether a pass would do something.
func (c *Core) HasWork() bool {
	return c.failed != nil || len(c.destroyed) > 0 || len(c.findings) > 0 || len(c.troubles) > 0 || c.freed ||
		len(c.dirty) > 0 || len(c.out.Messages) > 0 || len(c.out.Completions) > 0 || len(c.out.Updates) > 0 ||
		len(c.out.Retentions) > 0
}

// Pass does all recorded work and returns what the caller must do. After an error the node must stop: the engine
// failed, or an entry cannot be decoded.
func (c *Core) Pass() (Effects, error) {
	if c.failed != nil {
		return Effects{}, c.failed
	}
	// A round can cause more work. What is left after maxRounds sets Effects.More, so that new events get their turn.
	for round := 0; round < maxRounds && len(c.dirty) > 0 && !c.out.Exhausted; round++ {
		if err := c.round(); err != nil {
			return Effects{}, err
		}
	}
	return c.effects(), nil
}

// round serves all dirty replicas in three steps: each proposes and applies entries (Collect), the engine commits one
// batch for all, and each answers its requests (Finish).
func (c *Core) round() error {
	batch := c.dirty
	c.dirty = nil
	for _, m := range batch {
		m.dirty, m.skipTicks = false, false // a tick may have set skipTicks after the replica was marked dirty
		if err := m.Collect(c.writer, &c.out); err != nil {
			return err
		}
		m.Snapshots.DropUnaccepted() // aborts a received snapshot that Raft has not accepted
	}
	// Invariant: no replica answers for an entry before the engine shows its effects. Finish releases replies, runs
	// reads and publishes read leases, so it must follow the commit: otherwise a client could miss its own acknowledged
	// write. The commit is not synced. The entries are durable in the logs of a majority, and a restart applies them
	// again.
	if err := c.writer.Commit(); err != nil {
		return fmt.Errorf("commit to the state engine: %w", err)
	}
	c.divided = append(c.divided, c.writer.Splits()...) // new shards, whose replicas start once the engine is durable
	for _, m := range batch {
		m.Finish(&c.out)
		if m.HasWork() {
			c.markDirty(m)
		}
	}
	c.recountProposed()
	// If no log batch is on its way to the disk, the responses have nothing to wait for.
	if len(c.out.Updates) == 0 && c.durable == c.seq && len(c.out.Awaiting) > 0 {
		waiting := c.out.Awaiting
		c.out.Awaiting = nil
		c.deliver(waiting)
	}
	return nil
}

// Close ends all pending requests. The returned effects hold their completions.
func (c *Core) Close() Effects {
	for _, m := range c.ordered {
		m.Close(&c.out)
	}
	c.dirty = nil
	return c.effects()
}
