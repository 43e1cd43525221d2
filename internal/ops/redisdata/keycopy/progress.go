package keycopy

import (
	"maps"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// masterDatabase is one database of one source master.
type masterDatabase struct {
	master   string
	database int
}

// scanStatus is the part of [Progress] that the scans determine.
type scanStatus struct{ keys, done, total int64 }

// scanTracker measures how far the jobs of a run are. Scans run thousands of keys ahead of the workers, so the keys
// that are still queued do not count. The zero value is ready for use.
type scanTracker struct {
	sizes map[masterDatabase]int64 // the keys of each, according to INFO
	found map[masterDatabase]int64 // the most keys that one scan has found in each, so that a second scan adds nothing
	keys  int64                    // the sum of found

	finished int64 // the sizes of the finished jobs of the current phase
	running  int64 // the keys that the running job has found, which its Scanned lacks for the last page, or altogether
	// reported keeps the counts from falling: a page is counted here only after its keys were queued.
	reported scanStatus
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
func (s *scanTracker) restart() { s.finished, s.running, s.reported.done = 0, 0, 0 }

// addPage records that a job has queued more keys.
func (s *scanTracker) addPage(j job, keys int64) {
	if j.Master == "" {
		s.running += keys
		return
	}
	at := masterDatabase{j.Master, j.Database}
	s.running = j.Scanned + keys
	added := max(s.running-s.found[at], 0)
	s.found[at] += added
	s.keys += added
}

// endJob records that a job has ended, and that the jobs in left remain.
func (s *scanTracker) endJob(j job, left []job) {
	s.finished += s.size(j)
	s.running = 0
	if phaseOf(left) != phaseOf([]job{j}) { // the workers have finished all keys of the phase
		s.reported.keys = s.keys
		s.restart()
	}
}

// status returns how far the jobs of the current phase are, given how many of the source's keys are still queued.
func (s *scanTracker) status(jobs []job, queued int64) scanStatus {
	done, total := s.finished, s.finished
	for i, j := range jobs {
		if phaseOf(jobs[i:]) != phaseOf(jobs) {
			break
		}
		scanned := j.Scanned
		if i == 0 {
			scanned = max(scanned, s.running)
		}
		size := s.size(j)
		done += min(scanned, size)
		total += size
	}
	s.reported.keys = max(s.reported.keys, s.keys-queued)
	s.reported.done = min(max(s.reported.done, done-queued), total)
	s.reported.total = total
	return s.reported
}

// report is [run.progress] with the counts of the scans, for the user of [Run].
func (r *run) report() Progress {
	p := r.progress()
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.mu.scans.status(r.mu.jobs, r.queue.unfinishedScanned())
	p.Phase, p.Keys, p.Done, p.Total = phaseOf(r.mu.jobs), s.keys, s.done, s.total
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
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scans.addPage(j, int64(keys))
}

// beginListing forgets the keys that a failed scan of the target has found, since its retry starts over.
func (r *run) beginListing() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.scans.running = 0
}
