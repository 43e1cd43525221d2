package node

import (
	"context"
	"slices"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/archiving"
	"github.com/katakv/katakv/internal/node/backupsource"
	"github.com/katakv/katakv/internal/node/blocking"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/clientaffinity"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/node/peermemory"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/queries"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/scriptsource"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/node/standbynode"
	"github.com/katakv/katakv/internal/node/statetransfer"
	"github.com/katakv/katakv/internal/node/supervisor"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/search/indexer"
)

// retainedPublicationsShare sizes the pub/sub messages that are kept for retransmission, as a divisor of
// the budget for reads. With 1 GiB of memory, they last for 2 s at 8 MiB/s, which is enough to find a relay.
const retainedPublicationsShare = 4

// components are the parts of a node that have their own state. The client ports use the exported ones directly.
type components struct {
	Activity      *activity.Hub
	Archive       *archiving.Service
	Backups       *backupsource.Service
	Changes       *mapchange.Changer
	Directory     *membership.Directory
	Invalidations *tracking.Reporter
	Joiner        *membership.Joiner
	Pins          *pinning.Service
	PubSub        *channels.Broker
	Refusals      *refusals.Recorder
	Search        *queries.Service
	Spool         *spool.Spool
	Standby       *standbynode.Standby
	Steering      *clientaffinity.Director
	Supervisor    *supervisor.Supervisor

	admission   *membership.Admission
	auditor     *auditor
	blocking    *blocking.Hub
	borrower    *peermemory.Borrower
	executor    *executor.Executor
	fence       standbynode.Fence
	accessStats *accessStats
	accesses    *accessReports
	lender      *peermemory.Lender
	receiver    *statetransfer.Receiver
	scripts     *scriptsource.Cache
	sender      *statetransfer.Sender
	transport   *transport.Transport
}

// wireCommands constructs the components that serve clients' commands, such as pub/sub, search, scripts, blocking
// commands and the cross-shard executor. It starts none of them. boot is the id of this start of the node.
func (n *Node) wireCommands(boot katakv.BootID) {
	h := host{n}
	n.Pins = pinning.New(n.ctx, pinning.Config{
		Topology: n.Topology, Ask: n.Ask, BetweenCuts: n.fence.BetweenCuts, Go: n.group.Start, Seed: newSeed(),
	})
	n.Activity = activity.New(activity.Config{
		Shards: uncounted{n}, Send: h.Send, Pins: n.Pins,
		Go:         func(f func(context.Context)) bool { return n.group.Start(func() { f(n.ctx) }) },
		HasLeaders: func() bool { return len(n.Health().Leaderless) == 0 },
	})
	n.borrower = peermemory.NewBorrower(n.Activity)
	n.lender = peermemory.NewLender(n.Activity, &n.Memory.Operations, n.makeRoom)
	n.Refusals = refusals.New()
	n.Spool = spool.New(n.ctx, spool.Config{
		MemoryBytes: n.cfg.Account.Reads / spoolShare, Dir: n.dir.Path(), SpareBytes: n.SpareBytes, Boot: boot,
		Timeout: n.cfg.RequestTimeout, Self: func() katakv.NodeID { return n.Topology().Self },
		Send: h.Send, Go: n.group.Start, Relieved: n.reactor.Relieved,
		Suspected: func(id katakv.NodeID) bool {
			suspects, _ := n.reactor.PeerStates()
			return slices.Contains(suspects, id)
		},
	})
	n.Invalidations = tracking.NewReporter(h, tracking.DefaultMaxKeys(n.cfg.MemoryBytes))
	n.PubSub = channels.NewBroker(h, boot, n.cfg.Account.Reads/retainedPublicationsShare)
	n.Search = queries.New(n.ctx, queries.Config{
		Topology: n.Topology, Execute: uncounted{n}.Run, Engine: h.Engine, Random: newSeed, Memory: &n.Memory.LongReads,
		Indexer: func() *indexer.Indexer { return n.backend.Load().indexes.Indexer }, Pins: n.Pins,
	})
	n.scripts = scriptsource.New(n, n.Search, n.cfg.ScriptCacheBytes)
	n.scripts.Connect(n.Activity, h)
	n.Supervisor = supervisor.New(supervisor.Config{
		Memory: n.cfg.ScriptMemory, Topology: n.Topology, Spool: n.Spool, Peers: n.Activity, Logger: n.cfg.Logger,
		Refused: func(command string, err *katakv.Error) { n.Refusals.Record(command, "", err) },
	})
	n.fence = standbynode.Fence{Host: n, Timeout: n.cfg.RequestTimeout}
	n.accessStats = &accessStats{group: n.group, peers: h}
	n.accesses = &accessReports{host: h, stats: n.accessStats, wake: make(chan struct{}, 1)}
	n.blocking = blocking.New(n.ctx, blocking.Config{
		Execute: n.executeStage, Topology: n.Topology, Go: n.group.Start, Hold: new(n.Memory.NewTurn()).Hold,
		HasLeader: n.reactor.HasLeader,
	})
	n.executor = executor.New(executor.Config{
		Host:    executorHost{h, make(chan struct{}, computingLanes(n.cfg.MemoryBytes)), make(chan *executor.Lane)},
		Reserve: func() executor.Memory { return &laneMemory{n.Memory.Workspaces.Reserve(), n} },
		Lock:    &sync.Mutex{}, Scripts: n.Supervisor, Accesses: n.accesses, Snapshot: n.snapshotForListings,
		Boot: boot, Timeout: n.cfg.RequestTimeout, Subscribers: n.PubSub.Channels().Counts(), LoadTime: n.cfg.LoadTime,
		TotalBytes: n.cfg.Account.Total,
	})
}

// wireOperations constructs the components that change the cluster map and copy data: Raft snapshots, audits, backups,
// standby replication, the archive and client steering. It starts none of them. archiveKeys is nil if the archive is
// not encrypted.
func (n *Node) wireOperations(archiveKeys *archive.Keys) {
	h, log, rate := host{n}, n.cfg.Logger, n.cfg.SnapshotBytesPerSecond
	n.sender, n.receiver = statetransfer.NewSender(h, rate, log), statetransfer.NewReceiver(h, n.reactor, log)
	n.auditor = &auditor{group: n.group, log: log, running: make(chan struct{}, 1), verifyIndexes: n.verifyIndexes}
	n.Changes = mapchange.New(n.ctx, mapchange.Config{
		Node: n, Reactor: n.reactor, Logger: log, Admit: n.admitChange, Failing: h.Failing,
		Promote: func(epoch katakv.Epoch) error { return n.Standby.Promote(epoch) }, // Standby is built below
	})
	n.Backups = backupsource.New(n.ctx, backupsource.Config{
		Host: h, Group: n.group, BytesPerSecond: rate, Fence: n.fence.Reader, Peers: n.Activity,
	})
	n.Standby = standbynode.New(n.ctx, standbynode.Config{
		Host: n, Changes: n.Changes, Logger: log, Access: n.cfg.Follow, Source: n.Backups.Source,
	})
	n.Archive = archiving.New(archiving.Config{
		Host: h, Logger: log, Keys: archiveKeys, BytesPerSecond: rate, Consistent: n.Standby.BetweenCuts,
		LagChanged: n.reactor.GossipSoon, Memory: &n.Memory.Jobs,
	})
	n.Steering = clientaffinity.New(n.ctx, clientaffinity.Config{
		Topology: n.Topology, Reactor: n.reactor, Group: n.group, Logger: log, Sentinel: n.cfg.Sentinel,
		AllKnow: n.Changes.AllKnow,
	})
}

// wirePeers constructs the membership components and the transport, which connect the node to its cluster. It must run
// after wireOperations, whose components it uses.
func (n *Node) wirePeers() {
	cfg := &membership.Config{
		Host: host{n}, Reactor: n.reactor, Group: n.group, Logger: n.cfg.Logger, Change: n.Changes.Change,
		Dir: n.dir, DirLock: &n.dirMu, Advertised: n.cfg.Advertised, Sentinel: n.cfg.Sentinel,
		Zone: n.cfg.Zone, Version: n.cfg.Version, Join: n.cfg.Join, Formation: n.cfg.Formation,
		Client: transport.Client{Dial: n.cfg.Dial, Credentials: n.cfg.Guard.Credentials},
	}
	n.Directory, n.Joiner, n.admission = membership.New(n.ctx, cfg)
	n.transport = transport.New(transport.Config{
		Listener: n.cfg.Listener, Dial: n.cfg.Dial, Logger: n.cfg.Logger, MayConnect: n.takesPart.Load,
		MapVersion: n.Directory.MapVersion, Resolve: n.Directory.Resolve, Admit: n.admission.Admit,
		Outdated: n.admission.Outdated, Handler: peerHandler{n, n.Directory, n.Joiner}, Seed: newSeed(),
		Readdressed: n.peerReaddressed, Guard: n.cfg.Guard,
		Limits: transport.Limits{AnswerBytes: n.cfg.Account.Reads / answerShare},
	})
	// Membership and transport depend on each other. The membership components keep cfg, so they see this field.
	cfg.Transport = n.transport
}

// peerHandler implements [transport.Handler].
type peerHandler struct {
	*Node
	*membership.Directory
	*membership.Joiner
}

// uncounted executes operations that must not appear in the throughput and latency of clients.
type uncounted struct{ *Node }

// Run implements [activity.Shards].
func (u uncounted) Run(ctx context.Context, batch router.Batch) { u.execute(ctx, &batch) }
