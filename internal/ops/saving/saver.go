package saving

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
)

const (
	// checkInterval is how often the save points are checked. They have whole seconds.
	checkInterval = time.Second
	// slowFinalSnapshot is when a shutdown warns that it may be killed first. Closing the ports may have taken 4 s.
	slowFinalSnapshot = 3 * time.Second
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
	// Snapshot writes the RDB file, and with withAOF also the AOF. Unless insist is set, it must make no write fail.
	Snapshot(ctx context.Context, withAOF, insist bool) (keys, bytes int64, err error)
	// InPlace reports whether those files still hold the last snapshot.
	InPlace(withAOF bool) bool
}

// Saver takes snapshots one at a time. A request during a snapshot gets the next one, because that one lacks the latest
// writes. It cancels an automatic snapshot, so that clients never wait for one that Redis would not have taken.
type Saver struct {
	logger *slog.Logger
	host   Host
	wake   chan struct{}
	stop   context.CancelFunc
	group  sync.WaitGroup
	// startsWithAOF is the configuration's appendonly, with which a Redis would start here whatever CONFIG SET says.
	startsWithAOF bool

	mu              sync.Mutex
	schedule        Schedule
	running, queued *job
	// savedWrites is the host's count at the beginning of the last snapshot. If outdated is set, the files also lack
	// changes from before the start.
	savedWrites       uint64
	outdated, stopped bool
	status            Status
}

// job is one snapshot, and who has asked for it.
type job struct {
	save, background, rewrite bool // SAVE, BGSAVE, BGREWRITEAOF; none for an automatic snapshot

	began  time.Duration
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

func (j *job) automatic() bool { return !j.save && !j.background && !j.rewrite }

// New returns a saver that takes no snapshots before [Saver.Start].
func New(schedule Schedule, logger *slog.Logger) *Saver {
	return &Saver{
		logger: logger, schedule: schedule, wake: make(chan struct{}, 1), startsWithAOF: schedule.AppendOnly,
		status: Status{LastSeconds: -1, LastRewriteSeconds: -1, RewritePercentage: defaultRewritePercentage},
	}
}

// Start begins to take snapshots. The files have the data as of the time saved. current says that it has not changed
// since.
func (s *Saver) Start(host Host, gate *doze.Gate, saved time.Time, current bool) {
	writes, _ := host.KeyWrites()
	ctx, stop := context.WithCancel(context.Background())
	s.mu.Lock()
	s.host, s.stop, s.savedWrites, s.outdated = host, stop, writes, !current
	s.schedule.saved, s.status.Saved = clock.Monotonic(), saved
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

// Save is SAVE: it waits for a snapshot with all writes so far.
func (s *Saver) Save(ctx context.Context) error {
	s.mu.Lock()
	j := s.queueLocked()
	j.save = true
	s.mu.Unlock()
	select {
	case <-j.done:
		return j.err
	case <-ctx.Done():
		return errStopping
	}
}

// Background is BGSAVE, or with rewrite BGREWRITEAOF. waits is set if another requested snapshot comes first.
func (s *Saver) Background(rewrite bool) (waits bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range []*job{s.running, s.queued} {
		if j != nil && j.rewrite && rewrite {
			return false, errRewriting
		} else if j != nil && j.background && !rewrite {
			return false, errSaving
		}
	}
	j := s.queueLocked()
	j.rewrite, j.background = j.rewrite || rewrite, j.background || !rewrite
	return s.running != nil && !s.running.automatic(), nil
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
		s.queued = &job{done: make(chan struct{})}
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return s.queued
}

// changes returns how many changes the files lack, or unknownChanges. counted has those of this process.
func (s *Saver) changes() (changes, counted int64) {
	writes, complete := s.host.KeyWrites()
	s.mu.Lock()
	defer s.mu.Unlock()
	if counted = max(int64(writes-s.savedWrites), 0); s.outdated || !complete {
		return unknownChanges, counted
	}
	return counted, counted
}

func (s *Saver) queueIfDue() {
	if schedule := s.Schedule(); !schedule.Enabled() {
		return
	}
	changes, _ := s.changes()
	s.mu.Lock()
	due, postponed := s.schedule.Due(clock.Monotonic(), changes)
	if due {
		s.queueLocked()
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
	withAOF := j.rewrite || s.Schedule().AppendOnly
	s.host.Recount(ctx, true)
	writes, _ := s.host.KeyWrites() // before the snapshot, so that no write is taken for saved that is not
	keys, bytes, err := s.host.Snapshot(ctx, withAOF, !j.automatic())
	ended := clock.Monotonic()
	canceled := err != nil && ctx.Err() != nil
	if err == nil && j.background {
		// Scripts wait for LASTSAVE to change, which has whole seconds.
		nextSecond := s.Status().Saved.Truncate(time.Second).Add(time.Second)
		_ = clock.Sleep(ctx, min(nextSecond.Sub(clock.Wall()), time.Second))
	}
	s.mu.Lock()
	if s.running = nil; !canceled {
		s.schedule.Ended(j.began, ended, err != nil)
		// A script that has just sent BGSAVE must not take this snapshot for its own.
		s.status.record(err, withAOF, ended-j.began, s.queued == nil || !s.queued.background)
	}
	if err == nil {
		s.savedWrites, s.outdated = writes, false
	}
	s.mu.Unlock()
	switch {
	case canceled:
		return errStopping
	case err != nil:
		s.logger.Error("the snapshot failed, so copies of Redis's files lack the latest writes. KataKV's own data is "+
			"not affected", "error", err)
	default:
		s.logger.Info("DB saved on disk: the snapshot is complete", "keys", keys, "bytes", bytes, "aof", withAOF,
			"took", (ended - j.began).Round(time.Millisecond))
	}
	return err
}

// Shutdown says whether a shutdown takes a snapshot.
type Shutdown int

// The choices of SHUTDOWN.
const (
	SaveIfEnabled Shutdown = iota
	ForceSave
	// NoSave still updates the AOF, which Redis keeps current.
	NoSave
)

// Stop cancels the running snapshot and takes the last one, once no client can write any more. current reports whether
// the files have all data, and the log warns if not. err is that of the last snapshot.
func (s *Saver) Stop(how Shutdown) (current bool, err error) {
	s.cancelAll()
	if s.startsWithAOF {
		s.SetAppendOnly(true)
	}
	schedule := s.Schedule()
	changes, _ := s.changes()
	wanted := how == ForceSave || schedule.AppendOnly || how == SaveIfEnabled && schedule.Enabled()
	if wanted && (how == ForceSave || changes > 0 || !s.host.InPlace(schedule.AppendOnly)) {
		s.logger.Info("writing the final snapshot")
		defer clock.AfterFunc(slowFinalSnapshot, func() {
			s.logger.Warn("the final snapshot is not complete yet. If the process is killed now, Redis's files stay " +
				"outdated: Docker waits 10 s unless stop_grace_period is set")
		}).Stop()
		if err = s.run(context.Background(), &job{save: true, began: clock.Monotonic()}); err == nil {
			return true, nil
		}
	}
	if changes > 0 {
		s.logger.Warn("Redis's files are outdated: a Redis that starts here would lack the latest writes. "+
			"KataKV keeps them. To update the files, start KataKV and run SHUTDOWN SAVE", "saved", s.Status().Saved)
	} else if s.host.InPlace(schedule.AppendOnly) {
		s.logger.Info("the snapshot is complete: nothing has changed since it was written")
	}
	return changes == 0, err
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
