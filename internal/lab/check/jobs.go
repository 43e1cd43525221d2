package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// Step is what a client does with a job.
type Step uint8

// The steps, in their order.
const (
	PutJob    Step = iota + 1 // into a queue
	TakeJob                   // from a queue, waiting for one if there is none
	FinishJob                 // takes it out of the client's own list
)

// String names the step.
func (s Step) String() string { return [...]string{"", "put", "take", "finish"}[s] }

// JobEvent is one step of a client with a job, and its result.
type JobEvent struct {
	Client int
	Step   Step
	// Queue is the key of the queue. Job is empty if a take found no job.
	Queue, Job string
	// Rank is the order in which jobs are taken: lowest rank first, and among equals the job that was put first.
	Rank float64
	// Call and Return are when the step was sent and answered; Return is Never if the outcome is unknown.
	Call, Return time.Duration
	Outcome      katakv.Outcome
	// ToOwnList means that a taken job moves to the client's own list, so that a lost reply cannot lose the job.
	ToOwnList bool
	// Until is how long, at least, a take without a job has waited at the shard's leader; zero if unknown.
	Until time.Duration
	// QueueUnread means that a take without a job may have been answered without a look into the queue.
	QueueUnread bool
}

// String describes the step in one line.
func (h *JobEvent) String() string {
	return fmt.Sprintf("c%d %v..%v: %v %q in %s: %v", h.Client, h.Call, h.Return, h.Step, h.Job, h.Queue, h.Outcome)
}

// jobHistory is everything known about one job.
type jobHistory struct {
	put, taken, finished *JobEvent
	// maybeFinished means that a client may have finished the job, but got no reply.
	maybeFinished bool
	remaining     []string // the keys of the lists that contain it at the end
}

// Jobs checks what happened to jobs, each with a name of its own. left are the jobs that remain at the end in queues
// and clients' own lists, by key.
//
//   - Each job is given to one client, or remains in one place.
//   - No job is lost: if it is nowhere, it was finished, or given to a client that did not get the reply.
//   - No job appears from nowhere, comes back, or stems from a refused put.
//   - No job is taken while the queue contains one that comes before it.
//   - No client waits in vain while the queue contains a job.
func Jobs(all []JobEvent, left map[string][]string) error {
	var found Findings
	jobs, lostTakes := followJobs(&found, all)
	for _, key := range slices.Sorted(maps.Keys(left)) {
		for _, job := range left[key] {
			l := jobs[job]
			if l == nil {
				found.Add("job %q lies in %s, and nobody has put it anywhere", job, key)
				continue
			}
			l.remaining = append(l.remaining, key)
		}
	}
	for _, job := range slices.Sorted(maps.Keys(jobs)) {
		jobs[job].check(&found, job, lostTakes)
	}
	checkTakeOrder(&found, all, jobs)
	return found.Err()
}

// followJobs groups the events of a job queue test by job: its put, take and finish. It reports jobs that were
// delivered without a put, or delivered twice. lostTakes counts, for each queue, the takes of unknown outcome that may
// have removed a job without a trace. Each of them can excuse one missing job.
func followJobs(found *Findings, all []JobEvent) (jobs map[string]*jobHistory, lostTakes map[string]int) {
	// The events are in no particular order, so all puts are collected first.
	jobs, lostTakes = make(map[string]*jobHistory), make(map[string]int)
	for i := range all {
		if h := &all[i]; h.Step == PutJob {
			jobs[h.Job] = &jobHistory{put: h}
		}
	}
	for i := range all {
		h := &all[i]
		if h.Step == TakeJob && h.Outcome == katakv.OutcomeUnknown && !h.ToOwnList {
			lostTakes[h.Queue]++
		}
		if h.Step == PutJob || h.Job == "" || h.Outcome == katakv.OutcomeNotApplied {
			continue
		}
		l := jobs[h.Job]
		switch {
		case l == nil || l.put.Call > h.Return:
			found.Add("a job from nowhere: %v", h)
		case h.Step == FinishJob && h.Outcome == katakv.OutcomeUnknown:
			l.maybeFinished = true
		case h.Step == FinishJob:
			l.finished = h
		case l.taken != nil:
			found.Add("job %q was given twice: %v; %v", h.Job, l.taken, h)
		default:
			l.taken = h
		}
	}
	return jobs, lostTakes
}

// check verifies the fate of one job at the end of a job queue test. It reports a job that remains in two lists,
// remains although it was consumed, exists although its put was rejected, or is lost. A missing job is excused by a
// take of unknown outcome on its queue, and uses up one from lostTakes. A job may also be missing if its put or its
// finish has an unknown outcome.
func (l *jobHistory) check(found *Findings, job string, lostTakes map[string]int) {
	consumed := l.finished != nil || l.taken != nil && !l.taken.ToOwnList
	switch {
	case len(l.remaining) > 1:
		found.Add("job %q lies in %v", job, l.remaining)
	case len(l.remaining) == 1 && consumed:
		found.Add("job %q is back in %s: %v", job, l.remaining[0], cmp.Or(l.finished, l.taken))
	case l.put.Outcome == katakv.OutcomeNotApplied && (l.taken != nil || len(l.remaining) > 0):
		found.Add("refused, but there: %v", l.put)
	case len(l.remaining) > 0 || consumed || l.maybeFinished || l.put.Outcome != katakv.OutcomeApplied:
	case l.taken == nil && lostTakes[l.put.Queue] > 0:
		lostTakes[l.put.Queue]-- // the reply to one of these takes contained the job, and was lost
	default:
		found.Add("job %q is lost: %v; %v", job, l.put, l.taken)
	}
}

// checkTakeOrder checks the order in which a job queue delivered its jobs. A take must not return a job while one that
// precedes it is queued, nor return nothing while any job is queued. Only jobs that were certainly queued during the
// take count, because concurrent operations may take effect in either order.
func checkTakeOrder(found *Findings, all []JobEvent, jobs map[string]*jobHistory) {
	byQueue := make(map[string][]*jobHistory)
	for _, job := range slices.Sorted(maps.Keys(jobs)) {
		if l := jobs[job]; l.put.Outcome == katakv.OutcomeApplied {
			byQueue[l.put.Queue] = append(byQueue[l.put.Queue], l)
		}
	}
	for i := range all {
		take := &all[i]
		if take.Step != TakeJob || take.Outcome != katakv.OutcomeApplied || take.Job == "" && take.QueueUnread {
			continue
		}
		for _, other := range byQueue[take.Queue] {
			if !other.wasQueuedDuring(take) {
				continue
			}
			if take.Job == "" {
				found.Add("waited in vain, while there was %v: %v", other.put, take)
				break
			}
			if l := jobs[take.Job]; l != nil && other.comesBefore(l) {
				found.Add("taken out of turn, before %v: %v, which had been %v", other.put, take, l.put)
				break
			}
		}
	}
}

// wasQueuedDuring reports whether the job was certainly available to a take, so that the take should not have skipped
// it. Its put must have returned before the take was called, or before take.Until: a job that arrives while a client is
// blocked is delivered at once. The job must also have stayed queued until the take returned.
func (l *jobHistory) wasQueuedDuring(take *JobEvent) bool {
	if l.put.Return >= max(take.Call, take.Until) {
		return false
	}
	if l.taken != nil {
		return l.taken.Call > take.Return
	}
	return len(l.remaining) == 1 && l.remaining[0] == l.put.Queue
}

// comesBefore reports whether a job must be taken before another one of the same queue.
func (l *jobHistory) comesBefore(other *jobHistory) bool {
	if l.put.Rank != other.put.Rank {
		return l.put.Rank < other.put.Rank
	}
	return l.put.Return < other.put.Call
}
