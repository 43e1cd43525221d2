package indexing

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/semaphore"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/segment"
)

const (
	// Indexing may use 1/heapShare of the node's memory.
	heapShare = 8
	// yieldInterval is how long a job runs before it lets requests use its CPU.
	yieldInterval = 500 * time.Microsecond
	// warnInterval limits the log output while a disk is full and every index fails.
	warnInterval = 10 * time.Second
)

// Config configures a [Service].
type Config struct {
	// Dir is created with the first index.
	Dir    string
	Engine engine.Engine
	// MemoryBytes is the limit for the whole process.
	MemoryBytes int64
	// Account has the budget for the steps of indexing. DocumentBytes is [indexer.Config.DocumentBytes].
	Account       *account.Account
	DocumentBytes int
	// DiskNearlyFull stops the writing of segments, which would otherwise take the space that the node needs to run.
	// It leaves them a part of the disk's reserve, because only merges free the space of deleted documents.
	DiskNearlyFull func() bool
	// Barrier, unless nil, makes all applied entries durable. A checkpoint names log indexes, which other entries would
	// get if these were lost.
	Barrier func() error
	// Resume is [indexer.Config.Resume].
	Resume  func(katakv.ShardID)
	Cluster Cluster
	Logger  *slog.Logger
	// ScrubInterval is the pause between two passes over all segments. Zero means five minutes.
	ScrubInterval time.Duration
}

// Service is the indexer of a node.
type Service struct {
	*indexer.Indexer
	files       *files
	peers       *peers
	wake        [indexer.Lanes]chan struct{}
	nextWarning atomic.Int64
}

// Open loads the node's search indexes from cfg.Dir, and connects the indexer to files, peers and the log. Background
// work begins only with Run.
func Open(cfg Config) (_ *Service, err error) {
	s := &Service{files: &files{cfg: cfg, mapped: make(map[uint64][]byte), open: make(map[uint64]*os.File)}}
	s.peers = &peers{Cluster: cfg.Cluster, stopped: make(chan struct{}), waiting: make(map[uint64]request)}
	for lane := range s.wake {
		s.wake[lane] = make(chan struct{}, 1)
	}
	s.Indexer, err = indexer.Open(indexer.Config{
		Engine: cfg.Engine, Files: s.files, Peers: s.peers, MemoryBytes: int(cfg.MemoryBytes / heapShare),
		Now: clock.Monotonic, Wake: s.notify, Resume: cfg.Resume, DocumentBytes: cfg.DocumentBytes,
		Reserve:      stepMemory{cfg.Account, make(semaphore.Semaphore, 1)}.reserve,
		NewStateLock: func() indexer.StateLock { return &stateLock{} },
		Warn: func(err error) {
			if errors.Is(err, segment.ErrDamaged) {
				cfg.Logger.Error("a search index file is damaged and will be replaced: check the disk", "error", err)
			} else if claim(&s.nextWarning, warnInterval) {
				cfg.Logger.Warn("search indexing failed and will be retried: check the disk", "error", err)
			}
		},
	})
	if err != nil {
		s.files.close()
		return nil, err
	}
	return s, nil
}

// Run executes the indexer's background jobs and scrubs its segments until ctx ends, and then writes a last checkpoint.
// Each kind of job (lane) has its own workers, so that slow jobs do not delay urgent ones.
func (s *Service) Run(ctx context.Context) {
	var workers sync.WaitGroup
	for lane := range indexer.Lanes {
		count := max(1, runtime.GOMAXPROCS(0)/2)
		if lane != indexer.LongMerge { // the indexer limits the memory of long merges itself
			count = min(count, s.MaxWorkers())
		}
		for range count {
			workers.Go(func() { s.work(ctx, lane) })
		}
	}
	s.scrub(ctx)
	// scrub returns when ctx ends. Workers that wait for a peer's response must be woken before they can end.
	close(s.peers.stopped)
	workers.Wait()
	run(ctx, func(func() bool) { s.Flush() })
}

// LimitMemory releases mapped pages if memory is short. Call it regularly: the heap also grows while no index is read.
func (s *Service) LimitMemory() { s.files.Poll() }

// Close unmaps the files. Run and all reads must have returned.
func (s *Service) Close() { s.files.close() }

func (s *Service) notify(lane indexer.Lane) {
	select {
	case s.wake[lane] <- struct{}{}:
	default:
	}
}

// work is the loop of one indexing worker: it runs the jobs of one kind (lane) until ctx ends. Without a job it sleeps
// until the indexer wakes it, or until the next job is due.
func (s *Service) work(ctx context.Context, lane indexer.Lane) {
	timer := clock.NewTimer(indexer.Never)
	defer timer.Stop()
	for ctx.Err() == nil {
		job, at := s.Next(lane)
		if job != nil {
			s.notify(lane) // there may be work for another worker
			run(ctx, job)
			continue
		}
		timer.Reset(at - clock.Monotonic())
		select {
		case <-ctx.Done():
		case <-s.wake[lane]:
		case <-timer.C:
		}
	}
}

// run executes a background indexing job, and recovers from its panics, including faults on mapped files. The job calls
// back often: the callback yields the CPU to client requests every yieldInterval, and stops the job when ctx ends.
func run(ctx context.Context, job indexer.Job) {
	defer panics.Recover("search indexing", nil)
	debug.SetPanicOnFault(true) // a mapped file can be truncated or unreadable
	var nextYield atomic.Int64
	job(func() bool {
		if claim(&nextYield, yieldInterval) {
			runtime.Gosched()
		}
		return ctx.Err() == nil
	})
}

// claim returns true at most once in each interval. next holds the end of the current one.
func claim(next *atomic.Int64, interval time.Duration) bool {
	at, now := next.Load(), clock.Monotonic()
	return int64(now) >= at && next.CompareAndSwap(at, int64(now+interval))
}
