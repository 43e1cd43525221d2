package bgsave

import (
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// defaultRewritePercentage is Redis's auto-aof-rewrite-percentage.
const defaultRewritePercentage = 100

// Status is what INFO, LASTSAVE and CONFIG GET report.
type Status struct {
	// Saved is when the RDB file was last replaced.
	Saved time.Time
	// Saves and Rewrites count the snapshots that have replaced the RDB file, and the AOF.
	Saves, Rewrites int64
	// Err is the failure of the last snapshot for the RDB file, and RewriteErr that of the last one for the AOF.
	Err, RewriteErr error
	// Saving and Rewriting are set while a snapshot runs or waits.
	Saving, Rewriting bool
	// These are durations of the last snapshots and of the running one; -1 if there is none.
	LastSeconds, LastRewriteSeconds, RunningSeconds int64
	// Postponed is set once an automatic snapshot has had to wait because they take long.
	Postponed bool
	// RewritePercentage is auto-aof-rewrite-percentage.
	RewritePercentage int64
}

func (s *Status) record(err error, files redisfiles.Selection, took time.Duration, advanceSaved bool) {
	if files.RDB {
		s.Err, s.LastSeconds = err, int64(took.Seconds())
	}
	if files.AOF {
		s.RewriteErr, s.LastRewriteSeconds = err, int64(took.Seconds())
	}
	if err != nil {
		return
	}
	if files.RDB {
		s.Saves++
	}
	if files.AOF {
		s.Rewrites++
	}
	if files.RDB && advanceSaved {
		s.Saved = clock.Wall()
	}
}

// Status returns the present status of this node.
func (s *Saver) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.statusLocked()
}

func (s *Saver) savedAtStart() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstSaved
}

func (s *Saver) statusLocked() Status {
	status := s.status
	status.RunningSeconds = -1
	if s.running != nil {
		status.RunningSeconds = int64((clock.Monotonic() - s.running.began).Seconds())
	}
	for _, j := range []*job{s.running, s.queued} {
		if j != nil {
			files := j.files(s.schedule.AppendOnly)
			status.Saving, status.Rewriting = status.Saving || files.RDB, status.Rewriting || files.AOF
		}
	}
	return status
}

// Changes returns how many key writes the RDB file lacks. Without an AOF, those from before the start count as
// one.
func (s *Saver) Changes() int64 {
	writes, complete := s.host.KeyWrites()
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.rdb.counted(writes), min(s.rdb.changes(writes, complete), 1))
}

// Schedule returns the present schedule.
func (s *Saver) Schedule() Schedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.schedule
}

// SetPoints replaces the save points.
func (s *Saver) SetPoints(points Points) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.schedule.Points = points
}

// SetAppendOnly turns the AOF on or off. As in Redis, turning it on writes it at once.
func (s *Saver) SetAppendOnly(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if on && !s.schedule.AppendOnly {
		s.queueLocked().rewrite = true
	}
	s.schedule.AppendOnly = on
}

// setRewritePercentageLocked is this node's part of [Cluster.SetRewritePercentage]. It returns the snapshot to wait
// for, or nil.
func (s *Saver) setRewritePercentageLocked(percent int64) *job {
	s.status.RewritePercentage, s.schedule.suspendedUntil = percent, 0
	if percent != 0 || !s.schedule.AppendOnly {
		return nil
	}
	s.schedule.suspendedUntil = clock.Monotonic() + maxSuspension
	return s.awaitedLocked(false)
}
