package sim

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/indexer"
)

// searchNode runs the indexer and the searches in one life of a node. This file takes the place of package
// node/indexing, and search_commands.go that of node/queries.
type searchNode struct {
	tasks
	opts    Search
	rng     *rand.Rand
	files   *indexFiles
	epoch   block.Epoch
	indexer *indexer.Indexer
	lanes   [indexer.Lanes]struct {
		workers int
		// pollAt is the simulated time of the next call of poll; zero if none is scheduled.
		pollAt time.Duration
	}

	catalog         *definitions.Catalog
	loading, loaded bool
	queries         search.QueryCache

	// awaited has a function for each request of an index transfer, which takes its response.
	awaited     map[uint64]func(response []byte)
	lastRequest uint64
}

// indexFiles are the durable files of a node's indexes.
type indexFiles struct {
	manifest []byte
	segments map[uint64][]byte
	// faulty is set once a fault has hit them. Until then the indexer must report no error.
	faulty bool
}

const workersPerLane = 2

// openIndexes starts the node's indexer. It returns nil in a plan without searches.
func (n *Node) openIndexes() (_ core.Indexes, err error) {
	c := n.cluster
	if !c.opts.Search.enabled() {
		return nil, nil
	}
	s := &searchNode{
		tasks: tasks{node: n}, opts: c.opts.Search, files: &n.disk.indexes, catalog: &definitions.Catalog{},
		rng:     newRand(c.opts.Seed, fmt.Sprintf("indexes of %v in life %d", n.id, n.life)),
		awaited: make(map[uint64]func([]byte)),
	}
	n.search = s
	s.indexer, err = indexer.Open(indexer.Config{
		Engine: preemptedEngine{n.disk.engine, s}, Files: s, Peers: s,
		MemoryBytes: s.opts.MemoryBytes, Now: s.indexerTime,
		NewStateLock: func() indexer.StateLock { return &indexStateLock{search: s} },
		Wake:         func(lane indexer.Lane) { s.pollWithin(lane, 0) },
		Resume:       func(shard katakv.ShardID) { n.tellCore(func(c *core.Core) { c.BacklogEnded(shard) }) },
		Warn: func(err error) {
			if c.logf("the indexer of %v warns: %v", n.id, err); !s.ended && !s.files.faulty {
				c.fail(fmt.Errorf("the indexer of %v fails on a good disk: %w", n.id, err))
			}
		},
	})
	s.pollWithin(indexer.Checkpoint, 0)
	s.start(0, s.followDefinitions)
	return s.indexer, err
}

// reindexing returns the shards whose indexes the node is rebuilding.
func (n *Node) reindexing() []katakv.ShardID {
	if n.search == nil {
		return nil
	}
	return n.search.indexer.Reindexing()
}

func (n *Node) indexGossip() wire.Indexes {
	if n.search == nil {
		return wire.Indexes{}
	}
	return wire.Indexes{Stamp: n.search.catalog.Stamp()}
}

func (s *searchNode) indexerTime() time.Duration { return s.node.now() * time.Duration(s.opts.Speed) }

// delay draws how long a goroutine is not scheduled.
func (s *searchNode) delay() time.Duration { return between(s.rng, stepDelay, s.opts.MaxDelay) }

// preempt sometimes lets other events pass the running task. It returns false if the node has ended.
func (s *searchNode) preempt() bool {
	if chance(s.rng, 0.3) {
		s.sleep(s.delay())
	}
	return !s.ended
}

// preemptedEngine lets the core commit between the indexer's reads of the engine and of its own state.
type preemptedEngine struct {
	engine.Engine
	search *searchNode
}

// NewSnapshot implements [engine.Engine].
func (e preemptedEngine) NewSnapshot() engine.Snapshot {
	e.search.preempt()
	defer e.search.preempt()
	return e.Engine.NewSnapshot()
}

// Scan implements [engine.Engine].
func (e preemptedEngine) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	defer e.search.preempt()
	return e.Engine.Scan(span, visit)
}

// indexStateLock is an [indexer.StateLock] that a suspended task may hold.
type indexStateLock struct {
	search *searchNode
	// queue has the tickets of the holder and of the waiting tasks, in that order.
	queue   []int
	tickets int
}

// Acquire implements [indexer.StateLock].
func (t *indexStateLock) Acquire(queued func(), goOn func() bool) bool {
	queued()
	t.tickets++
	own := t.tickets
	t.queue = append(t.queue, own)
	for t.queue[0] != own {
		if !t.search.sleep(t.search.delay()) || !goOn() {
			t.queue = slices.DeleteFunc(t.queue, func(ticket int) bool { return ticket == own })
			return false
		}
	}
	return true
}

// Release implements [indexer.StateLock].
func (t *indexStateLock) Release() { t.queue = t.queue[1:] }

func (s *searchNode) pollWithin(lane indexer.Lane, d time.Duration) {
	l, at := &s.lanes[lane], s.node.cluster.Now()+d+stepDelay
	if s.ended || l.pollAt != 0 && l.pollAt <= at {
		return
	}
	l.pollAt = at
	s.node.after(d+stepDelay, kindTask, func() {
		if l.pollAt == at {
			l.pollAt = 0
			s.poll(lane)
		}
	})
}

// poll starts the jobs of a lane that are due.
func (s *searchNode) poll(lane indexer.Lane) {
	for l := &s.lanes[lane]; l.workers < workersPerLane; l.workers++ {
		job, at := s.indexer.Next(lane)
		if job == nil {
			if at != indexer.Never {
				s.pollWithin(lane, (at-s.indexerTime())/time.Duration(s.opts.Speed))
			}
			return
		}
		s.start(s.delay(), func() {
			job(s.preempt)
			l.workers--
			s.node.cluster.searchCounts.Jobs[lane]++
			s.pollWithin(lane, 0)
		})
	}
}

// Load implements [indexer.Files].
func (s *searchNode) Load() ([]byte, map[uint64][]byte, error) {
	if s.files.segments == nil {
		s.files.segments = make(map[uint64][]byte)
	}
	return s.files.manifest, maps.Clone(s.files.segments), nil
}

// Create implements [indexer.Files]. A crash may leave a part of the file.
func (s *searchNode) Create(number uint64, write func(io.Writer) error) ([]byte, error) {
	var b bytes.Buffer
	if err := write(&b); err != nil {
		return nil, err
	}
	if err := s.checkDisk(); err != nil {
		return nil, err
	}
	s.files.segments[number] = b.Bytes()[:b.Len()/2]
	return b.Bytes(), s.sync(func() { s.files.segments[number] = b.Bytes() })
}

// SetManifest implements [indexer.Files].
func (s *searchNode) SetManifest(data []byte) error {
	if err := s.checkDisk(); err != nil {
		return err
	}
	return s.sync(func() { s.files.manifest = data })
}

// Remove implements [indexer.Files]. It erases the content, so that a read after the unmapping shows.
func (s *searchNode) Remove(number uint64) error {
	if !s.ended {
		clear(s.files.segments[number])
		delete(s.files.segments, number)
	}
	return nil
}

// Poll implements [indexer.Files].
func (*searchNode) Poll() {}

// Epoch implements [indexer.Files].
func (s *searchNode) Epoch() *block.Epoch { return &s.epoch }

// RenewEpoch implements [indexer.Files].
func (*searchNode) RenewEpoch() {}

// Stamp implements [indexer.Files]. Faults damage files only while their node is down.
func (*searchNode) Stamp(uint64) int64 { return 0 }

// Exists implements [indexer.Files].
func (s *searchNode) Exists(number uint64) bool { return s.files.segments[number] != nil }

func (s *searchNode) checkDisk() error {
	switch disk := s.node.disk; {
	case s.ended:
		return errNodeEnded
	case disk.failing() || disk.nearlyFull:
		s.files.faulty = true
		return syscall.ENOSPC
	}
	return nil
}

// sync makes a change durable. Other events happen before and after it, and the node may lose power at both points.
func (s *searchNode) sync(change func()) error {
	n := s.node
	pass := func(d time.Duration) bool {
		return s.wait(func(resume func()) {
			n.after(d, kindTask, func() {
				if chance(s.rng, 0.3) && n.crashIfAt(crashInIndexer) {
					n.cluster.searchCounts.Crashes++
					return
				}
				resume()
			})
		})
	}
	if pass(n.disk.syncTime()) {
		change()
	}
	if !pass(s.delay()) {
		return errNodeEnded
	}
	return nil
}

// indexFaults are drawn only for plans with searches.
var indexFaults = []faultKind{
	{"crash-in-indexer", 3 * time.Second, func(s *strike) {
		n := s.victim()
		n.CrashAt(crashInIndexer)
		s.endLater(200*time.Millisecond, 2*time.Second, func() {
			n.CrashAt(crashNowhere)
			n.Start()
		})
	}},
	{"corrupt-index", 6 * time.Second, func(s *strike) {
		n := s.victim()
		n.Crash()
		n.disk.indexes.damage(s.rng)
		s.revive(n)
	}},
}

// damage deletes a segment file, or flips a bit in one or in the manifest.
func (f *indexFiles) damage(rng *rand.Rand) {
	if len(f.segments) == 0 {
		return
	}
	f.faulty = true
	number := pick(rng, slices.Sorted(maps.Keys(f.segments))...)
	if data := pick(rng, f.segments[number], f.manifest, nil); len(data) > 0 {
		data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
	} else {
		delete(f.segments, number)
	}
}
