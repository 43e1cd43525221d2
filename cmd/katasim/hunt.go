package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// hunt is a search for mutants. Each mutant runs its seeds one after another, so neither the number of workers nor the
// speed of the machine changes a verdict.
type hunt struct {
	planChanges
	from     uint64
	seeds    int           // the limit per mutant, not counting its hint
	finds    int           // stop once this many seeds have failed
	cpu      time.Duration // the limit per mutant; zero means none
	duration time.Duration // the limit of the whole hunt in real time; zero means none
	workers  int

	build    *mutantBuild
	hints    hints
	controls onceByKey // runs without a mutant
}

// prepare reads the hints of the repository at root, and writes the sources with all mutants to dir.
func (h *hunt) prepare(root, dir string, all []mutant) (err error) {
	if h.hints, err = readHints(filepath.Join(root, hintFile)); err != nil {
		return err
	}
	h.build, err = newMutantBuild(root, dir, all)
	return err
}

// run searches for the chosen mutants and passes each finding to report, one at a time. It returns the findings in the
// order of chosen, also with an error.
func (h *hunt) run(ctx context.Context, chosen []mutant, report func(*finding)) ([]finding, error) {
	exe, err := h.build.simulator(ctx)
	if err != nil {
		return nil, err
	}
	limited := ctx
	if h.duration > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, h.duration)
		defer cancel()
	}
	findings := make([]finding, len(chosen))
	queue := make(chan int, len(chosen))
	for i := range chosen {
		queue <- i
	}
	close(queue)
	var group sync.WaitGroup
	var reporting sync.Mutex
	for range h.workers {
		group.Go(func() {
			for i := range queue {
				findings[i] = h.look(limited, exe, &chosen[i])
				reporting.Lock()
				report(&findings[i])
				reporting.Unlock()
			}
		})
	}
	group.Wait()
	return findings, ctx.Err()
}

// look searches for one mutant.
func (h *hunt) look(ctx context.Context, exe string, m *mutant) finding {
	f := finding{mutant: m, verdict: missed}
	var err error
	if m.test != "" {
		err = h.runTest(ctx, &f)
	} else {
		err = h.simulate(ctx, exe, &f)
	}
	switch {
	case err != nil && ctx.Err() == nil:
		f.verdict, f.by = broken, err.Error()
	case f.finds > 0:
		f.verdict = found
		f.seeds /= f.finds
		f.cpu /= time.Duration(f.finds)
	case err != nil:
		f.verdict = notRun
	}
	return f
}

// simulate runs the hint of a mutant and then other seeds, until enough have failed or a limit is reached.
func (h *hunt) simulate(ctx context.Context, exe string, f *finding) error {
	changes, err := parsePlanChanges(f.plan + h.flags())
	if err != nil {
		return err
	}
	s := search{planChanges: changes, needs: f.needs, exe: exe, mutant: f.name}
	if hint, ok := h.hints[f.name]; ok && h.finds == 1 { // a hint would distort an average
		if _, err := h.try(ctx, s, hint, f); err != nil {
			return err
		}
	}
	next := h.from
	for left := h.seeds; left > 0 && f.finds < h.finds && (h.cpu == 0 || f.cpu < h.cpu); left-- {
		if next, err = h.try(ctx, s, next, f); err != nil {
			return err
		}
	}
	return nil
}

// try runs the first suitable seed at or after from, adds its result to f, and returns the seed after it. A failure
// counts only if the same seed passes without the mutant.
func (h *hunt) try(ctx context.Context, s search, from uint64, f *finding) (next uint64, err error) {
	r, err := s.runOne(ctx, from)
	if err != nil {
		return 0, err
	}
	f.seeds++
	f.cpu += r.CPU
	if r.Error == "" || r.timedOut() { // a timeout depends on the machine, and proves nothing
		return r.Seed + 1, nil
	}
	replay := fmt.Sprintf("katasim replay %d%s", r.Seed, s.flags())
	if err := h.controls.do(replay, func() error {
		s.mutant = ""
		control, err := s.runOne(ctx, r.Seed)
		if err == nil && control.Error != "" {
			return fmt.Errorf("'%s' fails without the mutant: %s", replay, control.Error)
		}
		return err
	}); err != nil {
		return 0, err
	}
	if f.finds++; f.finds == 1 {
		f.seed, f.by = r.Seed, fmt.Sprintf("seed %d: %s", r.Seed, r.Error)
	}
	return r.Seed + 1, nil
}

// runOne runs the first suitable seed at or after from in a new process.
func (s *search) runOne(ctx context.Context, from uint64) (*seedResult, error) {
	one := *s
	one.from, one.seeds, one.workers = from, 1, 1
	var result *seedResult
	err := one.runAll(ctx, func(r *seedResult) bool {
		result = r
		return true
	})
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	if result.killed {
		return nil, fmt.Errorf("seed %d: a signal killed the worker", result.Seed)
	}
	return result, nil
}

// runTest runs the Go test that a mutant names. It must pass without the mutant, and fail with it.
func (h *hunt) runTest(ctx context.Context, f *finding) error {
	exe, err := h.build.tests(ctx, f.testPackage)
	if err != nil {
		return err
	}
	env := os.Environ()
	if strings.HasPrefix(f.testPackage, "test/") { // it starts nodes, which inherit the active mutant
		node, err := h.build.node(ctx)
		if err != nil {
			return err
		}
		env = append(env, "KATAKV_BIN="+node)
	}
	runWith := func(mutant string) (string, error) {
		cmd := exec.CommandContext(ctx, exe, "-test.v", "-test.timeout", seedTimeout.String(), "-test.run=^"+f.test+"$")
		cmd.Dir = filepath.Join(h.build.root, f.testPackage)
		cmd.Env = append(env, mutantVariable+"="+mutant)
		out, err := cmd.CombinedOutput()
		if state := cmd.ProcessState; state != nil {
			f.cpu = state.UserTime() + state.SystemTime()
		}
		return string(out), err
	}
	if out, err := runWith(""); err != nil || !strings.Contains(out, "--- PASS: "+f.test+" ") {
		return errors.Join(fmt.Errorf("%s does not pass without the mutant:\n%s", f.test, out), err)
	}
	out, err := runWith(f.name)
	if strings.Contains(out, "--- FAIL: "+f.test+" ") {
		f.finds, f.by = 1, f.test+" in "+f.testPackage
	} else if err != nil {
		return fmt.Errorf("%s ended without a result: %w\n%s", f.test, err, out)
	}
	return nil
}
