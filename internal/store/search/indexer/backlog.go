package indexer

import (
	"maps"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// backlogSteps is how many steps of indexing a replica may lag before its leader delays writes to indexed keys. A
// query has to do that much work before it can start.
const backlogSteps = 2

// Filter implements [dirtykeys.Observer].
func (x *Indexer) Filter() *dirtykeys.Filter { return x.filter.Load() }

// Recorded implements [dirtykeys.Observer]: a core calls it after each engine commit of a replica. It marks the search
// indexes that the commit affects as stale, and adds the estimated indexing work to their backlog, which drives write
// backpressure. It returns the Raft index up to which the replica's dirty-key log may be trimmed.
func (x *Indexer) Recorded(report *dirtykeys.Report) (obsolete katakv.Index) {
	x.mu.Lock()
	defer x.mu.Unlock()
	r, applied := x.replicas[report.Shard], report.Meta.Applied
	if r == nil || r.id != report.Meta.Replica {
		return 0
	}
	// After a flush, a split or a gap, or with a filter from before the last Define, report.Keys does not name all
	// affected indexes. Each must then read the dirty-key log, or currentLocked would advance it over changes that it
	// has missed.
	if report.Everything || report.Filter != x.Filter() {
		for _, d := range x.definitions {
			x.markDirtyLocked(r.partitions[d.ID], applied, 0)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(report.Keys)) {
		if p := r.partitions[id]; p != nil {
			// A small write can change a large document, so the measured cost of recent keys is a lower bound.
			perKey := max(keyWork+report.Bytes/report.Records, int(p.workPerKey.Load()))
			x.markDirtyLocked(p, applied, report.Keys[id]*perKey)
		}
	}
	// Set last, because markDirtyLocked needs the previous commit: the last one known not to concern a partition.
	r.reported = applied
	// The dirty-key log is trimmed up to the manifest, not up to the states in memory, because a restart continues from
	// there.
	return r.durable
}

// markDirtyLocked records that the commit at a Raft index has changed keys of a partition (one search index in one
// replica), and schedules a background update. work is the estimated cost of indexing those keys.
func (x *Indexer) markDirtyLocked(p *partition, at katakv.Index, work int) {
	if at <= p.state.position.Index { // a query has read it already, or the log is being replayed
		return
	}
	// If the partition was up to date, no commit before this one concerned it. cleanThrough then stays fixed while the
	// partition is stale: it must never pass a commit whose dirty keys are unread.
	if p.changedAt = x.cfg.Now(); !p.staleLocked() {
		p.cleanThrough, p.updateAt = p.replica.reported, p.changedAt+updateDelay
	}
	p.lastDirty = max(p.lastDirty, at)
	wasUrgent := x.urgentLocked(p)
	// Work counts toward backpressure only while updates can reduce it. Otherwise writes would be delayed indefinitely.
	if p.lanes[Update].failures == 0 && !p.state.awaitsTransfer() {
		x.addBacklogLocked(p, work)
	}
	// An update that is already queued may be waiting for updateAt, so the workers are woken if it has become urgent.
	if !p.lanes[Update].queued || !wasUrgent && x.urgentLocked(p) {
		x.enqueueLocked(p, Update)
	}
}

// staleLocked reports whether the partition needs an update.
func (p *partition) staleLocked() bool { return !p.tracked || p.lastDirty > p.state.position.Index }

// currentLocked returns a copy of the state of one search index in one replica, with its position in the dirty-key log
// advanced past the commits that changed none of its keys. So writes cost nothing for the indexes that they do not
// touch, and those indexes do not keep the dirty-key log from being trimmed.
func (p *partition) currentLocked() state { return p.currentUpToLocked(math.MaxUint64) }

// currentUpToLocked is [partition.currentLocked], but advances the position no further than to the commit at limit.
func (p *partition) currentUpToLocked(limit katakv.Index) state {
	if !p.staleLocked() {
		p.cleanThrough = p.replica.reported
	}
	s, clean := p.state, min(p.cleanThrough, limit)
	if s.started() && clean > s.position.Index {
		s.position, s.horizon = dirtykeys.Position{Index: clean}, max(s.horizon, clean)
	}
	return s
}

// urgentLocked reports whether a partition has enough dirty keys to index them without waiting for more.
func (x *Indexer) urgentLocked(p *partition) bool {
	return p.backlog >= x.stepWork*3/4 || x.overLimit(p.replica)
}

func (x *Indexer) overLimit(r *replica) bool { return r.backlog >= backlogSteps*x.stepWork }

// addBacklogLocked adds work, which may be negative, to the estimated unindexed work of a partition and of its replica.
// It maintains the count of replicas over the limit, which [Indexer.Backlogged] reads without the lock. It reports
// whether the replica has fallen below the limit, so that delayed writes can resume.
func (x *Indexer) addBacklogLocked(p *partition, work int) (resumed bool) {
	work = max(work, -p.backlog)
	before := x.overLimit(p.replica)
	p.backlog += work
	p.addedWork += max(work, 0)
	p.replica.backlog += work
	switch after := x.overLimit(p.replica); {
	case after && !before:
		x.backlogged.Add(1)
	case before && !after:
		x.backlogged.Add(-1)
		return true
	}
	return false
}

// Backlogged reports whether a shard has so many unindexed changes that its leader should delay writes to indexed keys.
// That bounds the indexing that a search must do before it starts. There is no backpressure while checkpoints fail,
// because it would also block the deletions that free a full disk.
func (x *Indexer) Backlogged(shard katakv.ShardID) bool {
	if x.backlogged.Load() == 0 {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	r := x.replicas[shard]
	return r != nil && x.overLimit(r) && !x.disk.failed
}

// publishStep publishes the state s that one indexing step has produced, and schedules a checkpoint for it. It
// subtracts the finished work, done, from the partition's backlog, and resumes the shard's writes if that ends the
// backpressure. complete means that s has caught up with the update's engine snapshot.
func (x *Indexer) publishStep(p *partition, s *state, done int, complete bool) {
	x.mu.Lock()
	if p.staleLocked() || sizeOf(s.segments) != sizeOf(p.state.segments) {
		x.checkpointWithinLocked(checkpointDelay)
	}
	// A backfill step counts as a change, so that merges do not treat the partition as idle.
	if p.state.building() {
		p.changedAt = x.cfg.Now()
	}
	// From now on, the partition is stale only if commits report changes to it (tracked). Those accumulate until
	// updateAt.
	if complete {
		p.tracked, p.updateAt, p.lanes[Update].failures = true, x.cfg.Now()+updateDelay, 0
	}
	// The whole backlog is cleared in two cases. The partition is up to date: done may be too low, because the snapshot
	// can include commits that were reported after it was taken. Or it awaits a copy from another replica, for which
	// writes must not wait.
	if x.publishLocked(p, s); !p.staleLocked() || s.awaitsTransfer() {
		done = p.backlog
	}
	resumed := x.addBacklogLocked(p, -done)
	x.mu.Unlock()
	if resumed {
		x.cfg.Resume(p.replica.shard)
	}
}

// heapExhausted reports whether even queries must not add segments until a checkpoint has succeeded.
func (x *Indexer) heapExhausted() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.heapBytes >= 2*x.heapLimit
}
