package node

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// tidyInterval is how long a log writer is idle before it tidies its log: it records what is synced, moves needed
// records out of old segments, and deletes the others.
const tidyInterval = 200 * time.Millisecond

// busyTidyBatches is after how many appends the log is tidied under constant load, and conservingTidyBatches the same
// while disk space is tight.
const busyTidyBatches, conservingTidyBatches = 1024, 16

// logYields is how often a log writer lets other goroutines run before it takes the waiting batches. So the batches of
// a few more passes share one write and one sync. Measured, that saves a tenth of the CPU time of a write and raises
// the throughput by as much.
const logYields = 4

// release says that the state engine has a replica on disk up to an index.
type release struct {
	shard   katakv.ShardID
	replica katakv.ReplicaID
	upTo    katakv.Index
}

// logWriter makes the batches of all cores durable in one log. It writes and syncs all waiting batches together, while
// the next ones form. With [SyncEverySecond], a batch counts as durable once it is written, and timer syncs it later.
type logWriter struct {
	gate *doze.Gate
	log  *raftlog.Log
	// durable is called after each sync for every core that had a batch in it, with the number of its last one.
	durable func(core int, seq uint64)
	// soleDurable replaces durable if run has synced the batches of only one core. It may call leave.
	soleDurable func(core int, seq uint64)

	// owner is held while the log is used, by run, relieve or tryWrite. It guards the next fields.
	owner     sync.Mutex
	spare     map[int]uint64 // alternates with mu.last: the cores of the current write, or empty
	idle      *time.Timer    // nil unless run is running
	sinceTidy int
	failure   error // of relieve or tryWrite, for run to return

	wake  *alarm
	stats atomic.Pointer[raftlog.Stats]
	// began is when the current write to the disk began, by the monotonic clock; 0: there is none.
	began atomic.Int64
	// tidyBegan is the same for tidying the log.
	tidyBegan atomic.Int64
	// conserve is set while disk space is tight.
	conserve atomic.Bool
	// writes has the durations of the writes.
	writes latencies
	timer  syncTimer

	mu struct {
		sync.Mutex
		batches  []*raftlog.Batch
		last     map[int]uint64 // by core, the number of the last of its batches that wait
		releases []release
		probe    bool            // write even if no batch waits
		recent   slowness.Writes // since the last takeWrites
		// away is set from leave to resume, while run works for the core awayFor.
		away      bool
		awayFor   int
		relieving bool // relieve is running
	}
}

func newLogWriter(log *raftlog.Log, durable func(core int, seq uint64)) *logWriter {
	w := &logWriter{log: log, durable: durable, soleDurable: durable, wake: newAlarm()}
	w.mu.last, w.spare = make(map[int]uint64), make(map[int]uint64)
	w.timer.unsynced = make(chan time.Duration, 1)
	w.publish()
	return w
}

// put queues a batch of a core. It never blocks; the limit for uncommitted entries in Raft also limits the queue.
func (w *logWriter) put(core int, b *raftlog.Batch, seq uint64) {
	w.mu.Lock()
	w.mu.batches = append(w.mu.batches, b)
	w.mu.last[core] = seq
	if w.mu.away && w.mu.awayFor != core && !w.mu.relieving {
		w.mu.relieving = true
		go w.relieve()
	}
	w.mu.Unlock()
	w.wake.ring()
}

// hasBatches reports whether a batch waits.
func (w *logWriter) hasBatches() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.mu.batches) > 0
}

// release queues which entries the log may delete.
func (w *logWriter) release(r []release) {
	w.mu.Lock()
	w.mu.releases = append(w.mu.releases, r...)
	w.mu.Unlock()
	w.wake.ring()
}

// probe asks for a write, so that the disk is measured even if the log is idle.
func (w *logWriter) probe() {
	w.mu.Lock()
	w.mu.probe = true
	w.mu.Unlock()
	w.wake.ring()
}

// takeWrites returns the writes that have ended since the previous call.
func (w *logWriter) takeWrites() (writes slowness.Writes) {
	w.mu.Lock()
	defer w.mu.Unlock()
	writes, w.mu.recent = w.mu.recent, slowness.Writes{}
	return writes
}

// run is the log writer's goroutine: it writes and syncs the queued batches until stop is closed. It also tidies the
// log, which deletes obsolete segments, whenever it is idle. Under constant load it tidies after a number of writes,
// and more often if disk space is tight. After an error the log can no longer be trusted.
func (w *logWriter) run(stop <-chan struct{}) error {
	w.owner.Lock()
	defer w.owner.Unlock()
	w.idle = clock.NewTimer(tidyInterval)
	defer func() { w.idle = nil }()
	for {
		tidy, stopped := w.await(stop)
		if w.failure != nil {
			return w.failure
		}
		if err := w.writeAndContinue(); err != nil || stopped {
			return err
		}
		if w.countWrite() || tidy {
			w.sinceTidy = 0
			w.tidyBegan.Store(int64(clock.Monotonic()))
			err := w.log.Tidy()
			w.tidyBegan.Store(0)
			if err != nil {
				return fmt.Errorf("tidy the raft log: %w", err)
			}
			w.publish()
			if w.log.UnsyncedBytes() > 0 {
				w.timer.schedule(clock.Monotonic())
			}
		}
		// An idle node frees the log's buffers, and its timer fires less often.
		if tidy && w.gate.Dozing() {
			w.log.ReleaseBuffers()
		}
		pause, _ := w.gate.Delay(tidyInterval)
		w.idle.Reset(pause)
	}
}

// writeAndContinue is write for run. Several cores are woken, to apply their entries in parallel.
func (w *logWriter) writeAndContinue() error {
	var soleCore int
	var soleSeq uint64
	err := w.write(func(core int, seq uint64) {
		if len(w.spare) == 1 {
			soleCore, soleSeq = core, seq
		} else {
			w.durable(core, seq)
		}
	})
	if soleSeq != 0 {
		w.soleDurable(soleCore, soleSeq)
	}
	return cmp.Or(err, w.failure)
}

// leave frees the log until resume, while run works for a core. A pass can take seconds, so a later batch of another
// core starts relieve. The caller must resume at once if a batch is waiting already.
func (w *logWriter) leave(core int) {
	w.mu.Lock()
	w.mu.away, w.mu.awayFor = true, core
	w.mu.Unlock()
	w.owner.Unlock()
}

func (w *logWriter) resume() {
	w.mu.Lock()
	w.mu.away = false
	w.mu.Unlock()
	w.owner.Lock()
}

// relieve writes the queued batches while run is away.
func (w *logWriter) relieve() {
	w.owner.Lock()
	defer w.owner.Unlock()
	for w.keepsRelieving() {
		w.failure = w.write(w.durable)
		w.sinceTidy++
	}
}

// keepsRelieving reports whether relieve has work. If not, put may start it again.
func (w *logWriter) keepsRelieving() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.relieving = w.mu.away && len(w.mu.batches) > 0 && w.failure == nil
	return w.mu.relieving
}

// await releases owner until run has work. It then yields the CPU a few times, so that more batches share the sync.
func (w *logWriter) await(stop <-chan struct{}) (idle, stopped bool) {
	w.owner.Unlock()
	defer w.owner.Lock()
	select {
	case <-stop:
		return false, true
	case <-w.idle.C:
		return true, false
	case <-w.wake.woken:
	}
	for range logYields {
		runtime.Gosched()
	}
	return false, false
}

// countWrite follows each write, and reports whether the log must be tidied although it is busy.
func (w *logWriter) countWrite() (tidy bool) {
	conserve := w.conserve.Load()
	w.log.ConserveSpace(conserve)
	w.sinceTidy++
	return w.sinceTidy >= busyTidyBatches || conserve && w.sinceTidy >= conservingTidyBatches
}

// tryWrite is write for an [inlineRunner]. It returns false if run must continue: the log is in use, has failed, or
// must be tidied.
func (w *logWriter) tryWrite(durable func(core int, seq uint64)) bool {
	if !w.owner.TryLock() {
		return false
	}
	defer w.owner.Unlock()
	if w.idle == nil || w.failure != nil {
		return false
	}
	w.failure = w.write(durable)
	w.idle.Reset(tidyInterval)
	return w.failure == nil && !w.countWrite()
}

// write appends all queued batches to the Raft log, with one write and one sync, and then notifies the cores that they
// are durable. It also passes on which entries the log may delete, and runs a requested probe of the disk.
func (w *logWriter) write(durable func(core int, seq uint64)) error {
	// The batches and their numbers are taken under one lock. Otherwise a number could be reported whose batch missed
	// this sync, and a replica would acknowledge entries that a crash loses.
	w.mu.Lock()
	batches, releases, probe := w.mu.batches, w.mu.releases, w.mu.probe
	w.mu.batches, w.mu.releases, w.mu.probe = nil, nil, false
	last := w.mu.last
	w.mu.last, w.spare = w.spare, last
	w.mu.Unlock()
	for _, r := range releases {
		w.log.Release(r.shard, r.replica, r.upTo)
	}
	if len(batches) == 0 && !probe {
		return nil
	}
	if err := w.timedAppend(batches); err != nil {
		return fmt.Errorf("append to the raft log: %w", err)
	}
	w.publish()
	// Only now may replicas acknowledge these entries and votes. Batches are appended in the order of put, so a core's
	// last number covers all its earlier ones. After a failed sync nothing is reported, and the node stops.
	for core, seq := range last {
		durable(core, seq)
	}
	clear(last)
	return nil
}

// timedAppend appends and syncs batches, or makes a probe write to measure an idle disk if there are none. It publishes
// the start time while the write runs, so that [logWriter.stalled] can detect a hung disk. It records the duration for
// the metrics and for the detection of slow nodes.
func (w *logWriter) timedAppend(batches []*raftlog.Batch) (err error) {
	began, before := clock.Monotonic(), w.log.WrittenBytes()
	w.began.Store(int64(began))
	if len(batches) == 0 {
		err = w.log.Probe()
	} else {
		err = w.log.Append(batches)
	}
	if err == nil && w.log.UnsyncedBytes() > 0 {
		if w.timer.schedule(began); w.timer.overdue(began) {
			err = w.log.Sync()
		}
	}
	w.began.Store(0)
	took := clock.Monotonic() - began
	w.writes.record(1, took)
	if bytes := w.log.WrittenBytes() - before; bytes > 0 {
		w.mu.Lock()
		w.mu.recent.Add(took, bytes)
		w.mu.Unlock()
	}
	return err
}

// stalled reports whether the log's disk seems hung: the current write has taken longer than limit, plus an allowance
// for its size. Tidying the log counts as such a write only while a batch waits behind it.
func (w *logWriter) stalled(limit time.Duration) bool {
	began := w.began.Load()
	w.mu.Lock()
	if began == 0 && len(w.mu.batches) > 0 {
		began = w.tidyBegan.Load()
	}
	w.mu.Unlock()
	return began != 0 && clock.Monotonic()-time.Duration(began) > limit+liveness.WriteAllowance(w.log.Appending())
}

func (w *logWriter) publish() { w.stats.Store(new(w.log.Stats())) }

func (w *logWriter) close() error {
	if err := w.log.Close(); err != nil {
		return errors.Join(errors.New("close the raft log"), err)
	}
	return nil
}
