package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// jobs are clients that put jobs into queues, and workers that wait for them, like libraries for background jobs.
// [check.Jobs] checks at the end what happened to each job.
type jobs struct {
	load
	history []check.JobEvent
	queues  []*jobQueue
	count   int
	// exact means that no clock is wrong.
	exact bool
}

// jobQueue is a queue of jobs: a list or a sorted set.
type jobQueue struct {
	key          string
	db           uint8
	ranked       bool // a sorted set, from which the job of the lowest rank is taken first
	usesOwnLists bool // a worker keeps the job that it takes in a list of its own until it has finished it
	ownLists     []string
}

const (
	// firstJobClient is the first client number of these clients. Others use other ranges.
	firstJobClient = 1 << 23
	jobsShare      = 0.5
	// jobQueues is the largest number of queues. Each has its own producers and workers.
	jobQueues, jobProducers, jobWorkers = 2, 2, 4
	// longestWait is the longest timeout of a worker that waits for a job.
	longestWait = 6 * time.Second
	// waitTolerance is how early such a wait may end: nodes accept clocks that differ by as much.
	waitTolerance = 2500 * time.Millisecond
)

// newJobs starts the clients in a share of the plans.
func newJobs(c *Cluster, faults []Fault) *jobs {
	j := &jobs{load: load{cluster: c}}
	j.exact = !slices.ContainsFunc(faults, func(f Fault) bool { return f.Name == "clock" })
	rng := newRand(c.opts.Seed, "jobs")
	if !c.runsLoad("jobs", rng, jobsShare) {
		return j
	}
	for i := range 1 + rng.IntN(jobQueues) {
		q := &jobQueue{key: fmt.Sprintf("{jobs:%d}", i), db: pick(rng, uint8(0), 0, 3), ranked: chance(rng, 0.3)}
		q.usesOwnLists = !q.ranked && chance(rng, 0.7)
		j.queues = append(j.queues, q)
		for k := range jobProducers + jobWorkers {
			w := &jobClient{jobs: j, queue: q}
			w.loadClient = newLoadClient(&j.load, firstJobClient+i*100+k, q.db)
			w.ownList = fmt.Sprintf("%s:hand:%d", q.key, k)
			q.ownLists = append(q.ownLists, w.ownList)
			if k < jobProducers {
				w.repeat(w.putJobs)
			} else {
				w.repeat(w.takeJob)
			}
		}
	}
	return j
}

// jobClient is a producer, which puts jobs into a queue, or a worker, which takes and finishes them.
type jobClient struct {
	loadClient
	jobs    *jobs
	queue   *jobQueue
	ownList string
	// uncertainSince is when the client stopped knowing what its own list contains; zero if it always did.
	uncertainSince time.Duration
	// finishing are jobs that the client may have finished.
	finishing map[string]bool
	held      map[string]bool // jobs that it has been given
}

// record adds a step to the history.
func (w *jobClient) record(step check.Step, job string, a *requestResult) *check.JobEvent {
	j := w.jobs
	j.history = append(j.history, check.JobEvent{
		Client: w.number, Step: step, Queue: w.queue.key, Job: job, Call: a.call, Return: a.end, Outcome: a.outcome,
		ToOwnList: w.queue.usesOwnLists, QueueUnread: !a.fromReplicas,
	})
	h := &j.history[len(j.history)-1]
	if j.cluster.trace.hasLog() {
		j.cluster.logf("%v", h)
	}
	return h
}

// put puts a few jobs into the queue: by one command, a transaction or a script.
func (w *jobClient) putJobs() {
	key, args := []byte(w.queue.key), [][]byte{[]byte(w.queue.key)}
	var names []string
	var ranks []float64
	for range 1 + w.rng.IntN(3) {
		w.jobs.count++
		names = append(names, fmt.Sprintf("job %d", w.jobs.count))
		rank := 0.0
		if w.queue.ranked {
			rank = float64(w.rng.IntN(3)*1_000_000 + w.jobs.count)
			args = append(args, strconv.AppendFloat(nil, rank, 'f', -1, 64))
		}
		ranks = append(ranks, rank)
		args = append(args, []byte(names[len(names)-1]))
	}
	name := "lpush"
	if w.queue.ranked {
		name = "zadd"
	}
	op, fails := command.New(name, args...), false
	switch w.rng.IntN(4) {
	case 0:
		t := txn.Transaction{DB: w.queue.db, Commands: []command.Operation{op, command.New("type", key)}}
		op, _ = t.Operation()
	case 1:
		script := fmt.Sprintf("local n = redis.call('%s', KEYS[1], unpack(ARGV))", name)
		if fails = w.rng.IntN(4) == 0; fails {
			script += " error('no')"
		}
		op = command.New("eval", append([][]byte{[]byte(script), {'1'}}, args...)...)
	}
	w.send(maxPatience, op, func(a requestResult) {
		switch {
		case fails: // a script that fails has no effect, whatever the reply
			a.outcome = katakv.OutcomeNotApplied
		case a.reply.Kind == command.ReplyError && a.outcome == katakv.OutcomeApplied:
			w.cluster.fail(fmt.Errorf("%.80q is answered: %w", op.Args, a.reply.Err))
		}
		for i := range names {
			w.record(check.PutJob, names[i], &a).Rank = ranks[i]
		}
		w.next()
	})
}

// takeJob waits for a job and finishes it. If the reply is lost, the job may be in the client's own list.
func (w *jobClient) takeJob() {
	wait := between(w.rng, 50*time.Millisecond, longestWait)
	patience := wait + time.Second
	timeout := strconv.AppendFloat(nil, wait.Seconds(), 'f', 3, 64)
	if w.rng.IntN(4) == 0 { // no timeout: the wait ends when the client gives up
		timeout = []byte{'0'}
	}
	w.send(patience, w.takeCommand(timeout), func(a requestResult) {
		job := ""
		if a.outcome == katakv.OutcomeApplied {
			if a.reply.Kind == command.ReplyError {
				w.cluster.fail(fmt.Errorf("a client that waits for jobs in %s is answered: %w",
					w.queue.key, a.reply.Err))
			}
			job = jobIn(&a.reply)
		}
		taken := w.record(check.TakeJob, job, &a)
		if w.jobs.exact && job == "" {
			taken.Until = max(0, a.call+wait*9/10-waitTolerance)
		}
		switch {
		case !w.queue.usesOwnLists:
			w.next()
		case a.outcome == katakv.OutcomeUnknown:
			w.uncertainFrom(a.call)
			w.readOwnList()
		case job != "":
			w.addHeld(job)
			w.finish([]string{job})
		default:
			w.next()
		}
	})
}

// takeCommand returns a blocking command that takes a job from the client's queue.
func (w *jobClient) takeCommand(timeout []byte) command.Operation {
	key, ownList := []byte(w.queue.key), []byte(w.ownList)
	oneKey := []byte("1")
	switch variant := w.rng.IntN(2); {
	case w.queue.ranked && variant == 0:
		return command.New("bzpopmin", key, timeout)
	case w.queue.ranked:
		return command.New("bzmpop", timeout, oneKey, key, []byte("MIN"))
	case w.queue.usesOwnLists && variant == 0:
		return command.New("blmove", key, ownList, []byte("RIGHT"), []byte("LEFT"), timeout)
	case w.queue.usesOwnLists:
		return command.New("brpoplpush", key, ownList, timeout)
	case variant == 0:
		return command.New("brpop", key, timeout)
	default:
		return command.New("blmpop", timeout, oneKey, key, []byte("RIGHT"))
	}
}

// jobIn returns the job in the reply to a blocking command, "" if there is none. All but the commands that move an
// element return the key first.
func jobIn(r *command.Reply) string {
	if r.Kind == command.ReplyBulk {
		return string(r.Bulk)
	}
	if len(r.Array) < 2 {
		return ""
	}
	for r = &r.Array[1]; len(r.Array) > 0; {
		r = &r.Array[0]
	}
	return string(r.Bulk)
}

func (w *jobClient) uncertainFrom(at time.Duration) {
	if w.uncertainSince == 0 {
		w.uncertainSince = at
	}
}

func (w *jobClient) addHeld(job string) {
	if w.held == nil {
		w.held, w.finishing = make(map[string]bool), make(map[string]bool)
	}
	w.held[job] = true
}

// readOwnList reads the jobs in the client's own list, and finishes them.
func (w *jobClient) readOwnList() {
	w.send(maxPatience, command.New("lrange", []byte(w.ownList), []byte("0"), []byte("-1")), func(a requestResult) {
		var there []string
		for i := range a.reply.Array {
			job := string(a.reply.Array[i].Bulk)
			if there = append(there, job); !w.held[job] {
				w.addHeld(job)
				found := a
				found.call = w.uncertainSince
				w.record(check.TakeJob, job, &found)
			}
		}
		w.finish(there)
	})
}

// finish removes jobs from the client's own list, one after another.
func (w *jobClient) finish(there []string) {
	if len(there) == 0 {
		w.next()
		return
	}
	job := there[0]
	w.send(maxPatience, command.New("lrem", []byte(w.ownList), []byte("1"), []byte(job)), func(a requestResult) {
		w.record(check.FinishJob, job, &a)
		if a.outcome == katakv.OutcomeApplied && a.reply.Int != 1 && !w.finishing[job] {
			w.cluster.fail(fmt.Errorf("%s is not in %s, whose owner has been given it: %+v",
				job, w.ownList, a.reply))
		}
		if a.outcome != katakv.OutcomeApplied {
			w.finishing[job] = w.finishing[job] || a.outcome == katakv.OutcomeUnknown
			w.uncertainFrom(a.call)
			w.readOwnList()
			return
		}
		w.finish(there[1:])
	})
}

// check reads what is left in the queues and the workers' lists, and checks the history.
func (j *jobs) check() error {
	left, reads := make(map[string][]string), 0
	rng := newRand(j.cluster.opts.Seed, "last jobs")
	read := func(q *jobQueue, name, key string) {
		reads++
		op := command.New(name, []byte(key), []byte("0"), []byte("-1"))
		op.DB = q.db
		e := &request{cluster: j.cluster, rng: rng, number: firstJobClient, op: op, patience: maxPatience}
		e.done = func(a requestResult) {
			if a.outcome != katakv.OutcomeApplied {
				j.cluster.after(readRetry, kindClient, firstJobClient, e.run)
				return
			}
			reads--
			for i := range a.reply.Array {
				left[key] = append(left[key], string(a.reply.Array[i].Bulk))
			}
		}
		e.run()
	}
	for _, q := range j.queues {
		if q.ranked {
			read(q, "zrange", q.key)
			continue
		}
		read(q, "lrange", q.key)
		for _, ownList := range q.ownLists {
			read(q, "lrange", ownList)
		}
	}
	if err := j.cluster.RunUntil(readTime, func() bool { return reads == 0 }); err != nil {
		return err
	}
	if reads > 0 {
		return fmt.Errorf("%d lists of jobs could not be read within %v", reads, readTime)
	}
	return check.Jobs(j.history, left)
}
