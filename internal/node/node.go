package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
)

// Node is one process of a cluster. Build it with Open, run it with Start, end it with Stop.
type Node struct {
	cfg     Config
	dir     *datadir.Dir
	reactor *reactor.Reactor
	components
	// Doze paces all periodic work. See [reactor.DozeInterval].
	Doze *doze.Gate
	// Memory is the account from which requests and jobs reserve what they hold.
	Memory *account.Account

	inflight       inflight
	joins          joinLimiter
	writePacer     writePacer
	readingScripts chan struct{} // has a token for each running script that only reads
	replyLoops     replyLoops
	loneWrites     loneWrites

	topology  atomic.Pointer[router.Topology]
	lostSlots lostSlots
	backend   atomic.Pointer[backend] // nil while the node waits for a cluster
	// grants are the lease grants of other nodes to this one.
	grants    atomic.Pointer[map[katakv.NodeID]replica.Grant]
	disk      diskWatch
	syncs     syncState
	expired   atomic.Int64 // keys that have expired in shards that this node led
	failing   atomic.Bool
	takesPart atomic.Bool // set once the data directory is known to be no old copy, and Raft may run
	stopping  atomic.Bool // the node has disconnected its clients, and is about to stop
	// engineFailed is closed when the state engine has reported a fatal error. Goroutines that are in the engine then
	// never return.
	engineFailed chan struct{}
	engineOnce   sync.Once

	traffic       traffic
	fullDatabases fullDatabases
	survey        survey
	limited       limited
	// newMap has a token when there is a newer map than the controller has seen.
	newMap chan struct{}
	// announced has a token when gossip about a new map must be sent before the next timer.
	announced chan struct{}
	// tasks passes the Done functions of finished tasks to the controller's loop.
	tasks chan func()

	group    *group.Group
	ctx      context.Context // ends when the node begins to stop
	cancel   context.CancelFunc
	failed   chan error // holds the first failure
	stopOnce sync.Once

	routerMu sync.Mutex
	router   *router.Router
	watchMu  sync.Mutex // of the reactor's watch over other nodes

	// dirMu is held during administrators' requests and changes of the map: they replace files in the data directory.
	dirMu sync.Mutex
	boot  katakv.BootID
}

// Open opens the data directory and recovers its contents. It starts nothing yet. The node owns cfg.Listener, also when
// Open fails.
func Open(cfg Config) (*Node, error) {
	cfg.setDefaults()
	dir, err := datadir.Open(cfg.Dir)
	if err != nil {
		return nil, errors.Join(err, cfg.Listener.Close())
	}
	memory := account.New(cfg.Account)
	n := &Node{
		cfg:       cfg,
		dir:       dir,
		Doze:      new(doze.Gate),
		inflight:  newInflight(memory),
		Memory:    memory,
		group:     group.New(),
		failed:    make(chan error, 1),
		newMap:    make(chan struct{}, 1),
		announced: make(chan struct{}, 1),
		tasks:     make(chan func()),

		readingScripts: make(chan struct{}, maxReadingScripts),
		engineFailed:   make(chan struct{}),
		router:         router.New(cfg.RequestTimeout, dir.Identity().Boot+1), // assemble has yet to count this start
	}
	n.router.LimitUnsent(cfg.Account.Reads / answerShare)
	n.syncs.waiters = make(chan struct{}, maxSyncWaiters)
	n.writePacer.pressure = n.writePressure
	n.measureDisk()
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.topology.Store(n.router.Topology())
	n.survey.own.Store(&wire.Measured{})
	n.grants.Store(&map[katakv.NodeID]replica.Grant{})
	n.reactor = reactor.New(host{n}, n.router, reactor.Locks{Router: &n.routerMu, Watch: &n.watchMu})
	if err := n.openOrFail(); err != nil {
		return nil, errors.Join(err, cfg.Listener.Close(), dir.Close())
	}
	return n, nil
}

// openOrFail runs [Node.open] and returns its result, or the node's first fatal error if that comes earlier. It uses
// another goroutine, because open never returns if the engine finds a damaged file.
func (n *Node) openOrFail() error {
	opened := make(chan error, 1)
	n.group.Start(func() { opened <- n.open() })
	select {
	case err := <-opened:
		return err
	case err := <-n.failed:
		return adviseOnDamage(err)
	}
}

// open constructs the node's components, and completes a join that a crash has interrupted. If the node is a member of
// a cluster, it then recovers the engine, the logs and the cores. Otherwise that happens in [host.Activate], once the
// node has joined.
func (n *Node) open() (err error) {
	var archiveKeys *archive.Keys
	if n.cfg.ArchiveKeyFile != "" {
		if archiveKeys, err = archive.ReadKeys(n.cfg.ArchiveKeyFile); err != nil {
			return err
		}
	}
	// The stored boot id is that of the previous start. assemble increments it later.
	n.wireCommands(n.dir.Identity().Boot + 1)
	n.wireOperations(archiveKeys)
	n.wirePeers()
	if err := n.Joiner.FinishJoin(); err != nil {
		return err
	}
	if id := n.dir.Identity(); !id.Active() {
		return nil
	}
	return n.markIfUntrustworthy(n.assemble())
}

// Start starts to serve peers and, once the node is part of a cluster, clients.
func (n *Node) Start() {
	// After each round of replies, the writes that were deferred to share a sync go to the cores.
	n.replyLoops.start(n.releaseDeferredWrites)
	n.transport.Start()
	// runClock drives the Raft ticks and the router's deadlines, and pulse the failure detector.
	n.group.Start(n.runClock)
	n.group.Start(n.pulse)
	n.group.Start(n.monitorLatency)
	n.group.Start(n.watchDisk)
	n.group.Start(func() { n.PubSub.Exchange.Run(n.group.Stopped(), n.Doze) })
	n.group.Start(func() { n.PubSub.Maintain(n.group.Stopped(), n.Doze) })
	// The backend (engine, logs and cores) exists only if the node is a member already.
	m := n.backend.Load()
	if m != nil {
		n.launch(m)
	}
	n.group.Start(func() { n.Joiner.Run(m != nil) })
	n.group.Start(func() { n.Directory.FindMissing(n.Doze) })
	n.group.Start(n.logReadiness)
	n.group.Start(func() { n.Refusals.Run(n.group.Stopped(), n.cfg.Logger) })
}

// Replicas returns the state of every replica on this node, ordered by core and shard. It returns nil while the node
// waits for a cluster or is stopping.
func (n *Node) Replicas() []core.Status {
	return slices.Concat(askCores(n, (*core.Core).Status)...)
}

// KeyWrites returns how often this process has applied a write or deletion of a key, including the log that it replayed
// at its start. complete is false if the node is not running.
func (n *Node) KeyWrites() (writes uint64, complete bool) {
	counts := askCores(n, (*core.Core).KeyWrites)
	for _, count := range counts {
		writes += count
	}
	return writes, counts != nil
}

// ReceivedSnapshots returns how many Raft snapshots this process has received. [Node.KeyWrites] misses their writes.
func (n *Node) ReceivedSnapshots() uint64 { return n.receiver.Received() }

// askCores returns what read returns for each core. Only a core's loop may read its replicas, so askCores queues an
// event for each core and waits for the answer. It returns nil while the node waits for a cluster or is stopping.
func askCores[T any](n *Node, read func(*core.Core) T) (answers []T) {
	m := n.backend.Load()
	if m == nil {
		return nil
	}
	for _, l := range m.loops {
		answer := make(chan T, 1)
		if !l.Put(reactor.Event{Observes: true, Do: func(c *core.Core) error { answer <- read(c); return nil }}) {
			return nil
		}
		select {
		case a := <-answer:
			answers = append(answers, a)
		case <-m.halted:
			return nil
		}
	}
	return answers
}

// Health returns which shards and nodes of the cluster work, as far as this node knows.
func (n *Node) Health() reactor.Health { return n.reactor.Health() }
