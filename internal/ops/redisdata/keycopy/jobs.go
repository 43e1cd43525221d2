package keycopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// Phase is what an import does at the moment.
type Phase string

// The phases. Changes are followed in all of them.
const (
	PhaseCopying   Phase = "copying"
	PhaseComparing Phase = "comparing"
	PhaseFollowing Phase = "following"
)

// job is a pass over all keys of a database.
type job struct {
	// Task is applied to each key. The keys are the target's for taskDelete and taskExtra, else the source's.
	Task task `json:"task"`
	// Database is that of the source, in both cases.
	Database int `json:"database"`
	// Master is the address of the source master to scan; "" for a pass over the target's keys.
	Master string `json:"master,omitempty"`
	// Cursor is where SCAN of the source continues; "" begins.
	Cursor string `json:"cursor,omitempty"`
	// Scanned counts the keys before Cursor, for the progress report.
	Scanned int64 `json:"scanned,omitempty"`
}

// copies reports whether the target lacks the source's state until the job is done.
func (j job) copies() bool { return j.Task == taskCopy || j.Task == taskDelete }

// wholeJobs returns the jobs that copy and compare everything, and compareJobs those that only compare.
func (r *run) wholeJobs() []job {
	if r.config.Method == MethodNone { // comparing copies as well, and is enough if it need not be quick
		return r.compareJobs()
	}
	return append(r.jobsOf(taskCopy, taskDelete), r.compareJobs()...)
}

func (r *run) compareJobs() []job { return r.jobsOf(taskCheck, taskExtra) }

// jobsOf returns the full scans that apply each task to all keys. A task on the target's keys (taskDelete, taskExtra)
// gets one job for each database. A task on the source's keys gets one for each database and master.
func (r *run) jobsOf(tasks ...task) []job {
	var jobs []job
	for _, t := range tasks {
		for _, n := range r.config.Source.Databases() {
			if t <= taskExtra {
				jobs = append(jobs, job{Task: t, Database: n})
				continue
			}
			for _, m := range r.masters.all {
				jobs = append(jobs, job{Task: t, Database: n, Master: m.Addr})
			}
		}
	}
	return jobs
}

// addJobs appends jobs to the list, and wakes runJobs.
func (r *run) addJobs(jobs []job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.jobs = append(slices.Clone(r.mu.jobs), jobs...)
	signal(r.moreJobs)
}

// recopyAll replaces all jobs by a full copy and comparison, since changes may have been missed. It reports why to the
// user.
func (r *run) recopyAll(why string) {
	r.config.OnNote(why + ": every key is copied and compared again")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.jobs = r.wholeJobs()
	r.mu.scans.restart()
	signal(r.moreJobs)
}

// recopyDatabases schedules a new copy of databases that were flushed or swapped at the source, since such commands
// name no keys. For each, one job deletes the target's keys that the source lacks, and others copy the source's keys.
// These jobs go before all waiting ones.
func (r *run) recopyDatabases(ctx context.Context, databases []int) error {
	if slices.Contains(databases, remote.AllDatabases) {
		databases = r.config.Source.Databases()
	}
	var jobs []job
	for _, n := range databases {
		if r.config.Source.Includes(n) {
			if err := r.rereadReplayed(ctx, n); err != nil {
				return err
			}
			r.queue.markDatabaseDirty(n) // the flush explains differences that were found before
			jobs = append(jobs, job{Task: taskDelete, Database: n})
			for _, m := range r.masters.all {
				jobs = append(jobs, job{Task: taskCopy, Database: n, Master: m.Addr})
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.jobs = withFirst(jobs, r.mu.jobs)
	if len(jobs) > 0 {
		r.mu.scans.restart()
	}
	signal(r.moreJobs)
	return nil
}

// withFirst returns a job list with the jobs in first before the old ones. It drops old jobs that a new one repeats, so
// that frequent flushes do not pile up passes. One old job that is identical to a new one stays: it may be running, and
// its end removes the first identical job from the list. The other one then still runs.
func withFirst(first, old []job) []job {
	jobs := slices.Clone(first)
	for _, j := range old {
		whole := j
		whole.Cursor, whole.Scanned = "", 0
		if !slices.Contains(first, whole) || j == whole && !slices.Contains(jobs[len(first):], j) {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// runJobs runs the jobs, each a scan of the source's or the target's keys, one at a time until the run ends. It waits
// when there are none. A failed job stays in the list and is retried, a scan of the source from its last cursor.
func (r *run) runJobs(ctx context.Context) error {
	for {
		j, ok := r.nextJob()
		if !ok {
			select {
			case <-r.moreJobs:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			continue
		}
		pass := r.passSource
		if j.Task <= taskExtra {
			pass = r.passTarget
		}
		if err := pass(ctx, j); err != nil {
			if err := r.awaitRetry(ctx, err, time.Second); err != nil {
				return err
			}
		}
	}
}

// phaseOf returns the phase that a list of jobs is in.
func phaseOf(jobs []job) Phase {
	switch {
	case len(jobs) == 0:
		return PhaseFollowing
	case jobs[0].copies():
		return PhaseCopying
	}
	return PhaseComparing
}

// nextJob returns the scan of all keys that is to run next, or false if there is none. The job stays in the list until
// it has finished, so that it is retried after a failure.
func (r *run) nextJob() (job, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.jobs) == 0 {
		return job{}, false
	}
	return r.mu.jobs[0], true
}

// advance records the progress of a scan: it replaces the job from by left, which has the next cursor, or removes the
// job if left is nil. It returns false if the scan must stop, because the job was dropped meanwhile or another one was
// put before it.
func (r *run) advance(from job, left *job) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := slices.Index(r.mu.jobs, from)
	if at < 0 {
		return false
	}
	r.mu.jobs = slices.Clone(r.mu.jobs)
	if left != nil {
		r.mu.jobs[at] = *left
		return at == 0 // another job may have come first
	}
	r.mu.jobs = slices.Delete(r.mu.jobs, at, at+1)
	r.mu.scans.endJob(from, r.mu.jobs)
	// The unfinished copy explains any difference that was found in this database until now.
	if from.copies() {
		r.queue.markDatabaseDirty(from.Database)
	}
	return true
}

// passSource runs a job over the keys of one source master: it SCANs a database from the job's cursor, and queues each
// key for the workers with the job's task. It records the cursor after each page, so that the job can resume, and
// sleeps to keep the configured rate. It returns early if the job is no longer the first.
func (r *run) passSource(ctx context.Context, j job) error {
	m := r.masters.at(j.Master)
	if m == nil {
		return errMoved
	}
	conn, info, err := m.DialWithInfo(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if !r.sameProcess(m, info["run_id"]) {
		return nil // the jobs' cursors were reset: begin with the first one
	}
	if err := conn.Select(ctx, j.Database); remote.HasPrefix(err, "ERR") { // the source has fewer databases
		return r.endJob(ctx, j)
	} else if err != nil {
		return err
	}
	r.setSizes(m, info)
	began, before := clock.Wall(), r.progress().Bytes
	for {
		page, err := remote.ParsePage(conn.Do(ctx, "SCAN", cmp.Or(j.Cursor, "0"), "COUNT", remote.ScanCount))
		if err != nil {
			return err
		}
		for _, key := range page.Keys {
			if err := r.queue.addScanned(ctx, Key{j.Database, key}, j.Task); err != nil {
				return err
			}
		}
		r.scanned(j, len(page.Keys))
		if page.Cursor == "0" {
			return r.endJob(ctx, j)
		}
		next := j
		next.Cursor = page.Cursor
		next.Scanned += int64(len(page.Keys))
		if !r.advance(j, &next) {
			return nil
		}
		j = next
		if err := r.config.Throttle(ctx, began, r.progress().Bytes-before); err != nil {
			return err
		}
	}
}

// sameProcess reports whether a master still has the run_id that the jobs' SCAN cursors belong to. If not, it records
// the new run_id and resets that master's cursors, because a cursor is valid only within one server process.
func (r *run) sameProcess(m *master, runID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if runID == r.mu.processes[m.Addr] {
		return true
	}
	r.mu.processes = maps.Clone(r.mu.processes)
	r.mu.processes[m.Addr] = runID
	r.mu.jobs = slices.Clone(r.mu.jobs)
	for i := range r.mu.jobs {
		if r.mu.jobs[i].Master == m.Addr {
			r.mu.jobs[i].Cursor, r.mu.jobs[i].Scanned = "", 0
		}
	}
	return false
}

// passTarget runs a job over the target's keys: it queues each key of a database, and the workers delete those that the
// source lacks. It has no cursor, so a retry starts over.
func (r *run) passTarget(ctx context.Context, j job) error {
	// A value that was read before the source's database was flushed may still be on its way to the target. The listing
	// would miss that key, and it would never be deleted.
	if j.Task == taskDelete {
		if err := r.finishQueued(ctx); err != nil {
			return err
		}
	}
	r.beginListing()
	listed := 0
	for key, err := range r.config.Target.Keys(ctx, r.databaseFor(j.Database)) {
		if err != nil {
			return fmt.Errorf("list the keys of %s: %w", r.config.Target.Name(), err)
		}
		if err := r.queue.add(ctx, Key{j.Database, key}, j.Task); err != nil {
			return err
		}
		listed++
		if listed%remote.ScanCount == 0 {
			r.scanned(j, remote.ScanCount)
		}
	}
	r.scanned(j, listed%remote.ScanCount)
	return r.endJob(ctx, j)
}

// endJob removes a job whose scan is complete. The last job of a phase ends only once the workers have finished its
// keys. Otherwise the queue would merge the comparison of a key into its waiting copy, and so not compare it.
func (r *run) endJob(ctx context.Context, j job) error {
	r.mu.Lock()
	endsPhase := len(r.mu.jobs) > 0 && phaseOf(r.mu.jobs[1:]) != phaseOf(r.mu.jobs)
	r.mu.Unlock()
	if endsPhase {
		err := r.finishQueued(ctx)
		if err != nil {
			return err
		}
	}
	r.advance(j, nil)
	return nil
}
