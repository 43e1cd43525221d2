package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/executor"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

const (
	// normalPassDelay is the time from the first event of a burst to the pass that processes it.
	normalPassDelay = 50 * time.Microsecond
	// tidyInterval is how long a log writer is idle before it tidies its log, as in a real node.
	tidyInterval = 200 * time.Millisecond
)

// Node is a simulated node: the real core and router on simulated storage.
type Node struct {
	cluster *Cluster
	id      katakv.NodeID
	disk    *storage
	volume  volume // used with Options.Capacity
	// savedMap is the cluster map on the node's disk. It is durable before any part of the node uses it.
	savedMap *placement.Map
	// coreMap is the map that the core uses. The core gets a newer one in its next pass.
	coreMap *placement.Map

	up          bool
	lostBecause string // why the node can never start again; "" if it can
	life        int    // counts starts and ends; events of earlier lives are dropped
	// longestGrant is the longest lease grant that the node has given in any life, as stored in its data directory.
	longestGrant time.Duration
	pauseState

	clock     nodeClock
	passDelay time.Duration
	crashAt   crashPoint

	core        *core.Core
	router      *router.Router
	reactor     *reactor.Reactor
	executor    *executor.Executor
	port        *redisPort      // nil until a Redis client connects
	search      *searchNode     // nil without Options.Search
	events      []reactor.Event // for the next pass
	oldestEvent time.Duration   // when the first of events arrived
	grants      map[katakv.NodeID]replica.Grant
	passUpdates []checkedUpdate // the log updates of the last pass, for the witness
	readLeases  *readLeases
	retention   *retentionDisk
	loader      engine.Loader
	passing     bool // a pass is scheduled
	observeSoon bool // the witness inspects the replicas after the next pass

	log       *raftlog.Log
	writing   bool           // a sync is running
	syncBegan time.Duration  // when the running sync began
	inflight  []pendingBatch // batches of the running sync
	waiting   []pendingBatch // batches for the next sync

	staged   map[streamKey]*incomingSnapshot
	outcomes map[streamKey]*wire.SnapshotAck
	replaced map[katakv.ShardID]bool // shards with an installed snapshot of which the core does not know yet
	sending  map[uint64]*outgoingSnapshot
	streams  uint64
	moves    int // how often the node has changed its address
	stopping bool
	// startAgain makes the node start again once it has stopped.
	startAgain bool
	severed    bool // cut off for good, in the liveness phase
	mayLag     bool // it cannot hear a leader, and may stay behind
	removed    bool // from the cluster map, for good

	// cached are the keys in caches of the node's clients, and written the reports of what it has written.
	cached  *tracking.Table
	written tracking.Reports

	controller reactor.Controller // used if Options.Controlled is set

	// The measurements of this node, for controllers that split shards.
	meter    usage.Meter
	load     map[katakv.ShardID]*replicaLoad
	answers  uint64 // replies of all replicas to clients
	measured wire.Measured

	logWrites  slowness.Writes // since the last step of the latency monitor
	clientLoad clientLoad      // used if Options.Affinity is set

	// slowedTimers were set since the node began dozing.
	dozing       bool
	slowedTimers []*slowedTimer
	ticks        int
}

func newNode(c *Cluster, id katakv.NodeID, m *placement.Map) (*Node, error) {
	disk, err := newStorage(c, id, m)
	if err != nil {
		return nil, err
	}
	return &Node{
		cluster: c, id: id, disk: disk, volume: c.newVolume(id, m), savedMap: m,
		clock: nodeClock{rate: million}, passDelay: normalPassDelay,
	}, nil
}

func (n *Node) now() time.Duration { return n.clock.read(n.cluster.queue.now) }

// time returns the node's clocks.
func (n *Node) time() replica.Time {
	now := n.now()
	return replica.Time{
		Monotonic: now, Wall: (epoch + now + n.clock.wallOff).Milliseconds(), JustBooted: now < n.clock.bootingUntil,
	}
}

// Leads returns how many shards the node leads.
func (n *Node) Leads() int { return n.core.Leading() }

// SetWall makes the node's wall clock wrong by off.
func (n *Node) SetWall(off time.Duration) { n.clock.wallOff = off }

// BootWithWall starts the node on a machine that has just booted with a wall clock that is wrong by off.
func (n *Node) BootWithWall(off time.Duration) {
	n.clock.wallOff, n.clock.bootingUntil = off, n.now()+reactor.BootPeriod
	n.Start()
}

// Start starts the node from its disk. It does nothing if the node is running, lost or removed.
func (n *Node) Start() {
	if n.up || n.lostBecause != "" || n.removed {
		return
	}
	c := n.cluster
	c.trace.add(&event{at: c.queue.now, kind: kindStart, node: n.id})
	n.life++
	if err := n.recover(); err != nil {
		n.disk.closeEngine()
		n.startFailed(err)
		return
	}
	n.up, n.pauseState, n.stopping, n.startAgain = true, pauseState{}, false, false
	n.controller = reactor.Controller{
		Reactor: n.reactor, Limits: controller.Limits{Splits: c.opts.Splits, SplitPause: splitPause},
	}
	n.meter, n.load, n.measured = usage.Meter{}, make(map[katakv.ShardID]*replicaLoad), wire.Measured{}
	n.passing, n.writing, n.waiting, n.crashAt = false, false, nil, crashNowhere
	n.staged, n.sending = make(map[streamKey]*incomingSnapshot), make(map[uint64]*outgoingSnapshot)
	n.outcomes = make(map[streamKey]*wire.SnapshotAck)
	n.replaced = make(map[katakv.ShardID]bool)
	c.logf("%v starts for the %d. time", n.id, n.life)
	n.startTimers()
	n.flushLater()
	n.reportFeatureLevel()
	host{n}.Wake()
}

// recover opens the disk and creates the core and the router.
func (n *Node) recover() error {
	c := n.cluster
	e, err := n.disk.open()
	if err != nil {
		return err
	}
	indexes, err := n.openIndexes()
	if err != nil {
		return err
	}
	replay := replica.Replay{Engine: e, Observer: indexes, KeptBytes: c.opts.keptAtStart()}
	log, recovered, err := raftlog.Open(logDir, raftlog.Options{
		FS: n.disk.fs, SegmentBytes: c.opts.SegmentBytes, Replay: reactor.ReplayAtStart(replay),
	})
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	n.log = log
	metas, err := inventory.ListMetas(e)
	if err != nil {
		return fmt.Errorf("list replicas: %w", err)
	}
	if err := log.DeferSyncs(c.opts.DeferredSyncs); err != nil {
		return fmt.Errorf("choose the sync mode: %w", err)
	}
	n.savedMap = inventory.NewestMap(e, n.savedMap)
	n.coreMap = n.savedMap
	if err := inventory.CheckReplicas(n.savedMap, n.id, metas); err != nil {
		return err
	}
	shards := make([]katakv.ShardID, len(metas))
	for i := range metas {
		shards[i] = metas[i].Shard
	}
	leases := n.savedMap.Settings.Leases()
	n.readLeases, n.retention, n.loader = newReadLeases(n), &retentionDisk{node: n}, newLoader(n, e)
	n.core = core.New(core.Config{
		Self: n.id, Engine: e, WindowBytes: c.opts.WindowBytes, Boot: katakv.BootID(n.life), AwaitClocks: true,
		Leases: leases, OldGrantsUntil: n.now() + n.longestGrant, ReadLeases: n.readLeases, Indexes: indexes,
		Retention:        n.retention,
		Loader:           n.loader,
		SubkeyCacheBytes: 4 << 10 << (c.opts.Seed % 8), // the small ones evict all the time
	})
	n.longestGrant = max(n.longestGrant, liveness.LongestFirm(leases))
	n.core.SetTime(n.time())
	if err := n.core.AddReplicas(shards, recovered.Replicas); err != nil {
		return fmt.Errorf("add replicas: %w", err)
	}
	n.core.SetMap(n.savedMap)
	n.router = router.New(c.opts.Timeout, katakv.BootID(n.life))
	n.router.SetMap(n.id, n.savedMap)
	n.events, n.grants, n.reactor = nil, nil, reactor.New(host{n}, n.router, reactor.Locks{})
	n.executor = executor.New(executor.Config{Host: host{n}, Boot: katakv.BootID(n.life), Timeout: c.opts.Timeout})
	n.reactor.StartProbing(liveness.Config{Boot: katakv.BootID(n.life), Firm: leases, Timeout: c.opts.Patience})
	return c.witness.started(n, recovered.Replicas, metas)
}

// startFailed records why a start failed. It is a violation unless the disk is broken, full or damaged.
func (n *Node) startFailed(err error) {
	c := n.cluster
	var damaged *raftlog.DamagedError
	if n.disk.damaged != "" && errors.As(err, &damaged) {
		n.lostBecause = "its log is damaged"
		c.logf("%v refuses to start, as it must: %v", n.id, err)
		return
	}
	if n.disk.failing() {
		if !disk.Full(err) {
			n.lostBecause = "its disk failed"
		}
		c.logf("%v cannot start: %v", n.id, err)
		return
	}
	c.fail(fmt.Errorf("%v does not start: %w", n.id, err))
}

// after schedules an event of the node. The event is dropped if this life of the node ends first.
func (n *Node) after(d time.Duration, k kind, run func()) {
	n.cluster.queue.push(d, event{kind: k, node: n.id, life: n.life, run: run})
}

// every calls run at an interval of the node's own clock.
func (n *Node) every(interval time.Duration, k kind, run func()) {
	n.afterPeriodic(n.clock.takes(interval), k, func() {
		run()
		if n.up {
			n.every(interval, k, run)
		}
	})
}

// startTimers starts the node's periodic work.
func (n *Node) startTimers() {
	n.dozing, n.slowedTimers = false, nil
	n.every(n.cluster.opts.TickInterval, kindTick, func() {
		n.observeSoon = true
		n.ticks++
		n.reactor.Tick(n.cluster.opts.TickInterval)
		n.executor.Tick()
	})
	n.checkDeadlinesAfter(reactor.RouterInterval)
	n.pulse()
	n.monitorLatency()
	n.followCaches()
	n.every(tidyInterval, kindTidy, n.tidy)
	if n.cluster.opts.DeferredSyncs {
		n.every(time.Second, kindSync, n.syncDeferred)
	}
	if n.cluster.opts.Controlled {
		n.every(reactor.ControlInterval, kindMove, n.control)
	}
	if n.cluster.hasCapacity() {
		n.after(0, kindMove, n.reportDisk)
		n.every(diskReportInterval, kindMove, n.reportDisk)
	}
	if n.cluster.opts.Affinity {
		n.reportClients()
	}
	if n.cluster.opts.Cuts {
		n.takeCuts()
	}
	if n.cluster.measuresUsage() {
		n.every(usage.Interval, kindMove, n.measure)
	}
}

// checkDeadlinesAfter lets the router check its deadlines after a delay, and then whenever the router asks for it.
func (n *Node) checkDeadlinesAfter(after time.Duration) {
	n.afterPeriodic(n.clock.takes(after), kindRoutes, func() {
		if next := n.reactor.CheckDeadlines(); n.up {
			n.checkDeadlinesAfter(next)
		}
	})
}

// Execute executes a batch of a client that is connected to this node, and calls done when it has its replies. If the
// node crashes first, done is never called.
func (n *Node) Execute(b *router.Batch, done func()) {
	n.clientLoad.count(b)
	if !n.readClientBatch(b, done) {
		n.route(b, done)
	}
}

// route passes a batch to the router.
func (n *Node) route(b *router.Batch, done func()) {
	b.Caller, b.Received = done, n.now()
	n.reactor.Route(func(r *router.Router) { r.Start(n.now(), b) })
}

// diskFailed ends the node after a disk error. A full disk can be used again later. After any other error the contents
// of the disk are uncertain, so the node never starts again.
func (n *Node) diskFailed(err error) {
	c := n.cluster
	if !n.disk.failing() {
		c.fail(fmt.Errorf("%v: although nothing is wrong with its disk: %w", n.id, err))
		return
	}
	if !disk.Full(err) {
		n.lostBecause = "its disk failed"
	}
	c.logf("%v stops: %v", n.id, err)
	n.end(endProcess)
}
