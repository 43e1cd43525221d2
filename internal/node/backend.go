package node

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/indexing"
	"github.com/katakv/katakv/internal/node/membership"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/readahead"
	"github.com/katakv/katakv/internal/node/streamsink"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/largeelements"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// backend is what a node runs once it belongs to a cluster: the state engine, the Raft log, and a loop for each core.
type backend struct {
	engine     *pebble.Engine
	loops      []*coreLoop
	cores      []reactor.Core // the loops again, for the reactor
	writers    []*logWriter
	flusher    *flusher
	caches     *cacheYield
	readLeases *readLeases
	loader     *readahead.Loader
	indexes    *indexing.Service

	halted   chan struct{} // closed when the first loop has ended
	haltOnce sync.Once
}

// assemble recovers a cluster member from its data directory, at startup or once the node has joined. It opens the
// engine, the search indexes and the Raft logs, checks them against the cluster map, builds the cores, and publishes
// the result as n.backend. [Node.launch] starts the goroutines afterwards.
func (n *Node) assemble() error {
	clusterMap, err := n.dir.Map()
	if err != nil {
		return adviseOnDamage(err)
	}
	id := n.dir.Identity()
	if clusterMap == nil || clusterMap.Cluster != id.Cluster {
		return fmt.Errorf("data directory %s has no map of its cluster %v: it is damaged; %s",
			n.dir.Path(), id.Cluster, katakv.RejoinAdvice)
	}
	if err := membership.Check(clusterMap, id.Node, n.dir.Path()); err != nil {
		return err
	}
	// The new boot id, and the firm period of the lease grants of this run, are synced before the node gives any grant.
	// Leases on other nodes may still rely on grants of the previous process, and this one does not know who holds
	// them. So it neither votes nor campaigns until the longest firm period of any earlier run has passed.
	boot, earlierGrant, err := n.dir.NextBoot(liveness.LongestFirm(clusterMap.Settings.Leases()))
	if err != nil {
		return err
	}
	n.boot = boot
	quietUntil := clock.Boot() + earlierGrant
	cacheBytes := cmp.Or(n.cfg.CacheBytes, pebble.DefaultCacheBytes)
	m := &backend{readLeases: &readLeases{}, loader: readahead.New(cacheBytes), halted: make(chan struct{})}
	// The peers' last known starts reveal a peer that connects from an old copy of its data directory.
	n.admission.Load()
	// The engine has no write-ahead log, so after a crash it is back at its last flush. Its applied indexes say where
	// each replica continues in the Raft log.
	if err := n.openEngine(m); err != nil {
		return adviseOnDamage(err)
	}
	clusterMap = inventory.NewestMap(m.engine, clusterMap)
	metas, err := inventory.ListMetas(m.engine)
	if err == nil {
		err = checkOwnMap(m.engine)
	}
	if err == nil {
		err = inventory.CheckReplicas(clusterMap, id.Node, metas)
	}
	if err == nil {
		err = n.openIndexes(m)
	}
	var logged []raftlog.RecoveredReplica
	if err == nil {
		logged, err = n.openLogs(m)
	}
	if err == nil { // the logs may have changed the map and split shards
		clusterMap, err = inventory.NewestMap(m.engine, clusterMap), checkOwnMap(m.engine)
	}
	if err == nil {
		metas, err = inventory.ListMetas(m.engine)
	}
	if err == nil && len(clusterMap.Nodes) == 1 {
		err = n.dir.CheckApplied(lastIndexes(metas, logged))
	}
	for i := 0; i < n.cfg.Cores && err == nil; i++ {
		err = n.buildCore(m, i, metas, logged, core.Config{
			OldGrantsUntil: quietUntil, AwaitClocks: true, Leases: clusterMap.Settings.Leases(),
			Subscribers: n.PubSub.Channels().Counts(),
		})
	}
	if err == nil {
		// From now on, a missing Raft log means lost data and not a first start.
		err = n.dir.RecordLogs()
	}
	if err == nil {
		err = n.chooseSyncMode(clusterMap)
	}
	if err != nil {
		return errors.Join(adviseOnDamage(err), m.close(n.engineFailed))
	}
	for _, l := range m.loops {
		l.core.SetMap(clusterMap)
	}
	n.backend.Store(m)
	n.reactor.ApplyMap(id.Node, clusterMap)
	id = n.dir.Identity() // with its new start
	n.transport.SetIdentity(transport.Identity{Self: id.Node, Cluster: id.Cluster, Boot: id.Boot, Marks: id.Marks})
	return nil
}

// adviseOnDamage ends an error from reading the data directory with [katakv.RejoinAdvice], unless the files are not to
// blame: the system has refused, as for a lack of permissions or space, or they need a newer program.
func adviseOnDamage(err error) error {
	_, newer := errors.AsType[*placement.LevelError](err)
	if disk.Denied(err) || newer || errors.Is(err, raftlog.ErrVersion) ||
		strings.Contains(err.Error(), katakv.RejoinAdvice) {
		return err
	}
	return fmt.Errorf("%w: the data directory is damaged; %s", err, katakv.RejoinAdvice)
}

// openEngine opens the Pebble state engine of a cluster member, and creates its flusher. The engine must exist already,
// since it was created when the node joined. Each finished flush wakes the flusher, which then truncates the Raft logs.
// A fatal error of the engine stops the node.
func (n *Node) openEngine(m *backend) error {
	options := pebble.Options{
		CacheBytes:     n.cfg.CacheBytes,
		MemTableBytes:  n.cfg.MemTableBytes,
		StepBytes:      n.disk.fixedStep(),
		SpendableBytes: n.measureCompactable,
		MachineBytes:   n.cfg.MachineBytes,
		Memory:         &n.Memory.Operations,
		MustExist:      true, // since the node became a member
		ReadsYield:     true,
		Logger:         n.cfg.Logger,
		Barrier:        n.Sync,
		Relieved:       n.reactor.Relieved,
		OnFlush: func() {
			if m.flusher != nil {
				notify(m.flusher.wake)
			}
		},
		Fatal: func(err error) {
			// Goroutines that are in a failed engine never return, so the shutdown must know not to wait for them.
			n.engineOnce.Do(func() { close(n.engineFailed) })
			n.failDisk(err)
		},
	}
	if n.cfg.tuneEngine != nil {
		n.cfg.tuneEngine(&options)
	}
	var err error
	if m.engine, err = pebble.Open(n.dir.StatePath(), options); err != nil {
		return fmt.Errorf("open the state engine: %w", err)
	}
	m.caches = &cacheYield{
		memory: n.Memory, engine: m.engine, cacheBytes: cmp.Or(n.cfg.CacheBytes, pebble.DefaultCacheBytes),
	}
	m.flusher = &flusher{
		backend: m, disk: &n.disk, gate: n.Doze, wake: make(chan struct{}, 1),
		maxLiveRecords: n.cfg.MemoryBytes / memoryPerLiveRecord,
	}
	return nil
}

// buildCore creates core i and its event loop, and gives it the recovered replicas of the shards that it owns. metas
// are all replicas in the engine, and logged all those in the Raft logs. cfg has the settings that all cores share. The
// node's memory budgets are divided evenly among the cores.
func (n *Node) buildCore(
	m *backend, i int, metas []inventory.ShardMeta, logged []raftlog.RecoveredReplica, cfg core.Config,
) error {
	cfg.Owns = func(shard katakv.ShardID) bool { return reactor.CoreOf(shard, n.cfg.Cores) == i }
	var shards []katakv.ShardID
	for j := range metas {
		if cfg.Owns(metas[j].Shard) {
			shards = append(shards, metas[j].Shard)
		}
	}
	// The inbox defers writes while replies are being delivered, so that more of them share a sync.
	l := &coreLoop{inbox: newInbox(n.replyLoops.delivering), node: n, index: i}
	l.logs.writers = logsOf(i, n.cfg.Cores, m.writers)
	l.logs.durable = make([]uint64, len(l.logs.writers))
	// Reads through the urgent view of the engine do not yield the CPU while they wait for the disk.
	cfg.Self, cfg.Boot, cfg.Engine = n.dir.Identity().Node, n.boot, m.engine.Urgent()
	cfg.Loader = m.engine
	cfg.WindowBytes, cfg.Cores = n.cfg.WindowBytes/n.cfg.Cores, n.cfg.Cores
	cfg.Retention = retentionDisk{dir: n.dir.Path(), watch: &n.disk}
	const subkeyCacheShare = 12 // 3 to 6 % of the node's memory, which the other limits leave free
	cfg.SubkeyCacheBytes = int(n.cfg.CacheBytes) / subkeyCacheShare / n.cfg.Cores
	cfg.Congested = func() bool { return n.Spool.Congested() || m.engine.Congested() }
	cfg.Accesses = n.accesses
	cfg.CommandMemory = kv.CommandMemory{
		HeldBytes: n.cfg.HeldBytes, ShareBytes: int(n.cfg.MemoryBytes / commandShare),
		BriefBytes: n.cfg.Account.Reads / briefShare, Large: new(largeelements.Table),
		TotalBytes: n.cfg.Account.Total, AnswerBytes: int(n.cfg.CacheBytes / answerCacheShare),
	}
	const unappliedShare = 4 // of the budget for operations, which counts six copies of their bytes
	cfg.UnappliedBytes = n.cfg.Account.Operations / unappliedShare / n.cfg.Cores
	cfg.ReadLeases, cfg.Seed = m.readLeases, newSeed()
	cfg.Warn = func(message string) { n.cfg.Logger.Warn(message) }
	// markBusy lets the core announce large work, so that its slow pass does not count as a hang.
	cfg.Busy, cfg.Indexes = l.markBusy, m.indexes
	cfg.Scripts = n.Supervisor.OnCore(l.attend)
	l.core = core.New(cfg)
	l.core.SetTime(host{n}.Time())
	m.loops, m.cores = append(m.loops, l), append(m.cores, l)
	foreign := func(r raftlog.RecoveredReplica) bool { return !cfg.Owns(r.Shard) }
	return l.core.AddReplicas(shards, slices.DeleteFunc(slices.Clone(logged), foreign))
}

// Activate implements [membership.Host]. It opens and starts the backend of a running node that has just become a
// member of a cluster. An error stops the node. A failed sync or a corrupt file also marks the data directory as
// unusable.
func (h host) Activate() error {
	if err := h.markIfUntrustworthy(h.assemble()); err != nil {
		h.Fail(err)
		return err
	}
	h.launch(h.backend.Load())
	return nil
}

// launch starts the backend's goroutines, after the other nodes have been asked whether this data directory is an
// outdated copy, such as a restored disk image. Until then peers can connect, but get no answers: a node that has
// forgotten its votes and entries must not take part in Raft. The check runs in the background, and stops the node if
// it fails.
func (n *Node) launch(m *backend) {
	addresses := n.admission.AddressesToAsk()
	if len(addresses) == 0 {
		n.startBackend(m)
		return
	}
	n.group.Start(func() {
		if err := n.admission.CheckNotOldCopy(n.ctx, addresses); err != nil || n.ctx.Err() != nil {
			n.Fail(err)
			m.haltOnce.Do(func() { close(m.halted) }) // ends calls that wait for the cores, which never run
			return
		}
		n.startBackend(m)
	})
}

// startBackend makes the node an active member of its cluster. It starts failure detection, the log writers, the core
// loops and all background services. A fatal error in one of them stops the node.
func (n *Node) startBackend(m *backend) {
	n.takesPart.Store(true)
	t := n.Topology()
	n.reactor.StartProbing(liveness.Config{Boot: n.boot, Firm: t.Map.Settings.Leases()})
	for _, w := range m.writers {
		n.group.Start(func() {
			if err := w.run(n.group.Stopped()); err != nil {
				n.failDisk(err)
			}
		})
	}
	if n.cfg.Sync == SyncEverySecond {
		n.group.Start(func() { m.writers[0].timer.run(n.group.Stopped(), n.Sync) })
	}
	for _, l := range m.loops {
		n.group.Start(func() {
			err := l.run(n.group.Stopped())
			// This ends the calls that wait for an answer from a core.
			m.haltOnce.Do(func() { close(m.halted) })
			n.Fail(err)
		})
		l.Wake()
	}
	n.group.Start(func() { n.Fail(m.flusher.run(n.group.Stopped())) })
	reclaimer := &reclaimer{disk: &n.disk, backend: m, gate: n.Doze, spareBytes: n.SpareBytes}
	n.group.Start(func() { n.Fail(reclaimer.plan(n.ctx)) })
	n.group.Start(func() { n.Fail(reclaimer.run(n.ctx)) })
	n.group.Start(func() { n.Fail(reclaimer.collect(n.ctx)) })
	n.group.Start(func() { n.accesses.run(n.group.Stopped()) })
	n.group.Start(func() { m.indexes.Run(n.ctx) })
	n.group.Start(n.Joiner.Announce)
	n.group.Start(func() { n.Search.Maintain(n.Doze) })
	n.group.Start(n.control)
	n.group.Start(n.measure)
	n.group.Start(func() { n.Archive.Run(n.ctx, n.Doze) })
	n.group.Start(func() { streamsink.Run(n.ctx, n, n.Doze, n.cfg.Logger, n.Refusals) })
	n.group.Start(func() { n.Standby.Replicator().Run(n.ctx, n.Doze) })
	n.group.Start(func() { n.Invalidations.Maintain(n.ctx, n.Doze) })
}

// close closes the logs, the search indexes and the engine, after their goroutines have ended. An engine that has
// failed stays open: the goroutines that hit the failure are blocked in it forever, and Pebble panics if it is closed
// while they read.
func (m *backend) close(engineFailed <-chan struct{}) error {
	var errs []error
	for _, w := range m.writers {
		errs = append(errs, w.close())
	}
	select {
	case <-engineFailed:
	default:
		m.readLeases.close()
		m.loader.Close()
		if m.indexes != nil {
			m.indexes.Close()
		}
		errs = append(errs, m.engine.Close())
	}
	return errors.Join(errs...)
}

// newSeed returns a random number that is independent of the data directory or the clock.
func newSeed() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// checkOwnMap returns an error if the cluster map in this node's replica of the meta shard needs a higher feature level
// than this program supports, as after a downgrade. The map file in the data directory may be older, so checking that
// file is not enough.
func checkOwnMap(e engine.Engine) error {
	encoded, err := layout.ReadMap(e)
	if err != nil {
		return nil //nolint:nilerr // there is no replica of the meta shard here
	}
	_, err = placement.Decode(encoded)
	if level, ok := errors.AsType[*placement.LevelError](err); ok {
		return level
	}
	return nil // the replica reports any other error
}
