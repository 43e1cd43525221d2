package indexer

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Config has what an [Indexer] needs. DocumentBytes, Reserve and NewStateLock are optional.
type Config struct {
	Engine engine.Engine
	Files  Files
	Peers  Peers
	// MemoryBytes is the heap for building and merging segments. All size limits follow from it.
	MemoryBytes int
	// DocumentBytes is the most memory that the analysis of one document may take. A larger one is an indexing failure.
	DocumentBytes int
	// Reserve waits for the memory of an indexing step. It gives up soon after goOn has returned false.
	Reserve func(bytes int, goOn func() bool) (release func(), ok bool)
	// Now reads a monotonic clock. Wake asks for a call of [Indexer.Next]. Both are called under a lock: they must
	// not block or call the Indexer.
	Now  func() time.Duration
	Wake func(Lane)
	// Resume is called when a shard is no longer [Indexer.Backlogged].
	Resume func(katakv.ShardID)
	// NewStateLock may be nil if the indexer is never called concurrently.
	NewStateLock func() StateLock
	// Warn receives errors from which the indexer recovers by retrying or rebuilding.
	Warn func(error)
}

// StateLock is the exclusive right to replace a partition's state, so that concurrent queries do not repeat each
// other's work. It is not a mutex, because its holder reads the disk, and a waiting query must be able to time out.
type StateLock interface {
	// Acquire calls queued, which must not block, and then waits for the lock. Callers get the lock in the order of
	// those calls, which do not overlap. It gives up and returns false soon after goOn has returned false.
	Acquire(queued func(), goOn func() bool) bool
	Release()
}

// uncontended is the [StateLock] of an indexer that is never called concurrently.
type uncontended struct{ held bool }

// Acquire implements [StateLock].
func (t *uncontended) Acquire(queued func(), _ func() bool) bool {
	invariant.Check(!t.held, "concurrent use of an indexer without Config.NewStateLock")
	queued()
	t.held = true
	return true
}

// Release implements [StateLock].
func (t *uncontended) Release() { t.held = false }

const (
	// maxStepWork keeps one step of an update, for which queries may wait, to some tens of milliseconds.
	maxStepWork = 4 << 20
	// One step is at most 1/stepShare of the memory.
	stepShare = 16
	// maxHeapBytes bounds the segments that a crash loses.
	maxHeapBytes = 64 << 20
)

// Indexer holds the indexes of all replicas of a node.
type Indexer struct {
	cfg       Config
	stepWork  int
	heapLimit int // for segments that are only in memory

	filter        atomic.Pointer[dirtykeys.Filter]
	lastSegmentID atomic.Uint64
	backlogged    atomic.Int32 // number of replicas
	// changes counts the calls of ReplicasChanged, and listed those that replicas reflects.
	changes, listed atomic.Uint64
	outdated        atomic.Bool // see [Indexer.SetOutdated]
	counts          struct{ copies, rebuilds, damaged atomic.Uint64 }

	mu          sync.Mutex
	definitions []*definition // by ID
	replicas    map[katakv.ShardID]*replica
	queues      [Lanes][]*partition // those that may have work, now or later
	heapBytes   int
	mergeBytes  int // heap reserved by long merges
	disk        diskState
	uploads     map[uint64]*upload // by transfer ID
	lastUpload  uint64

	transactions map[katakv.ShardID]*transactions
}

// replica has the partitions of one replica. Indexer.mu guards all but the first three fields.
type replica struct {
	shard      katakv.ShardID
	id         katakv.ReplicaID
	first      katakv.Slot // which a split does not change
	partitions map[uint64]*partition
	// holder is the replica whose log has this one's dirty keys: its parent while a split awaits replay, otherwise
	// itself or nil.
	holder *replica
	// reported is the index of the last commit, and durable the lowest position in the manifest.
	reported, durable katakv.Index
	expected          katakv.Index // of a snapshot, until all partitions have reached it
	backlog           int
	rebuilding        int  // number of partitions
	empty             bool // waits for its first snapshot
}

// partition is one index in one replica.
type partition struct {
	index      *definition
	replica    *replica
	stateLock  StateLock
	dropped    atomic.Bool
	workPerKey atomic.Int64 // the recent mean work for one dirty key
	// readAt has the applied index at which large documents were last indexed, by engine key. stateLock guards it.
	readAt map[string]katakv.Index

	// Indexer.mu guards the rest.
	state state
	// tracked is set once an update has completed. From then on, lastDirty is the last commit that concerned the
	// partition, and no commit after the state's position and up to cleanThrough did.
	tracked                 bool
	lastDirty, cleanThrough katakv.Index
	backlog                 int // estimated work of the unread dirty keys
	addedWork               int // the sum of all additions to backlog
	// updateAt is when the unread dirty keys are due to be indexed, and changedAt when the last ones arrived.
	updateAt, changedAt time.Duration
	lanes               [Lanes]laneState
}

// Open returns an indexer that continues from the manifest in cfg.Files, if there is a valid one. Call it before log
// entries are replayed. The limits on one indexing step and on segments in memory follow from cfg.MemoryBytes. A
// background job then reconciles the indexer with the replicas in the engine.
func Open(cfg Config) (*Indexer, error) {
	if cfg.NewStateLock == nil {
		cfg.NewStateLock = func() StateLock { return &uncontended{} }
	}
	if cfg.Reserve == nil {
		cfg.Reserve = func(int, func() bool) (func(), bool) { return nil, true }
	}
	x := &Indexer{
		cfg: cfg, stepWork: min(cfg.MemoryBytes/stepShare, maxStepWork),
		heapLimit: min(cfg.MemoryBytes/4, maxHeapBytes), uploads: make(map[uint64]*upload),
		replicas: make(map[katakv.ShardID]*replica), disk: diskState{files: make(map[uint64]*file)},
		transactions: make(map[katakv.ShardID]*transactions),
	}
	if err := x.load(); err != nil {
		return nil, err
	}
	x.ReplicasChanged()
	return x, nil
}

// Define sets which search indexes exist, from the cluster's catalog. In every replica on this node, it drops the
// partitions of removed indexes and creates empty ones for new indexes, which a backfill then fills. It also replaces
// the filter that selects the keys to record as dirty. Until its first call, the indexes are those in the manifest.
func (x *Indexer) Define(all []*schema.Index) {
	x.mu.Lock()
	old := x.definitions
	x.mu.Unlock()
	next := make([]*definition, len(all))
	for i, ix := range all {
		// An ID never changes its definition. Reusing the old object lets pointer equality detect an unchanged list.
		if next[i] = find(old, ix.ID); next[i] == nil {
			next[i] = newDefinition(ix)
		}
	}
	slices.SortFunc(next, func(a, b *definition) int { return cmp.Compare(a.ID, b.ID) })
	if slices.Equal(old, next) {
		return
	}
	filter := filterOf(next)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.definitions = next
	x.filter.Store(filter)
	for _, t := range x.transactions {
		clear(t.byIndex) // forgets the dropped indexes
	}
	dropped := slices.DeleteFunc(slices.Clone(old), func(d *definition) bool { return find(next, d.ID) != nil })
	for _, r := range x.replicasLocked() {
		for _, d := range dropped {
			x.dropLocked(r.partitions[d.ID])
		}
		for _, d := range next {
			if r.partitions[d.ID] == nil {
				// If the replica awaits its first snapshot, rebuild makes it try to copy the index from a peer.
				x.addLocked(r, d, state{rebuild: r.empty})
			}
		}
	}
	x.checkpointWithinLocked(0)
}

func find(definitions []*definition, id uint64) *definition {
	byID := func(d *definition, id uint64) int { return cmp.Compare(d.ID, id) }
	if at, found := slices.BinarySearchFunc(definitions, id, byID); found {
		return definitions[at]
	}
	return nil
}

func filterOf(definitions []*definition) *dirtykeys.Filter {
	scopes := make([]dirtykeys.Scope, len(definitions))
	for i, d := range definitions {
		scopes[i] = dirtykeys.Scope{ID: d.ID, Database: uint8(d.Database), Prefixes: d.prefixes}
	}
	return dirtykeys.NewFilter(scopes)
}

// ReplicasChanged must be called after a replica was created, deleted or replaced by a snapshot. It does not block.
func (x *Indexer) ReplicasChanged() {
	x.changes.Add(1)
	x.cfg.Wake(Update)
}

// listReplicas reconciles the indexer with the replicas in the engine, if [Indexer.ReplicasChanged] was called since
// the last time. It drops the partitions (one per index and replica) of replicas that are gone, and creates those of
// new replicas. A shard that a split has created inherits its parent's segments.
func (x *Indexer) listReplicas() error {
	if x.listed.Load() == x.changes.Load() {
		return nil
	}
	changes := x.changes.Load()
	metas, err := inventory.ListMetas(x.cfg.Engine)
	x.mu.Lock()
	defer x.mu.Unlock()
	if changes <= x.listed.Load() { // a concurrent call was faster
		return nil
	}
	if x.listed.Store(changes); err != nil {
		return err
	}
	metas = slices.DeleteFunc(metas, func(m inventory.ShardMeta) bool { return m.Slots == nil })
	// After a crash the manifest may know a shard that the engine has lost, because the split was not flushed. Its
	// partitions stay while the parent still owns their slots: log replay will create the shard again.
	for _, r := range x.replicasLocked() {
		if at := slices.IndexFunc(metas, r.belongsTo); at >= 0 {
			// The holder's log has the dirty keys of r: it is r itself, or its parent until the split is replayed.
			r.holder = x.replicas[metas[at].Shard]
		} else {
			for _, d := range x.definitions {
				x.dropLocked(r.partitions[d.ID])
			}
			delete(x.replicas, r.shard)
		}
	}
	others := x.replicasLocked()
	for _, m := range metas {
		r := x.replicas[m.Shard]
		if r == nil {
			r = x.addReplicaLocked(m.Shard, m.Replica, m.Slots.First)
			for _, d := range x.definitions {
				x.addLocked(r, d, inherit(others, d, &m))
			}
		}
		// A snapshot advances a replica without a call from the core. Marking its partitions dirty makes them read the
		// dirty-key log, and find the gap in it.
		if r.empty = m.Empty(); r.reported < m.Applied { // perhaps by a snapshot
			x.transactionsLocked(m.Shard).assumeAt(m.Applied)
			for _, d := range x.definitions {
				p := r.partitions[d.ID]
				x.markDirtyLocked(p, m.Applied, 0)
				p.updateAt, p.lanes[Update].retryAt = 0, 0 // so that a gap is found without delay
				x.enqueueLocked(p, Update)
			}
		}
	}
	return nil
}

// belongsTo reports whether m is this replica, or its parent that has yet to replay the split after a crash.
func (r *replica) belongsTo(m inventory.ShardMeta) bool {
	if m.Shard == r.shard {
		return m.Replica == r.id
	}
	return !m.Empty() && m.Slots.Contains(r.first)
}

// inherit returns the initial state of index d for the new replica m. If a split has created m, that is the state of
// its parent, so that nothing needs to be indexed again. Otherwise it is an empty state that must be rebuilt. A parent
// is recognized by a state whose slots strictly contain those of m. Whether the replica's dirty-key log continues from
// that state is checked when the log is read.
func inherit(others []*replica, d *definition, m *inventory.ShardMeta) state {
	best := state{rebuild: true}
	// Segments are immutable, so parent and child can share them; each deletes the other's documents in
	// [update.dropLostSlots]. Among several ancestors, the most recent state leaves the fewest dirty keys to index.
	for _, r := range others {
		s := r.partitions[d.ID].currentLocked()
		if !m.Empty() && s.horizon > best.horizon && s.slots != *m.Slots &&
			s.slots.Contains(m.Slots.First) && s.slots.Contains(m.Slots.Last) {
			best = s
		}
	}
	return best
}

func (x *Indexer) addReplicaLocked(shard katakv.ShardID, id katakv.ReplicaID, first katakv.Slot) *replica {
	x.replicas[shard] = &replica{shard: shard, id: id, first: first, partitions: make(map[uint64]*partition)}
	return x.replicas[shard]
}

func (x *Indexer) addLocked(r *replica, d *definition, s state) {
	p := &partition{index: d, replica: r, stateLock: x.cfg.NewStateLock()}
	r.partitions[d.ID] = p
	x.publishLocked(p, &s)
}

func (x *Indexer) dropLocked(p *partition) {
	x.publishLocked(p, &state{})
	x.addBacklogLocked(p, -p.backlog)
	p.dropped.Store(true)
	delete(p.replica.partitions, p.index.ID)
	x.checkpointWithinLocked(0)
}

// publishLocked makes s the current state of a partition (one search index in one replica), without segments whose
// entries are all deleted. It updates the count of rebuilding partitions and the heap use, and schedules the background
// jobs that the new state may need: a transfer or an update, a checkpoint, and merges.
func (x *Indexer) publishLocked(p *partition, s *state) {
	if p.dropped.Load() {
		return
	}
	// A running merge whose input disappears here treats all its entries as deleted: see [state.replace].
	s.segments = slices.DeleteFunc(slices.Clone(s.segments), func(c segmentRef) bool { return c.live() == 0 })
	old := p.state
	// An untracked partition always counts as stale, so a backfill keeps getting updates without new writes.
	p.state, p.tracked = *s, p.tracked && !s.building()
	if old.behindPeers() {
		p.replica.rebuilding--
	}
	if s.behindPeers() {
		p.replica.rebuilding++
	}
	if p.state.awaitsTransfer() {
		x.enqueueLocked(p, Transfer)
	} else if p.staleLocked() {
		x.enqueueLocked(p, Update)
	}
	// A finished backfill is saved at once, so that a restart does not repeat it. Otherwise, unchanged segments need no
	// accounting and no merge.
	if old.building() && !s.building() {
		x.checkpointWithinLocked(0)
	} else if slices.EqualFunc(old.segments, s.segments, func(a, b segmentRef) bool { return a.Live == b.Live }) {
		return
	}
	if x.heapBytes += sizeOf(s.segments).heapBytes - sizeOf(old.segments).heapBytes; x.heapBytes >= x.heapLimit/2 {
		x.cfg.Wake(Checkpoint)
	}
	x.enqueueLocked(p, ShortMerge)
	x.enqueueLocked(p, LongMerge)
}

// edit applies modify to a copy of a partition's state, and publishes the result. It holds the state lock, so that a
// concurrent update cannot overwrite the change. The list of segments is cloned because running queries share it.
func (x *Indexer) edit(p *partition, modify func(*state)) {
	p.stateLock.Acquire(func() {}, func() bool { return true })
	defer p.stateLock.Release()
	s := x.stateOf(p)
	s.segments = slices.Clone(s.segments)
	modify(&s)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.publishLocked(p, &s)
}

func (x *Indexer) stateOf(p *partition) state {
	x.mu.Lock()
	defer x.mu.Unlock()
	return p.state
}

// partitionOf returns the part of the search index with an ID that covers this node's replica of a shard, or nil if the
// indexer does not know the replica or the index.
func (x *Indexer) partitionOf(shard katakv.ShardID, id uint64) *partition {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[shard]; r != nil {
		return r.partitions[id]
	}
	return nil
}

func (x *Indexer) replicasLocked() []*replica {
	return slices.SortedFunc(maps.Values(x.replicas), func(a, b *replica) int { return cmp.Compare(a.shard, b.shard) })
}

// partitionsLocked yields all partitions (one per search index and replica), ordered by shard and index ID. The fixed
// order keeps manifests and simulations deterministic.
func (x *Indexer) partitionsLocked() iter.Seq[*partition] {
	return func(yield func(*partition) bool) {
		for _, r := range x.replicasLocked() {
			for _, d := range x.definitions {
				if !yield(r.partitions[d.ID]) {
					return
				}
			}
		}
	}
}

// Reindexing returns the shards, ascending, in which this node cannot serve an index yet that other replicas probably
// can. The node gossips the list, so that leadership moves to a replica that can answer searches.
func (x *Indexer) Reindexing() (shards []katakv.ShardID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.replicas {
		if r.rebuilding > 0 || r.behindSnapshotLocked() || x.outdated.Load() {
			shards = append(shards, r.shard)
		}
	}
	slices.Sort(shards)
	return shards
}

// SetOutdated says whether a search has needed a definition that this node cannot read, for example because it cannot
// reach the leader of their shard. All shards then count as [Indexer.Reindexing], so that other nodes lead them.
func (x *Indexer) SetOutdated(outdated bool) { x.outdated.Store(outdated) }

// ExpectSnapshot must be called when a Raft snapshot at a log index begins to arrive. The shard counts as
// [Indexer.Reindexing] until its search indexes have reached that log index, by a transfer, a backfill or the dirty-key
// log. Waiting until an update finds the gap in that log would be too late: by then the leader sees the replica as
// caught up, and may have transferred leadership to it.
func (x *Indexer) ExpectSnapshot(shard katakv.ShardID, index katakv.Index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r := x.replicas[shard]; r != nil {
		r.expected = index
	}
}

// behindSnapshotLocked reports whether any search index of the replica has yet to reach the Raft snapshot that
// [Indexer.ExpectSnapshot] announced. Once all have, it clears the expectation.
func (r *replica) behindSnapshotLocked() bool {
	if r.expected == 0 {
		return false
	}
	for _, p := range r.partitions {
		if p.currentLocked().position.Index < r.expected {
			return true
		}
	}
	r.expected = 0
	return false
}

// Counts are events since the start, each of one index in one replica.
type Counts struct {
	// Copies were received from other nodes. Rebuilds are backfills of existing indexes.
	Copies, Rebuilds uint64
	// Damaged counts those that were discarded because a segment was damaged.
	Damaged uint64
}

// Counts returns the current counts.
func (x *Indexer) Counts() Counts {
	return Counts{x.counts.copies.Load(), x.counts.rebuilds.Load(), x.counts.damaged.Load()}
}

// Status describes one index in one replica. It may lag behind writes.
type Status struct {
	Index uint64
	// Building is set during a backfill.
	Building bool
	Progress float64
	// Documents includes keys that failed to index.
	Documents, Segments, Bytes int
	// Backlog is the work that waits, in units of one small document.
	Backlog int
}

// Status returns a row for each search index in each replica, by shard, for monitoring. The backlog is converted from
// units of indexing work to an estimated number of keys.
func (x *Indexer) Status() (rows []Status) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for p := range x.partitionsLocked() {
		s, sum := &p.state, sizeOf(p.state.segments)
		rows = append(rows, Status{
			Index: p.index.ID, Building: s.building(), Progress: s.progress(p.index),
			Documents: sum.entries, Segments: len(s.segments), Bytes: sum.bytes, Backlog: p.backlog / keyWork,
		})
	}
	return rows
}
