package workload

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// minBlock is the shortest timeout of a worker.
const minBlock = 50 * time.Millisecond

// Queue is a job queue with producers and blocked workers, as in libraries for background jobs. [check.Jobs] checks
// what happened to each job.
type Queue struct {
	// Key must have a hash tag, which the workers' lists share.
	Key string
	// Ranked makes the queue a sorted set instead of a list. The job with the lowest score is taken first.
	Ranked bool
	// Reliable makes a worker keep each job in its own list until the job is finished. It excludes Ranked.
	Reliable bool
	// Clients is the number of such lists.
	Clients int
	// LastJob is the number of the newest job. Queues may share it.
	LastJob *int
	// MaxBatch is the largest number of jobs in one request.
	MaxBatch int
	// MaxBacklog is the length of a list at which producers pause; zero means no limit.
	MaxBacklog int64
	// MaxBlock is the longest timeout of a worker.
	MaxBlock time.Duration
	// Abandons lets workers also block without a timeout. The driver must then disconnect after [Request.Block].
	Abandons bool
	// ExactClocks means that no node has a wrong clock, so that timeouts can be checked.
	ExactClocks bool

	history []check.JobEvent
	left    map[string][]string // the final contents, by key
}

// OwnList returns the key of the list in which a worker of a Reliable queue keeps its unfinished jobs.
func (q *Queue) OwnList(client int) string { return fmt.Sprintf("%s:hand:%d", q.Key, client) }

// record adds a put, take or finish of a job to the history that [check.Jobs] checks, and returns the event for the
// caller to complete. QueueUnread exempts an empty take from that check if the reply may have come from a router's
// timeout instead of a replica.
func (q *Queue) record(c *Client, step check.Step, job string, r Result) *check.JobEvent {
	q.history = append(q.history, check.JobEvent{
		Client: c.Number, Step: step, Queue: q.Key, Job: job, Call: r.Call, Return: r.Return, Outcome: r.Outcome,
		ToOwnList: q.Reliable, QueueUnread: !r.FromReplica,
	})
	event := &q.history[len(q.history)-1]
	c.Logf("%v", event)
	return event
}

// Produce is the [Action] of a producer in the job queue test: it adds a batch of jobs, unless the queue already has
// MaxBacklog of them. Zero means no limit.
func (q *Queue) Produce(c *Client, done func()) {
	if q.MaxBacklog == 0 {
		q.put(c, done)
		return
	}
	c.Send(NoRetry(Command{"llen", q.Key}), func(r Result) {
		if r.Reply.Int >= q.MaxBacklog {
			done()
			return
		}
		q.put(c, done)
	})
}

// put adds a batch of uniquely named jobs by a command, a transaction or a script, and records them for the checker.
// Some scripts fail on purpose after the push, to test that it is rolled back. In a sorted set (Ranked), a job's score
// is one of three random priorities plus its number.
func (q *Queue) put(c *Client, done func()) {
	push := Command{"lpush", q.Key}
	jobs := make([]string, 1+c.Rand.IntN(q.MaxBatch))
	ranks := make([]int, len(jobs))
	for i := range jobs {
		*q.LastJob++
		jobs[i] = fmt.Sprintf("job %d", *q.LastJob)
		if q.Ranked {
			push[0], ranks[i] = "zadd", c.Rand.IntN(3)*1_000_000+*q.LastJob
			push = append(push, strconv.Itoa(ranks[i]))
		}
		push = append(push, jobs[i])
	}
	request := retryable(push)
	switch c.Rand.IntN(4) {
	case 0:
		request = retryable(push, Command{"type", q.Key})
	case 1:
		script := fmt.Sprintf("local n = redis.call('%s', KEYS[1], unpack(ARGV))", push[0])
		if request.Fails = c.Rand.IntN(4) == 0; request.Fails {
			script += " error('no')"
		}
		request.Commands[0] = append(Command{"eval", script, "1"}, push[1:]...)
	}
	c.Send(request, func(r Result) {
		switch {
		case request.Fails: // a script that fails has no effect, whatever the reply
			r.Outcome = katakv.OutcomeNotApplied
		case r.Reply.Kind == check.ReplyError:
			c.Fail(fmt.Errorf("%q failed: %s", request.Commands, r.Reply.Error))
		}
		for i, job := range jobs {
			q.record(c, check.PutJob, job, r).Rank = float64(ranks[i])
		}
		done()
	})
}

// Worker returns the [Action] of a worker. Each worker needs its own number below Clients.
func (q *Queue) Worker(number int) Action {
	w := &worker{queue: q, ownList: q.OwnList(number), taken: map[string]bool{}, maybeFinished: map[string]bool{}}
	return w.take
}

// worker takes jobs and finishes them.
type worker struct {
	queue                *Queue
	ownList              string
	taken, maybeFinished map[string]bool
	// uncertainSince is when the first request began that left the contents of ownList in doubt; zero if none has.
	uncertainSince time.Duration
}

// take is the action of a worker in the job queue test: it waits for a job with a blocking pop, and records the result.
// In a Reliable queue the pop moves the job to the worker's own list, and take then finishes the job by removing it
// there. After a lost reply, it reads that list to learn what was moved.
func (w *worker) take(c *Client, done func()) {
	q := w.queue
	block := minBlock + time.Duration(c.Rand.Int64N(int64(q.MaxBlock-minBlock)+1))
	timeout := fmt.Sprintf("%.3f", block.Seconds())
	// Without a timeout, the driver disconnects after request.Block.
	if q.Abandons && c.Rand.IntN(4) == 0 {
		timeout = "0"
	}
	request := retryable(w.takeCommands(timeout)[c.Rand.IntN(2)])
	request.Block = block
	c.Send(request, func(r Result) {
		if r.Reply.Kind == check.ReplyError {
			c.Fail(fmt.Errorf("%q failed: %s", request.Commands, r.Reply.Error))
		}
		job := jobIn(r.Reply)
		if event := q.record(c, check.TakeJob, job, r); q.ExactClocks && job == "" {
			// The pop has waited at least until then, so it must not have missed a job that was put earlier.
			event.Until = EarliestTimeout(r.Call, block)
		}
		switch {
		case q.Reliable && r.Outcome == katakv.OutcomeUnknown:
			w.reconcile(c, r.Call, done)
		case q.Reliable && job != "":
			w.taken[job] = true
			w.finish(c, []string{job}, done)
		default:
			done()
		}
	})
}

// EarliestTimeout returns when a blocking command that was sent at call may time out, if all clocks are right.
func EarliestTimeout(call, timeout time.Duration) time.Duration {
	return max(0, call+timeout*9/10-ClockTolerance)
}

// takeCommands returns two equivalent blocking commands that take a job.
func (w *worker) takeCommands(timeout string) [2]Command {
	switch key := w.queue.Key; {
	case w.queue.Ranked:
		return [2]Command{{"bzpopmin", key, timeout}, {"bzmpop", timeout, "1", key, "MIN"}}
	case w.queue.Reliable:
		return [2]Command{{"blmove", key, w.ownList, "RIGHT", "LEFT", timeout}, {"brpoplpush", key, w.ownList, timeout}}
	default:
		return [2]Command{{"brpop", key, timeout}, {"blmpop", timeout, "1", key, "RIGHT"}}
	}
}

// jobIn returns the job in the reply to a blocking command, "" if there is none.
func jobIn(r check.Reply) string {
	if len(r.Array) >= 2 { // the key comes first, except in the replies of moves
		for r = r.Array[1]; len(r.Array) > 0; {
			r = r.Array[0]
		}
	}
	return r.Bulk
}

// reconcile finishes the jobs in the worker's own list, to which its blocking pops move them, after a request that
// began at call has failed. A job there that the worker has not seen was moved by a pop whose reply was lost, and is
// recorded as taken now.
func (w *worker) reconcile(c *Client, call time.Duration, done func()) {
	w.uncertainSince = cmp.Or(w.uncertainSince, call)
	c.Send(NoRetry(Command{"lrange", w.ownList, "0", "-1"}), func(r Result) {
		r.Call = w.uncertainSince // any unanswered take may have moved a job here
		jobs := r.elements()
		for _, job := range jobs {
			if !w.taken[job] {
				w.taken[job] = true
				w.queue.record(c, check.TakeJob, job, r)
			}
		}
		w.finish(c, jobs, done)
	})
}

// finish completes taken jobs by removing them from the worker's own list, one at a time, and records that for the
// checker. A job that is missing there fails the test, unless an earlier removal has an unknown outcome. After a failed
// removal, reconcile reads the list again and continues.
func (w *worker) finish(c *Client, jobs []string, done func()) {
	if len(jobs) == 0 {
		done()
		return
	}
	job := jobs[0]
	c.Send(retryable(Command{"lrem", w.ownList, "1", job}), func(r Result) {
		w.queue.record(c, check.FinishJob, job, r)
		if !r.Applied() {
			w.maybeFinished[job] = w.maybeFinished[job] || r.Outcome == katakv.OutcomeUnknown
			w.reconcile(c, r.Call, done)
			return
		}
		if r.Reply.Int != 1 && !w.maybeFinished[job] {
			c.Fail(fmt.Errorf("%s was moved to %s, but LREM returned %v", job, w.ownList, r.Reply))
		}
		w.finish(c, jobs[1:], done)
	})
}

// FinalReads implements [Checker]. It returns reads of the queue and of the workers' own lists, which save the
// remaining jobs in q.left, so that the final check can tell them from lost ones.
func (q *Queue) FinalReads() []FinalRead {
	q.left = make(map[string][]string)
	read := func(name, key string) FinalRead {
		return func(c *Client, done func(bool)) {
			c.Send(NoRetry(Command{name, key, "0", "-1"}), func(r Result) {
				q.left[key] = r.elements()
				done(r.Applied())
			})
		}
	}
	if q.Ranked {
		return []FinalRead{read("zrange", q.Key)}
	}
	reads := []FinalRead{read("lrange", q.Key)}
	for i := range q.Clients {
		reads = append(reads, read("lrange", q.OwnList(i)))
	}
	return reads
}

// Check implements [Checker].
func (q *Queue) Check() error { return check.Jobs(q.history, q.left) }
