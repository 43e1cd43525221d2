package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/testbed/sim"
)

// seedResult is the result of one seed. A worker prints it as one line of JSON.
type seedResult struct {
	Seed    uint64        `json:"seed"`
	Trace   uint64        `json:"trace"`
	Error   string        `json:"error,omitempty"`
	Plan    string        `json:"plan"`
	Summary string        `json:"summary"`
	Pebble  bool          `json:"pebble"`
	CPU     time.Duration `json:"cpu"`

	Simulated    time.Duration `json:"simulated"`
	Acknowledged int           `json:"acknowledged"`
	Strikes      int           `json:"strikes"`
	Installs     int           `json:"installs"`
	Moved        int           `json:"moved"`

	killed bool // the worker did not exit by itself, as it does after a panic
}

// gcPercent lets the heap of a worker grow to five times its live data before a garbage collection. That takes a few
// hundred megabytes at most, and saves a sixth of the processor time.
const gcPercent = 400

// work reads seeds from standard input, one in each line, and writes a result for each.
func work(c *planChanges, stdout io.Writer) error {
	debug.SetGCPercent(gcPercent)
	out := json.NewEncoder(stdout)
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		seed, err := parseSeed(strings.TrimSpace(in.Text()))
		if err != nil {
			return err
		}
		stop := limitCPU(processorTime, quit)
		r, err := runSeed(c, seed)
		stop()
		if err != nil {
			return err
		}
		if err := out.Encode(r); err != nil {
			return err
		}
	}
	return nil
}

// runSeed runs a seed with the changes to its plan.
func runSeed(c *planChanges, seed uint64) (*seedResult, error) {
	p, err := c.plan(seed)
	if err != nil {
		return nil, err
	}
	before := processorTime()
	r := sim.Run(p)
	rec := &seedResult{
		Seed: seed, Trace: r.Trace, Plan: p.String(), Summary: summary(&r), Pebble: p.Options.Pebble,
		CPU: processorTime() - before, Simulated: r.Simulated, Acknowledged: r.Acknowledged, Installs: r.Installs,
		Moved: r.Moved,
	}
	for _, n := range r.Strikes {
		rec.Strikes += n
	}
	if r.Err != nil {
		rec.Error = r.Err.Error()
	}
	return rec, nil
}

// processorTime returns the processor time of this process, all its threads together.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// runAll gives the seeds to worker processes and passes their results to report, one at a time, until that returns
// false. If a worker ends or hangs, its seed counts as failed, and another worker replaces it.
func (s *search) runAll(ctx context.Context, report func(*seedResult) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	exe := s.exe
	if exe == "" {
		var err error
		if exe, err = os.Executable(); err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
	}
	q := &seedQueue{search: s, next: s.from, left: s.seeds}
	records := make(chan *seedResult)
	var group sync.WaitGroup
	for range s.workers {
		group.Go(func() {
			for ctx.Err() == nil && q.hasMore() {
				if err := s.worker(ctx, exe, q, records); err != nil && ctx.Err() == nil {
					q.fail(fmt.Errorf("start a worker: %w", err))
				}
			}
		})
	}
	go func() {
		group.Wait()
		close(records)
	}()
	for r := range records {
		if ctx.Err() == nil && !report(r) {
			cancel()
		}
	}
	return q.err
}

// seedQueue hands out the seeds of a search in order.
type seedQueue struct {
	search *search

	mu   sync.Mutex
	next uint64
	left int
	err  error // why it has ended early
}

func (q *seedQueue) hasMore() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.left > 0
}

// fail ends the search with an error.
func (q *seedQueue) fail(err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.left, q.err = 0, err
}

// take returns the next seed, and false if none is left.
func (q *seedQueue) take() (uint64, bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.left == 0 {
		return 0, false
	}
	if q.next, q.err = q.search.needs.nextSeed(&q.search.planChanges, q.next); q.err != nil {
		q.left = 0
		return 0, false
	}
	q.left--
	q.next++
	return q.next - 1, true
}

// worker runs one process until there are no more seeds, ctx ends, or a seed makes the process fail. It returns an
// error if the process cannot start.
func (s *search) worker(ctx context.Context, exe string, q *seedQueue, records chan<- *seedResult) error {
	cmd := exec.CommandContext(ctx, exe, append([]string{"run", "--worker"}, strings.Fields(s.flags())...)...)
	// A seed runs on one goroutine. With more processors, the CPU time would include more garbage collection.
	cmd.Env = append(os.Environ(), fmt.Sprintf("GOMAXPROCS=%d", max(1, s.processors)), mutantVariable+"="+s.mutant)
	tail := &tailWriter{}
	cmd.Stderr = tail
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(out)
	for ctx.Err() == nil {
		seed, ok := q.take()
		if !ok {
			break
		}
		r, err := ask(cmd, in, decoder, seed)
		if err != nil {
			if ctx.Err() == nil {
				_ = cmd.Wait()
				records <- &seedResult{
					Seed: seed, Error: fmt.Sprintf("the process ended: %v\n%s", err, tail),
					killed: cmd.ProcessState.ExitCode() < 0,
				}
			}
			break
		}
		records <- r
	}
	_ = in.Close()
	_ = cmd.Wait()
	return nil
}

// ask lets a worker run a seed.
func ask(cmd *exec.Cmd, in io.Writer, out *json.Decoder, seed uint64) (*seedResult, error) {
	if _, err := fmt.Fprintln(in, seed); err != nil {
		return nil, err
	}
	hangs := time.AfterFunc(seedTimeout, func() { _ = cmd.Process.Signal(syscall.SIGQUIT) })
	defer hangs.Stop()
	r := &seedResult{}
	if err := out.Decode(r); err != nil {
		if errors.Is(err, io.EOF) {
			err = errors.New("no answer")
		}
		return nil, err
	}
	return r, nil
}

// tailWriter keeps the first few kilobytes of a worker's error output: a panic begins with its reason.
type tailWriter struct {
	mu   sync.Mutex
	text []byte
}

const keptBytes = 8 << 10

// Write implements io.Writer.
func (t *tailWriter) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p[:min(len(p), keptBytes-len(t.text))]...)
	return len(p), nil
}

// String returns what was kept.
func (t *tailWriter) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}
