package sim

import (
	cryptorand "crypto/rand"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// Cluster is a simulated cluster.
type Cluster struct {
	opts       Options
	rng        *rand.Rand // for disks, passes and flushes of nodes
	queue      queue
	network    *network
	nodes      []*Node
	trace      trace
	witness    *witness
	timedReads *timedReads
	placements *placements

	installs int
	moved    int // moves that controllers have finished
	failed   error
	severed  *severed // nil if no node is cut off for good
	// cuts checks the moments at which all shards can be restored together.
	cuts simcheck.Cuts
	// splitsEnded keeps controllers from splitting shards.
	splitsEnded bool

	// longestTransfer is the longest time that the chunks of one snapshot have needed.
	longestTransfer time.Duration
	// damagedRecords are the records that faults have changed on one node. damagePending are the shards of which a
	// record is about to be changed.
	damagedRecords []damagedRecord
	damagePending  map[katakv.ShardID]bool
	// auditsEnded stops audits, which would move the indexes that are compared at the end.
	auditsEnded bool

	// historyReaders follow the histories of changes, and trimmed is up to where these may have been trimmed.
	historyReaders []*historyReader
	trimmed        map[katakv.ShardID]katakv.Index
	// evicting are clients of a database with a limit; nil: there are none.
	evicting *evicting
	// wasNearlyFull is set once a disk was nearly full.
	wasNearlyFull bool
	searchCounts  SearchCounts

	// restoreRand is the random source that Close restores. Meanwhile a seeded one replaces it, because etcd-io/raft
	// draws its election timeouts from crypto/rand.
	restoreRand io.Reader
}

// New builds a cluster of bootstrapped nodes and starts them.
func New(opts Options) (*Cluster, error) {
	opts.setDefaults()
	c := &Cluster{
		opts:          opts,
		rng:           newRand(opts.Seed, "nodes"),
		restoreRand:   cryptorand.Reader,
		damagePending: make(map[katakv.ShardID]bool),
	}
	c.trace.log = opts.EventLog
	cryptorand.Reader = &seededReader{rng: newRand(opts.Seed, "raft")}
	c.network = newNetwork(c, opts.Network)
	if err := c.populate(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// populate creates the nodes and starts them.
func (c *Cluster) populate() error {
	m, err := c.bootstrapMap()
	if err != nil {
		return err
	}
	c.witness = newWitness(c, m)
	c.timedReads = newTimedReads(c)
	c.placements = newPlacements(c, m)
	for i := range m.Nodes {
		n, err := newNode(c, m.Nodes[i].ID, m)
		if err != nil {
			return err
		}
		c.nodes = append(c.nodes, n)
	}
	for _, n := range c.nodes {
		n.Start()
	}
	return c.failed
}

// bootstrapMap returns the first cluster map.
func (c *Cluster) bootstrapMap() (*placement.Map, error) {
	nodes, level := make([]placement.Node, c.opts.Nodes), c.firstLevel()
	for i := range nodes {
		nodes[i] = placement.Node{Weight: 1, Addresses: addresses(i+1, 0), FeatureLevel: level}
		nodes[i].Zone = c.machine(katakv.NodeID(i + 1)).Zone
	}
	m, err := placement.Bootstrap(katakv.ClusterID(c.opts.Seed|1), nodes, c.opts.Shards, placement.Settings{
		Replicas: c.opts.Replicas, MaxValueBytes: katakv.DefaultMaxValueBytes,
		RequestRetention: c.opts.RequestRetention,
		StrongReads:      c.opts.StrongReads, DeadAfter: c.opts.DeadAfter, AuditEvery: c.opts.AuditEvery,
		AutoSplit: c.splitsAutomatically(),
	})
	if err != nil {
		return nil, fmt.Errorf("bootstrap: %w", err)
	}
	if c.grows() {
		m.Growth = placement.Growth{Shards: c.splitsAutomatically(), Replicas: bootstrap.DefaultReplicas}
	}
	return m, nil
}

// addresses returns the addresses of a node after its move-th change of address.
func addresses(node, move int) placement.Addresses {
	host := fmt.Sprintf("10.0.%d.%d", move%256, node)
	return placement.Addresses{
		Peer: host + ":7100", Cluster: host + ":7200", Plain: host + ":7300",
		HTTP: host + ":7400",
	}
}

// Close ends the simulation, releases all resources and restores crypto/rand.Reader.
func (c *Cluster) Close() {
	for _, n := range c.nodes {
		n.discard()
	}
	cryptorand.Reader = c.restoreRand
}

// Node returns node i, counted from 0.
func (c *Cluster) Node(i int) *Node { return c.nodes[i] }

// Now returns the simulated time.
func (c *Cluster) Now() time.Duration { return c.queue.now }

// Installs returns how many snapshots have been installed.
func (c *Cluster) Installs() int { return c.installs }

// Exchanged returns how many messages nodes have sent each other, without probes and their answers.
func (c *Cluster) Exchanged() int { return c.network.exchanged }

// Trace returns a hash of all events so far.
func (c *Cluster) Trace() uint64 { return c.trace.hash }

// maxEvents bounds a run. A busy minute has a tenth of that.
const maxEvents = 5_000_000

// Run simulates a duration. It returns the first violation.
func (c *Cluster) Run(d time.Duration) error { return c.RunUntil(d, func() bool { return false }) }

// RunUntil simulates until done returns true after an event, at most for d. It returns the first violation.
func (c *Cluster) RunUntil(d time.Duration, done func() bool) (err error) {
	defer func() {
		if r := recover(); r != nil {
			c.fail(fmt.Errorf("panic: %v\n%s", r, debug.Stack()))
			err = c.failed
		}
	}()
	end := c.queue.now + d
	for c.failed == nil && c.queue.until(end) {
		e := c.queue.pop()
		c.trace.add(&e)
		c.dispatch(&e)
		if c.trace.events > maxEvents {
			c.fail(fmt.Errorf("%d events and no end: the nodes keep each other busy", maxEvents))
		}
		if done() {
			return c.failed
		}
	}
	if c.failed == nil {
		c.queue.now = max(c.queue.now, end)
	}
	return c.failed
}

// dispatch runs an event. Events of a node that has ended or restarted since are dropped, those of a paused node wait.
func (c *Cluster) dispatch(e *event) {
	if e.node == 0 {
		e.run()
		return
	}
	n := c.nodes[e.node-1]
	switch {
	case n.life != e.life || !n.up:
	default:
		n.admitOwn(e.run)
	}
}

// after schedules an event that belongs to no node.
func (c *Cluster) after(d time.Duration, k kind, arg uint64, run func()) {
	c.queue.push(d, event{kind: k, arg: arg, run: run})
}

// fail records a violation. Only the first one is kept.
func (c *Cluster) fail(err error) {
	if err != nil && c.failed == nil {
		c.failed = fmt.Errorf("at %v: %w", c.queue.now, err)
		c.trace.logf(c.queue.now, "VIOLATION: %v", err)
	}
}

// logf adds a line to the event log.
func (c *Cluster) logf(format string, args ...any) { c.trace.logf(c.queue.now, format, args...) }
