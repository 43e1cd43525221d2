package bgsave

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

const (
	// checkInterval is how often the save points are checked. They have whole seconds.
	checkInterval = time.Second
	// slowFinalSnapshot is when a shutdown warns that it may be killed first. Closing the ports may have taken 4 s.
	slowFinalSnapshot = 3 * time.Second
	// slowSnapshot is when the log names the alternative to snapshots: Docker waits no longer for a stop.
	slowSnapshot = 10 * time.Second
)

// The first two are in Redis's words, on which scripts rely.
var (
	errSaving    = errors.New("Background save already in progress")
	errRewriting = errors.New("Background append only file rewriting already in progress")
	errStopping  = errors.New("the server is shutting down")
)

// Host takes the snapshots of a [Saver].
type Host interface {
	// KeyWrites returns a count that grows with each change of the data, unless complete is false.
	KeyWrites() (writes uint64, complete bool)
	// Recount adds the writes of other nodes to that count. With exact, it waits briefly for the latest ones.
	Recount(ctx context.Context, exact bool)
	// Snapshot replaces the selected files. Unless insist is set, it must make no write fail.
	Snapshot(ctx context.Context, files redisfiles.Selection, insist bool) (keys, bytes int64, err error)
	// InPlace reports whether the selected files hold the last snapshot.
	InPlace(files redisfiles.Selection) bool
	// Release lets Redis start with the files. It is called at a stop that leaves all data in them.
	Release() error
}

// Saver takes snapshots one at a time. A request during a snapshot gets the next one, because that one lacks the latest
// writes. It cancels an automatic snapshot, so that clients never wait for one that Redis would not have taken.
type Saver struct {
	// Compress is rdbcompression, for the host.
	Compress atomic.Bool

	logger *slog.Logger
	host   Host
	wake   chan struct{}
	stop   context.CancelFunc
	group  sync.WaitGroup
	// startsWithAOF is the configuration's appendonly, with which a Redis would start here whatever CONFIG SET says.
	startsWithAOF bool
	slowNote      sync.Once
	// runID is [Report.Run].
	runID int64

	mu              sync.Mutex
	schedule        Schedule
	running, queued *job
	// latest is the last snapshot, and rdb the last one that has replaced the RDB file.
	latest, rdb mark
	stopped     bool
	status      Status
	// firstSaved is status.Saved at the start, and hold is [Report.Hold].
	firstSaved time.Time
	hold       Hold
	// numbered is the number of the last job that was queued, and ended is [Report.Ended].
	numbered, ended int64
}

// mark says which writes a snapshot has.
type mark struct {
	// writes is the host's count at its beginning.
	writes uint64
	// outdated is set if it also lacks changes from before the start.
	outdated bool
}

// counted returns the number of writes since the mark, given the host's count.
func (m mark) counted(writes uint64) int64 { return max(int64(writes-m.writes), 0) }

// changes is counted, or unknownChanges if there may be others.
func (m mark) changes(writes uint64, complete bool) int64 {
	if m.outdated || !complete {
		return unknownChanges
	}
	return m.counted(writes)
}

// job is one snapshot, and who has asked for it.
type job struct {
	// awaited is set if a client or the shutdown waits for it.
	awaited, background, rewrite bool // the others are BGSAVE and BGREWRITEAOF; none is set for an automatic snapshot
	// rdb is set if it replaces the RDB file.
	rdb bool

	number int64
	began  time.Duration
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

func (j *job) automatic() bool { return !j.awaited && !j.background && !j.rewrite }

// wait returns the result of a job. A nil job has succeeded.
func (j *job) wait(ctx context.Context) error {
	if j == nil {
		return nil
	}
	select {
	case <-j.done:
		return j.err
	case <-ctx.Done():
		return errStopping
	}
}

// files returns what the job replaces. An AOF that is in use gets every snapshot.
func (j *job) files(appendOnly bool) redisfiles.Selection {
	return redisfiles.Selection{RDB: j.rdb, AOF: j.rewrite || appendOnly || !j.rdb}
}

// New returns a saver that takes no snapshots before [Saver.Start].
func New(schedule Schedule, logger *slog.Logger) *Saver {
	return &Saver{
		logger: logger, schedule: schedule, wake: make(chan struct{}, 1), startsWithAOF: schedule.AppendOnly,
		runID:  clock.Wall().UnixNano(),
		status: Status{LastSeconds: -1, LastRewriteSeconds: -1, RewritePercentage: defaultRewritePercentage},
	}
}

// Start begins to take snapshots. The RDB file has the data as of the time saved. current selects the files that have
// all data.
func (s *Saver) Start(host Host, gate *doze.Gate, saved time.Time, current redisfiles.Selection) {
	writes, _ := host.KeyWrites()
	ctx, stop := context.WithCancel(context.Background())
	s.mu.Lock()
	s.host, s.stop, s.status.Saved, s.firstSaved = host, stop, saved, saved
	s.rdb = mark{writes, !current.RDB}
	s.latest = s.rdb
	if s.startsWithAOF { // as in Redis, an older RDB file then stays until new writes reach a save point
		s.latest.outdated, s.rdb.outdated = !current.AOF, false
	}
	s.schedule.saved = clock.Monotonic()
	s.schedule.rdbSaved = s.schedule.saved
	s.mu.Unlock()
	s.group.Go(func() {
		ticker := gate.NewTicker(checkInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-s.wake:
			case <-ticker.Next():
				host.Recount(ctx, false)
				s.queueIfDue()
			}
			s.runQueued(ctx)
		}
	})
}

// queueAwaited queues the snapshot of an actionSave or actionPercentage. It returns nil if none is needed.
func (s *Saver) queueAwaited(request Request) *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	if request.Action == actionPercentage {
		return s.setRewritePercentageLocked(request.Percentage)
	}
	return s.awaitedLocked(true)
}

// awaitedLocked queues a snapshot with all writes so far. Unless rdb is set, that need only replace the AOF.
func (s *Saver) awaitedLocked(rdb bool) *job {
	j := s.queueLocked()
	j.awaited, j.rdb = true, j.rdb || rdb
	return j
}

// checkIdle returns Redis's error if a BGSAVE, or with rewrite a BGREWRITEAOF, is not complete yet.
func (s *Saver) checkIdle(rewrite bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range []*job{s.running, s.queued} {
		if j != nil && j.rewrite && rewrite {
			return errRewriting
		} else if j != nil && j.background && !rewrite {
			return errSaving
		}
	}
	return nil
}

// queueBackground is backgroundLocked. waits is set if another requested snapshot comes first.
func (s *Saver) queueBackground(rewrite bool, hold Hold) (waits bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backgroundLocked(rewrite, hold)
	return s.running != nil && !s.running.automatic()
}

// backgroundLocked queues the snapshot of a BGSAVE with its hold, or with rewrite that of a BGREWRITEAOF.
func (s *Saver) backgroundLocked(rewrite bool, hold Hold) *job {
	j := s.queueLocked()
	if rewrite {
		j.rewrite = true
		return j
	}
	j.background, j.rdb = true, true
	// LASTSAVE is the oldest time of all members. With the same time on each, it changes when the last one has saved.
	s.hold, s.status.Saved = hold, hold.Saved
	return j
}

// queueLocked returns the next job, which the caller marks as requested.
func (s *Saver) queueLocked() *job {
	if s.stopped {
		j := &job{done: make(chan struct{}), err: errStopping}
		close(j.done)
		return j
	}
	if s.running != nil && s.running.automatic() {
		s.running.cancel()
	}
	if s.queued == nil {
		s.numbered++
		s.queued = &job{number: s.numbered, done: make(chan struct{})}
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return s.queued
}

// changes returns how many changes the files lack, or unknownChanges.
func (s *Saver) changes() Changes {
	writes, complete := s.host.KeyWrites()
	s.mu.Lock()
	defer s.mu.Unlock()
	return Changes{Latest: s.latest.changes(writes, complete), RDB: s.rdb.changes(writes, complete)}
}

func (s *Saver) queueIfDue() {
	if schedule := s.Schedule(); !schedule.Enabled() {
		return
	}
	changes := s.changes()
	s.mu.Lock()
	due, postponed := s.schedule.Due(clock.Monotonic(), changes)
	if due.RDB || due.AOF {
		j := s.queueLocked()
		j.rdb = j.rdb || due.RDB
	}
	report := postponed && !s.status.Postponed
	s.status.Postponed = s.status.Postponed || postponed
	s.mu.Unlock()
	if report {
		s.logger.Warn("snapshots are less frequent than configured, so that they take at most a tenth of the time. " +
			"Run SAVE before you copy the files")
	}
}

func (s *Saver) runQueued(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	j := s.queued
	if j != nil {
		j.began, j.cancel = clock.Monotonic(), cancel
		s.running, s.queued = j, nil
	}
	s.mu.Unlock()
	if j != nil {
		j.err = s.run(ctx, j)
		close(j.done)
	}
}

// run takes the snapshot of the running job, and records and logs the result.
func (s *Saver) run(ctx context.Context, j *job) error {
	files := j.files(s.Schedule().AppendOnly)
	s.host.Recount(ctx, true)
	writes, _ := s.host.KeyWrites() // before the snapshot, so that no write is taken for saved that is not
	keys, bytes, err := s.host.Snapshot(ctx, files, !j.automatic())
	ended := clock.Monotonic()
	canceled := err != nil && ctx.Err() != nil
	if err == nil && j.background {
		// Scripts wait for LASTSAVE to change, which has whole seconds.
		nextSecond := s.Status().Saved.Truncate(time.Second).Add(time.Second)
		_ = clock.Sleep(ctx, min(nextSecond.Sub(clock.Wall()), time.Second))
	}
	s.mu.Lock()
	s.running = nil
	if !canceled {
		s.ended = max(s.ended, j.number) // the final snapshot has no number
		s.schedule.Ended(j.began, ended, files, err != nil)
		// A script that has just sent BGSAVE must not take this snapshot for its own.
		s.status.record(err, files, ended-j.began, s.queued == nil || !s.queued.background)
	}
	if err == nil {
		s.latest = mark{writes: writes}
	}
	if err == nil && files.RDB {
		s.rdb = s.latest
	}
	s.mu.Unlock()
	switch {
	case canceled:
		return errStopping
	case err != nil:
		s.logger.Error("the snapshot failed, so copies of Redis's files lack the latest writes. KataKV's own data is "+
			"not affected", "error", err)
	default:
		s.logger.Info("DB saved on disk: the snapshot is complete", "keys", keys, "bytes", bytes, "rdb", files.RDB,
			"aof", files.AOF, "took", (ended - j.began).Round(time.Millisecond))
		if ended-j.began >= slowSnapshot {
			s.slowNote.Do(s.nameAlternative)
		}
	}
	return err
}

func (s *Saver) nameAlternative() {
	s.logger.Warn("snapshots of this much data are slow, delay each stop, and need its disk space again. Every write " +
		"is on disk without them: to do without, configure 'save \"\"' and 'appendonly no', and back up with " +
		"'katakv backup' or continuously with 'katakv set archive=...'")
}

// Shutdown says whether a shutdown takes a snapshot.
type Shutdown int

// The choices of SHUTDOWN.
const (
	SaveIfEnabled Shutdown = iota
	ForceSave
	// NoSave leaves the RDB file alone. It still updates the AOF, which Redis keeps current.
	NoSave
)

// Stop cancels the running snapshot and takes the last one, once no client can write any more. current reports whether
// the last snapshot has all data. The log warns if the files that Redis would load lack some. err is that of the last
// snapshot.
func (s *Saver) Stop(how Shutdown) (current bool, err error) {
	s.cancelAll()
	if s.startsWithAOF {
		s.SetAppendOnly(true)
	}
	schedule := s.Schedule()
	wanted := redisfiles.Selection{
		RDB: how == ForceSave || how == SaveIfEnabled && len(schedule.Points) > 0, AOF: schedule.AppendOnly,
	}
	changes := s.changes()
	final := (wanted.RDB || wanted.AOF) && (how == ForceSave || changes.Latest > 0 || !s.host.InPlace(wanted))
	if final {
		err = s.runFinal(wanted.RDB)
	}
	if final && err == nil { // a member's count is never complete
		changes.Latest = 0
		if wanted.RDB {
			changes.RDB = 0
		}
	}
	loaded, lacking := redisfiles.Selection{RDB: true}, changes.RDB
	if s.startsWithAOF {
		loaded, lacking = redisfiles.Selection{AOF: true}, changes.Latest
	}
	if lacking > 0 {
		s.logger.Warn("Redis's files are outdated: only KataKV has the latest writes. Before you go back to Redis, "+
			"start KataKV and run SHUTDOWN SAVE", "saved", s.Status().Saved)
		return changes.Latest == 0, err
	}
	releaseErr := s.host.Release()
	if releaseErr != nil {
		s.logger.Warn("Redis will refuse to start here, although its files have all data: delete KataKV's lines from "+
			"the AOF manifest", "error", releaseErr)
	}
	if !final && s.host.InPlace(loaded) {
		s.logger.Info("the snapshot is complete: nothing has changed since it was written")
	}
	return changes.Latest == 0, err
}

func (s *Saver) runFinal(rdb bool) error {
	s.logger.Info("writing the final snapshot")
	defer clock.AfterFunc(slowFinalSnapshot, func() {
		s.logger.Warn("the final snapshot is not complete yet. If the process is killed now, Redis's files stay " +
			"outdated: Docker waits 10 s unless stop_grace_period is set")
	}).Stop()
	return s.run(context.Background(), &job{awaited: true, rdb: rdb, began: clock.Monotonic()})
}

// cancelAll cancels the running snapshot, and ends all further ones.
func (s *Saver) cancelAll() {
	s.stop()
	s.group.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped = true; s.queued != nil {
		s.queued.err = errStopping
		close(s.queued.done)
		s.queued = nil
	}
}
