package compat

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// queue is one queue of a library in one database, with a record of its jobs.
type queue struct {
	*library
	place  place
	id     string // the name of the queue
	client *redis.Client
	// sentinels, if set, are all that workers know of the cluster. detectHangs is as in setup.
	sentinels   []place
	detectHangs bool

	mu struct {
		sync.Mutex
		runs     map[string]int // by the id of every job that was stored or has run
		done     int
		problems map[string]int // errors and duplicate runs since they were last taken
	}
}

// newQueue creates a queue with a backlog of waiting jobs.
func newQueue(t *testing.T, l *library, address string, database, waiting int) *queue {
	t.Helper()
	q := &queue{library: l, place: split(t, address), id: fmt.Sprint(strings.ToLower(l.name), "-", database, "-", waiting)}
	q.place.Database = database
	q.client = redis.NewClient(&redis.Options{Addr: address, DB: database, ReadTimeout: time.Minute, MaxRetries: -1, DisableIdentity: true, Protocol: 2})
	t.Cleanup(func() { _ = q.client.Close() })
	q.mu.runs, q.mu.problems = map[string]int{}, map[string]int{}
	<-q.start(t, 0).ended
	if err := q.fill(t, waiting); err != nil {
		t.Fatalf("fill %s: %v; %s", q.id, err, q.takeProblems())
	}
	return q
}

func (q *queue) key(name string) string { return strings.ReplaceAll(name, "QUEUE", q.id) }

// fill copies the job that the library has added. The libraries themselves would need minutes for a large backlog.
func (q *queue) fill(t *testing.T, waiting int) error {
	const batch = 2000
	ctx := t.Context()
	first, err := q.client.LIndex(ctx, q.key(q.waiting), 0).Result()
	if err != nil {
		return err
	}
	element, clone := q.elementCloner(first), cloner(func(redis.Pipeliner, []string) {})
	if q.clone != nil {
		if clone, err = q.clone(ctx, q.client, q.id, q.jobID(first)); err != nil {
			return err
		}
	}
	for n := 2; n <= waiting && err == nil; {
		var elements, ids []string
		for ; n <= waiting && len(ids) < batch; n++ {
			elements = append(elements, element(n))
			ids = append(ids, q.jobID(elements[len(ids)]))
			q.record("added", ids[len(ids)-1])
		}
		_, err = q.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			clone(p, ids)
			p.LPush(ctx, q.key(q.waiting), elements)
			return nil
		})
	}
	return err
}

func (q *queue) record(event, what string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch event {
	case "added":
		q.mu.runs[what] += 0
	case "done":
		if q.mu.runs[what]++; q.mu.runs[what] > 1 {
			q.mu.problems["a job ran again"]++
		} else {
			q.mu.done++
		}
	default:
		q.mu.problems[what]++
	}
}

// done returns how many different jobs have run.
func (q *queue) done() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.done
}

// takeProblems describes the errors and duplicate runs since the last call. It returns "" if there were none.
func (q *queue) takeProblems() string {
	q.mu.Lock()
	defer q.mu.Unlock()
	var lines []string
	for _, text := range slices.Sorted(maps.Keys(q.mu.problems)) {
		lines = append(lines, fmt.Sprintf("%d x %.300s", q.mu.problems[text], text))
	}
	clear(q.mu.problems)
	return strings.Join(lines[:min(len(lines), 30)], "\n")
}

// notRun returns those of the jobs that have not run.
func (q *queue) notRun(jobs []string) []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.DeleteFunc(jobs, func(id string) bool { return q.mu.runs[id] > 0 })
}

// missing returns the jobs that have not run and are not stored. Workers have taken them, or they are lost.
func (q *queue) missing(t *testing.T) []string {
	t.Helper()
	q.mu.Lock()
	jobs := slices.Collect(maps.Keys(q.mu.runs))
	q.mu.Unlock()
	stored := map[string]bool{}
	for _, name := range append([]string{q.waiting}, q.taken...) {
		elements, err := q.elements(t, q.key(name))
		if err != nil {
			t.Errorf("read %s: %v", q.key(name), err)
		}
		for _, element := range elements {
			stored[q.jobID(element)] = true
		}
	}
	return slices.DeleteFunc(q.notRun(jobs), func(id string) bool { return stored[id] })
}

// forgetMissing forgets the jobs that earlier workers have lost. Celery and RQ lose some when they shut down, also with Redis.
func (q *queue) forgetMissing(t *testing.T) {
	t.Helper()
	missing := q.missing(t)
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range missing {
		delete(q.mu.runs, id)
	}
}

// elements returns the elements of a list or sorted set, or the values of a hash. The pages of a list overlap, because pops that are under way shift it.
func (q *queue) elements(t *testing.T, key string) (all []string, err error) {
	const page, overlap = 10000, 500
	switch q.client.Type(t.Context(), key).Val() {
	case "zset":
		return q.client.ZRange(t.Context(), key, 0, -1).Result()
	case "hash":
		return q.client.HVals(t.Context(), key).Result()
	}
	for from := int64(0); ; from += page - overlap {
		elements, err := q.client.LRange(t.Context(), key, from, from+page-1).Result()
		if all = append(all, elements...); len(elements) < page {
			return all, err
		}
	}
}

// workers is a running program of the directory queues.
type workers struct {
	queue *queue
	pid   int
	ended chan struct{}
}

// start starts workers that process inFlight jobs at a time. Each job adds another, so the backlog stays constant. With an inFlight of 0 the program adds one
// job and exits.
//
// A program prints a line of JSON for each event: "added" when the library has stored a job, "done" when a job runs, and "error". Whatever it prints on its
// standard error is an error, too. It exits on SIGTERM.
func (q *queue) start(t *testing.T, inFlight int) *workers {
	t.Helper()
	setup, err := json.Marshal(struct {
		place
		Queue       string  `json:"queue"`
		InFlight    int     `json:"inFlight"`
		Sentinels   []place `json:"sentinels"`
		DetectHangs bool    `json:"detectHangs"`
	}{q.place, q.id, inFlight, q.sentinels, q.detectHangs})
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd := exec.Command(q.command[0], append(slices.Clone(q.command[1:]), string(setup))...)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = "queues", &stderr, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(cmd.Environ(), "C_FORCE_ROOT=1", "PYTHONWARNINGS=ignore") // Celery warns the superuser
	stdout, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	w := &workers{queue: q, pid: cmd.Process.Pid, ended: make(chan struct{})}
	go func() {
		defer close(w.ended)
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			if h := (happening{}); json.Unmarshal(lines.Bytes(), &h) == nil && h.Event != "" {
				q.record(h.Event, h.ID)
			}
		}
		if err := cmd.Wait(); err != nil {
			q.record("error", err.Error())
		}
		for line := range strings.Lines(stderr.String()) {
			if line = strings.TrimSpace(line); line != "" && !strings.Contains(line, "Warm shutdown") { // Celery's answer to SIGTERM
				q.record("error", line)
			}
		}
	}()
	t.Cleanup(w.stop)
	return w
}

func (w *workers) running() bool {
	select {
	case <-w.ended:
		return false
	default:
		return true
	}
}

// signal sends a signal to all processes of the workers.
func (w *workers) signal(s syscall.Signal) { _ = syscall.Kill(-w.pid, s) }

// stop shuts the workers down gracefully. The jobs of killed workers would run again.
func (w *workers) stop() {
	if !w.running() {
		return
	}
	_ = syscall.Kill(w.pid, syscall.SIGTERM)
	select {
	case <-w.ended:
	case <-time.After(time.Minute):
		w.signal(syscall.SIGKILL)
		<-w.ended
	}
}

// await waits until more jobs have run. It returns false if the workers have exited or the timeout has passed.
func (w *workers) await(jobs int, timeout time.Duration) bool {
	goal := w.queue.done() + jobs
	holdsWithin(timeout, func() bool { return w.queue.done() >= goal || !w.running() })
	return w.queue.done() >= goal
}

// checkNothingLost checks that every job is still stored, or runs. The workers are suspended while the queue is read.
func (w *workers) checkNothingLost(t *testing.T) {
	t.Helper()
	suspend(t, -w.pid)
	missing := w.queue.missing(t)
	w.signal(syscall.SIGCONT)
	if !holdsWithin(time.Minute, func() bool { missing = w.queue.notRun(missing); return len(missing) == 0 }) {
		t.Errorf("%s: %d jobs are lost, such as %q", w.queue.id, len(missing), missing[:min(len(missing), 5)])
	}
}
