package keycopy

import (
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

// masterDatabase is one database of one source master.
type masterDatabase struct {
	master   string
	database int
}

// scanStatus is the part of [Progress] that the scans determine.
type scanStatus struct {
	phase             Phase
	keys, done, total int64
}

// pendingPage is a page of scanned keys that the workers may not have finished.
type pendingPage struct {
	last   uint64     // the number of its last entry in the queue
	before scanStatus // what to report until then
}

// scanTracker measures how far the jobs of a run are. Scans run tens of thousands of keys ahead of the workers, so a
// page of keys counts only once the workers have finished it. The zero value is ready for use.
type scanTracker struct {
	sizes map[masterDatabase]int64 // the keys of each, according to INFO
	found map[masterDatabase]int64 // the most keys that one scan has found in each, so that a second scan adds nothing
	keys  int64                    // the sum of found

	finished int64 // the sizes of the finished jobs of the current phase
	listed   int64 // the keys that the running scan of the target has found; such a job does not record them
	pending  []pendingPage
}

// setSizes records the numbers of keys in a master's INFO.
func (s *scanTracker) setSizes(master string, info remote.Info) {
	if s.sizes == nil {
		s.sizes, s.found = map[masterDatabase]int64{}, map[masterDatabase]int64{}
	}
	// INFO omits a database that has become empty.
	maps.DeleteFunc(s.sizes, func(at masterDatabase, _ int64) bool { return at.master == master })
	for _, d := range info.Databases() {
		s.sizes[masterDatabase{master, d.Number}] = d.Keys
	}
}

// size estimates the keys that a job scans. The target is taken to have as many as the source.
func (s *scanTracker) size(j job) (keys int64) {
	if j.Master != "" {
		return s.sizes[masterDatabase{j.Master, j.Database}]
	}
	for at, size := range s.sizes {
		if at.database == j.Database {
			keys += size
		}
	}
	return keys
}

// restart begins the count of a phase anew, after jobs were replaced or put first.
func (s *scanTracker) restart() { s.finished, s.listed = 0, 0 }

// addPage records that the job j, which is among jobs, has queued more keys, up to the entry with the number last.
func (s *scanTracker) addPage(jobs []job, j job, keys int64, last uint64) {
	if keys == 0 {
		return
	}
	s.pending = append(s.pending, pendingPage{last: last, before: s.queued(jobs)})
	if j.Master == "" {
		s.listed += keys
		return
	}
	at := masterDatabase{j.Master, j.Database}
	added := max(j.Scanned+keys-s.found[at], 0)
	s.found[at] += added
	s.keys += added
}

// endJob records that a job has ended, and that the jobs in left remain.
func (s *scanTracker) endJob(j job, left []job) {
	s.finished += s.size(j)
	s.listed = 0
	if phaseOf(left) != phaseOf([]job{j}) {
		s.restart()
	}
}

// queued returns the status for when the workers have finished all that the jobs have queued.
func (s *scanTracker) queued(jobs []job) scanStatus {
	status := scanStatus{phase: phaseOf(jobs), keys: s.keys, done: s.finished, total: s.finished}
	for i, j := range jobs {
		if phaseOf(jobs[i:]) != status.phase {
			break
		}
		scanned := j.Scanned
		if i == 0 {
			scanned += s.listed
		}
		size := s.size(j)
		status.done += min(scanned, size)
		status.total += size
	}
	return status
}

// status returns how far the jobs are, given that the workers have finished the entries up to a number.
func (s *scanTracker) status(jobs []job, finished uint64) scanStatus {
	s.pending = slices.DeleteFunc(s.pending, func(p pendingPage) bool { return p.last <= finished })
	if len(s.pending) > 0 {
		return s.pending[0].before
	}
	return s.queued(jobs)
}

// report returns the progress of [Run] for the user. Unlike that of [run.progress], its phase lasts until the workers
// have finished the keys of its jobs.
func (r *run) report() Progress {
	p, finished := r.progress(), r.queue.finished()
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.scans.status(r.mu.jobs, finished)
	p.Phase, p.Keys, p.Done, p.Total = s.phase, s.keys, s.done, s.total
	return p
}

// setSizes updates the estimates of the progress report from a master's INFO.
func (r *run) setSizes(m *master, info remote.Info) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scans.setSizes(m.Addr, info)
}

// scanned counts keys that a job has just queued.
func (r *run) scanned(j job, keys int) {
	last := r.queue.last()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scans.addPage(r.mu.jobs, j, int64(keys), last)
}

// beginListing forgets the keys that a failed scan of the target has found, since its retry starts over.
func (r *run) beginListing() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scans.listed = 0
}
