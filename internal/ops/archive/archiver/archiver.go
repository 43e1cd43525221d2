package archiver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// maxWriters is how many change objects are written at a time: enough to write those of a hundred shards every second
// if the store takes 80 ms for each.
const maxWriters = 8

// pruneInterval is how often objects beyond the retention period are deleted.
const pruneInterval = 6 * time.Hour

// Source is the node whose shards are archived.
type Source interface {
	// Led returns the shards with keys that this node leads.
	Led() []Shard
	// View returns a snapshot of the node's engine, or nil if the node stops. Each snapshot slows clients' writes, so
	// use it sparingly, as for base copies.
	View() engine.Snapshot
	// Reader returns the node's engine as it changes.
	Reader() engine.Reader
	// Stored reports that the archive has all changes of a shard before next, so that the history may be trimmed.
	Stored(shard katakv.ShardID, next katakv.Index)
}

// Shard is a shard that the node leads, and the last index that it has applied.
type Shard struct {
	ID      katakv.ShardID
	Applied katakv.Index
}

// Config builds an Archiver. All fields are needed.
type Config struct {
	Archive *archive.Archive
	Source  Source
	// Every is how often the new changes of a shard are written.
	Every time.Duration
	// Keep returns for how long any moment must be restorable; zero: for ever.
	Keep func() time.Duration
	// BytesPerSecond limits how fast shards are read for copies.
	BytesPerSecond int
	// Memory is the budget from which objects are built.
	Memory *account.Budget
	Logger *slog.Logger
}

// Archiver writes the archive of the shards that one node leads.
type Archiver struct {
	cfg     Config
	began   time.Duration
	workers sync.WaitGroup
	wake    chan struct{} // has a token when a writer or copier has ended
	writers chan struct{} // has a token for each writer
	copier  chan struct{} // has a token while a shard is copied
	// reader has a token while a history is read. Reads take turns, because the engine may load several very large
	// entries for one, and the size of what it returns is reserved only afterwards.
	reader chan struct{}

	mu struct {
		sync.Mutex
		shards map[katakv.ShardID]*shard // nil at first
		// looked is when the led shards were last polled. Writes are scheduled from it, so that delays do not add up.
		looked time.Duration
		loss   loss
	}
}

// shard is a shard that the node leads. Archiver.mu guards all but the id.
type shard struct {
	id      katakv.ShardID
	applied katakv.Index
	writing bool // set while changes are written or the store is checked
	// complete is when the archive last had everything of the shard.
	complete time.Time
	// checked is when the store was last known to have what it had confirmed.
	checked time.Time
	// writeProblem, copyProblem and checkProblem say why the last write, copy or check has failed; nil: it has not.
	writeProblem, copyProblem, checkProblem error
	prune                                   time.Duration // when to delete old objects of the shard
	state
}

// New returns an archiver.
func New(cfg Config) *Archiver {
	return &Archiver{
		cfg: cfg, began: clock.Monotonic(),
		wake: make(chan struct{}, 1), writers: make(chan struct{}, maxWriters), copier: make(chan struct{}, 1),
		reader: make(chan struct{}, 1),
	}
}

// timelines returns a shard's metadata and its timelines, up to the index that this node has applied.
func timelines(r engine.Reader, shard katakv.ShardID) (layout.Meta, history.Timelines, error) {
	meta, err := layout.ReadMeta(r, shard)
	if err != nil {
		return meta, history.Timelines{}, err
	}
	t, err := history.ReadTimelines(r, shard, meta.Applied)
	return meta, t, err
}

// view returns the part of the archive that leads to the present state of a shard.
func (a *Archiver) view(shard katakv.ShardID) (*archive.Archive, error) {
	_, t, err := timelines(a.cfg.Source.Reader(), shard)
	return a.cfg.Archive.Along(shard, t), err
}

// now returns the time since the archiver was made.
func (a *Archiver) now() time.Duration { return clock.Monotonic() - a.began }

// Run archives the shards that this node leads until the context ends, and then waits for its workers. Each tick
// refreshes the set of shards. Workers are dispatched after each tick, and also whenever one ends, so that a shard that
// waits for a free worker need not wait for the next tick.
func (a *Archiver) Run(ctx context.Context) {
	defer a.workers.Wait()
	ticks := clock.NewTicker(pollInterval)
	defer ticks.Stop()
	for {
		a.updateShards(a.cfg.Source.Led())
		for again := true; again; {
			a.dispatch(ctx)
			select {
			case <-ctx.Done():
				return
			case <-a.wake:
			case <-ticks.C:
				again = false
			}
		}
	}
}

// updateShards replaces the archiver's set of shards by those that the node leads now, with their applied indexes. It
// keeps the state of known shards, and forgets the others, since their new leaders archive them.
func (a *Archiver) updateShards(led []Shard) {
	now := clock.Wall()
	a.mu.Lock()
	defer a.mu.Unlock()
	before := a.mu.shards
	a.mu.looked = a.now()
	a.mu.shards = make(map[katakv.ShardID]*shard, len(led))
	for _, l := range led {
		s := before[l.ID]
		if s == nil {
			s = &shard{id: l.ID, complete: now}
		}
		s.applied = l.Applied
		// The archive has everything of an idle shard, so its lag must not grow although nothing is written.
		if s.loaded && s.next > s.applied && s.restorable() {
			s.complete = now
		}
		a.mu.shards[l.ID] = s
	}
}

// dispatch starts background workers for the shards that need them, as far as the concurrency limits allow. A writer
// uploads a shard's new changes, or checks that the store has lost nothing, and a shard has one at a time. The single
// copier uploads a base copy (a snapshot of the shard), or deletes expired objects.
func (a *Archiver) dispatch(ctx context.Context) {
	now, wall := a.now(), clock.Wall()
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.mu.shards { // the map's random order keeps any shard from starving
		switch looked := a.mu.looked; {
		case s.writing:
		case s.wantsCheck(now):
			s.writing = a.begin(a.writers, func() { a.check(ctx, s) })
		case s.wantsWrite(s.applied, looked):
			s.writing = a.begin(a.writers, func() { a.write(ctx, s, looked) })
		}
		switch {
		case s.wantsCopy(wall):
			a.begin(a.copier, func() { a.copy(ctx, s) })
		case s.loaded && now >= s.prune && a.cfg.Keep() != 0 && a.begin(a.copier, func() { a.removeOld(ctx, s.id) }):
			s.prune = now + pruneInterval
		}
	}
}

// begin runs f on a new goroutine that holds a token of semaphore. It returns false, without waiting, if none is free.
// When f ends, the goroutine wakes [Archiver.Run] to dispatch more work.
func (a *Archiver) begin(semaphore chan struct{}, f func()) bool {
	select {
	case semaphore <- struct{}{}:
	default:
		return false
	}
	a.workers.Go(func() {
		f()
		<-semaphore
		select {
		case a.wake <- struct{}{}:
		default:
		}
	})
	return true
}
