package chaos

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
)

const (
	// takeTimeout is how many seconds a worker waits for a job before it asks again.
	takeTimeout = 1
	// maxBacklog is the number of jobs in a queue above which the producer pauses.
	maxBacklog = 100
)

// jobQueue is a queue of jobs, and a sorted set with the number of jobs that each worker has done. At the end each
// acknowledged job must have been given to one worker or be left in one place, and each worker must have the score that
// it was told.
type jobQueue struct {
	database      int
	queue, scores string
	ownLists      []string // lists of jobs in progress, one for each worker

	mu struct {
		sync.Mutex
		jobs   []check.JobEvent
		scores check.History
	}
}

// newJobQueue returns a queue whose keys lie in one shard, by a hash tag.
func newJobQueue(database int) *jobQueue {
	s := &jobQueue{database: database, queue: "{workshop}:queue", scores: "{workshop}:board"}
	for i := range workersPerQueue {
		s.ownLists = append(s.ownLists, fmt.Sprintf("{workshop}:hand:%d", i))
	}
	return s
}

func (s *jobQueue) record(h *check.JobEvent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.jobs = append(s.mu.jobs, *h)
}

// attempt is the result of a command.
type attempt struct {
	value     client.Value
	outcome   katakv.Outcome
	call, end time.Duration // end is check.Never if the outcome is unknown
}

// doRetrying sends a command with a request id, and repeats it until there is a reply. Without an id it sends the
// command once.
func (e *taskClient) doRetrying(ctx context.Context, id string, command ...any) (a attempt, err error) {
	if id != "" {
		command = append([]any{"KATA", "ONCE", id}, command...)
	}
	a.call = clock.Monotonic()
	for maybeApplied := false; ; {
		if err = e.connect(ctx); err == nil {
			a.value, err = e.conn.Do(ctx, command...)
			a.outcome = client.OutcomeOf(err)
		} else {
			a.outcome = katakv.OutcomeNotApplied
		}
		a.end = clock.Monotonic()
		if maybeApplied && a.outcome == katakv.OutcomeNotApplied { // an earlier attempt may have taken effect
			a.outcome = katakv.OutcomeUnknown
		}
		if maybeApplied = a.outcome == katakv.OutcomeUnknown; maybeApplied {
			a.end = check.Never
		}
		if err == nil || id == "" || clock.Monotonic() > a.call+retryTimeout {
			return a, err
		}
		e.tally.countError(err)
		e.tally.countRetry()
		e.disconnect()
		<-clock.After(retryPause)
	}
}

// producerTask puts jobs into a queue.
type producerTask struct {
	queue   *jobQueue
	count   int
	backlog int64
}

// step puts a job into the queue, unless the backlog is too long.
func (p *producerTask) step(ctx context.Context, e *taskClient) error {
	s := p.queue
	if p.backlog >= maxBacklog {
		length, err := e.conn.Do(ctx, "LLEN", s.queue)
		p.backlog = length.Int
		return err
	}
	p.count++
	job, id := fmt.Sprintf("job %d", p.count), ""
	if p.count%2 == 0 {
		id = fmt.Sprintf("put %s", job)
	}
	a, err := e.doRetrying(ctx, id, "LPUSH", s.queue, job)
	p.backlog = a.value.Int
	s.record(&check.JobEvent{
		Step: check.PutJob, Queue: s.queue, Job: job, Call: a.call, Return: a.end,
		Outcome: a.outcome,
	})
	return err
}

// workerTask takes jobs. It keeps each in a list of its own until the job is done, and reads that list if a reply is
// missing.
type workerTask struct {
	queue          *jobQueue
	number         int
	ownList        string
	name           string
	sent           int
	held           map[string]bool // jobs that it knows it was given
	uncertainSince time.Duration   // when it first did not know which jobs it was given; zero if it always did
	uncertain      bool            // a reply is missing
}

func newWorkerTask(s *jobQueue, number int) *workerTask {
	return &workerTask{
		queue: s, number: number, ownList: s.ownLists[number], name: fmt.Sprintf("worker %d", number),
		held: map[string]bool{},
	}
}

// id returns a request id for every other command, "" for the rest.
func (w *workerTask) id() string {
	if w.sent++; w.sent%2 == 0 {
		return fmt.Sprintf("%s, request %d", w.name, w.sent)
	}
	return ""
}

// step takes and finishes a job. If a reply was missing before, it first finishes the jobs in the worker's own list.
func (w *workerTask) step(ctx context.Context, e *taskClient) error {
	if w.uncertain {
		return w.readOwnList(ctx, e)
	}
	s := w.queue
	a, err := e.doRetrying(ctx, w.id(), "BLMOVE", s.queue, w.ownList, "RIGHT", "LEFT", takeTimeout)
	h := w.event(check.TakeJob, a.value.Text(), &a)
	if err != nil {
		w.uncertain = true
		if h.Job = ""; w.uncertainSince == 0 {
			w.uncertainSince = a.call
		}
		s.record(h)
		return err
	}
	if a.value.IsNull() {
		h.Job = ""
		s.record(h)
		return nil
	}
	s.record(h)
	w.held[h.Job] = true
	return w.finish(ctx, e, h.Job)
}

func (w *workerTask) event(step check.Step, job string, a *attempt) *check.JobEvent {
	return &check.JobEvent{
		Client: w.number, Step: step, Queue: w.queue.queue, Job: job, Call: a.call, Return: a.end, Outcome: a.outcome,
		ToOwnList: true, QueueUnread: true,
	}
}

// readOwnList finishes the jobs in the worker's own list.
func (w *workerTask) readOwnList(ctx context.Context, e *taskClient) error {
	a, err := e.doRetrying(ctx, "", "LRANGE", w.ownList, 0, -1)
	if err != nil {
		return err
	}
	for i := range a.value.Elems {
		job := a.value.Elems[i].Text()
		if !w.held[job] {
			w.held[job] = true
			found := a
			found.call = w.uncertainSince
			w.queue.record(w.event(check.TakeJob, job, &found))
		}
		if err := w.finish(ctx, e, job); err != nil {
			return err
		}
	}
	w.uncertain = false
	return nil
}

// finish removes a job from the worker's own list, and adds one to its score.
func (w *workerTask) finish(ctx context.Context, e *taskClient, job string) error {
	s := w.queue
	a, err := e.doRetrying(ctx, w.id(), "LREM", w.ownList, 1, job)
	s.record(w.event(check.FinishJob, job, &a))
	if err != nil {
		if w.uncertain = true; w.uncertainSince == 0 {
			w.uncertainSince = a.call
		}
		return err
	}
	a, err = e.doRetrying(ctx, w.id(), "ZINCRBY", s.scores, 1, w.name)
	op := check.Operation{
		Client: w.number, Kind: check.IncrBy, Keys: []string{w.name}, Delta: 1, Call: a.call, Return: a.end,
		Outcome: a.outcome,
	}
	if err == nil {
		score, parseErr := strconv.ParseInt(a.value.Text(), 10, 64)
		if parseErr != nil {
			e.tally.violate("ZINCRBY answers %v", a.value)
		}
		op.Reply = check.Reply{Kind: check.Int, Int: score}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.scores = append(s.mu.scores, op)
	return err
}

// checkFinal implements [sharedData].
func (s *jobQueue) checkFinal(ctx context.Context, addr string) error {
	e := &taskClient{addrs: []string{addr}, database: s.database}
	defer e.disconnect()
	for {
		left, scores, err := s.read(ctx, e)
		if err == nil {
			return s.check(left, scores)
		}
		e.disconnect()
		select {
		case <-ctx.Done():
			return fmt.Errorf("read the jobs of database %d: %w", s.database, err)
		case <-clock.After(retryPause):
		}
	}
}

// read returns the remaining jobs by key, and the scores by worker.
func (s *jobQueue) read(
	ctx context.Context, e *taskClient,
) (left map[string][]string, scores map[string]string, err error) {
	if err = e.connect(ctx); err != nil {
		return nil, nil, err
	}
	left, scores = map[string][]string{}, map[string]string{}
	for _, key := range append([]string{s.queue}, s.ownLists...) {
		jobs, err := e.conn.Do(ctx, "LRANGE", key, 0, -1)
		if err != nil {
			return nil, nil, err
		}
		for i := range jobs.Elems {
			left[key] = append(left[key], jobs.Elems[i].Text())
		}
	}
	for i := range s.ownLists {
		name := newWorkerTask(s, i).name
		score, err := e.conn.Do(ctx, "ZSCORE", s.scores, name)
		if err != nil {
			return nil, nil, err
		}
		if !score.IsNull() {
			scores[name] = score.Text()
		}
	}
	return left, scores, nil
}

func (s *jobQueue) check(left map[string][]string, scores map[string]string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := errors.Join(check.Jobs(s.mu.jobs, left), check.ExactlyOnce(s.mu.scores, scores)); err != nil {
		return fmt.Errorf("the workshop of database %d: %w", s.database, err)
	}
	return nil
}
