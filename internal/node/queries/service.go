package queries

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/indexer"
)

// maintainInterval is how often a node looks for new definitions and reports its progress. Searches do not wait for it.
const maintainInterval = 2 * doze.Beat

// indexesPerInterval makes a node with many indexes measure their progress less often.
const indexesPerInterval = 100

// Config connects a Service to its node.
type Config struct {
	Topology func() *router.Topology
	// Execute runs a batch that does not count as client traffic.
	Execute func(context.Context, router.Batch)
	// Engine and Indexer are called only once the node has a cluster map.
	Engine  func() engine.Engine
	Indexer func() *indexer.Indexer
	Pins    *pinning.Service
	// Memory is for what the tasks of this node's shards hold.
	Memory *account.Budget
	// Random returns numbers that do not repeat in any process.
	Random func() uint64
}

// Service is described in the package comment. Its methods on definitions are linearizable.
type Service struct {
	ctx context.Context // ends when the node stops
	cfg Config
	cpu *scheduler

	// changing queues this node's changes of definitions, which would make each other's compare-and-swap fail.
	changing sync.Mutex
	// loading makes catalog get the definitions in order.
	// It guards lastLoad, the number of the last load that has succeeded.
	loading    sync.Mutex
	lastLoad   uint64
	loadsBegun atomic.Uint64
	catalog    atomic.Pointer[definitions.Catalog]
	loaded     atomic.Bool // catalog has been read since the start
	suspect    atomic.Bool // catalog may be outdated
	// defining does the same for the indexer, which has the definitions in defined.
	defining sync.Mutex
	defined  atomic.Pointer[definitions.Catalog]

	queries search.QueryCache
	settled settledIndexes
	gossip  atomic.Pointer[wire.Indexes]
	running atomic.Int64 // calls of Run
}

// New returns a service that works until ctx ends.
func New(ctx context.Context, cfg Config) *Service {
	s := &Service{ctx: ctx, cfg: cfg, cpu: newScheduler()}
	s.settled.byShard = make(map[katakv.Slot]katakv.Index)
	s.catalog.Store(&definitions.Catalog{})
	s.defined.Store(&definitions.Catalog{})
	s.gossip.Store(&wire.Indexes{})
	return s
}

// Maintain is the background loop that keeps the local indexer's search index definitions current, and prepares the
// build progress for gossip, until the node stops. It reads from the cluster only after a sign of change: nodes with a
// replica of the definitions watch that record's revision in their own engine, and the others learn of a change from
// gossip.
func (s *Service) Maintain(gate *doze.Gate) {
	defer s.cpu.close()
	key := layout.AppendRecordKey(nil, slot.Indexes, internode.DefinitionsKey)
	var seen katakv.Revision
	var m Metrics
	for round := 0; gate.Sleep(s.ctx.Done(), maintainInterval); round++ {
		var record layout.Record
		if data, err := s.cfg.Engine().GetShared(key); err == nil {
			record, _ = layout.DecodeRecord(data) // readers of the definitions report damage
		}
		if round%(1+m.Indexes/indexesPerInterval) == 0 {
			m = s.Metrics()
		}
		// The indexes on disk may have been dropped while the node was down.
		if s.suspect.Swap(false) || record.Revision != seen || m.Indexes > 0 && !s.loaded.Load() {
			seen = record.Revision
			if _, err := s.Catalog(s.ctx); err != nil {
				s.suspect.Store(true)
			} else {
				// While the definitions were unreadable, the indexer may have asked for other nodes to lead its shards.
				s.cfg.Indexer().SetOutdated(false)
			}
		}
		// These pass changed definitions to the indexer, and delete those from before an FT.ALTER whose rebuild is
		// done.
		s.define()
		s.dropPrevious()
		s.gossip.Store(&wire.Indexes{Stamp: s.catalog.Load().Stamp(), Building: uint64(m.Building), Percent: m.percent})
	}
}

// Gossip returns what this node reports about its indexes.
func (s *Service) Gossip() wire.Indexes { return *s.gossip.Load() }

// ReceiveGossip compares the search index definitions in a peer's gossip with this node's. If they differ, Maintain
// reloads them.
func (s *Service) ReceiveGossip(other wire.Indexes) {
	if other.Stamp != s.catalog.Load().Stamp() {
		s.suspect.Store(true)
	}
}

// Metrics describes the indexes of a node's replicas.
type Metrics struct {
	Indexes, Building         int
	Documents, Bytes, Backlog int
	indexer.Counts

	percent uint64 // of the indexes that are being built
}

// Metrics sums up the search indexes of this node's replicas, for monitoring and gossip. The build percentage is the
// average over all local replicas of the indexes that are still being built, including the replicas that have finished.
func (s *Service) Metrics() (m Metrics) {
	if s.cfg.Topology().Map == nil {
		return m
	}
	m.Counts = s.cfg.Indexer().Counts()
	replicas, building, unbuilt := map[uint64]int{}, map[uint64]bool{}, 0.0
	for _, status := range s.cfg.Indexer().Status() {
		replicas[status.Index]++
		m.Documents, m.Bytes, m.Backlog = m.Documents+status.Documents, m.Bytes+status.Bytes, m.Backlog+status.Backlog
		if status.Building {
			building[status.Index], unbuilt = true, unbuilt+1-status.Progress
		}
	}
	all := 0
	for id := range building {
		all += replicas[id]
	}
	if m.Indexes, m.Building = len(replicas), len(building); all > 0 {
		m.percent = uint64(100 * (1 - unbuilt/float64(all)))
	}
	return m
}
