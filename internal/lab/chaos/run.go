package chaos

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/powercut"
	"github.com/katakv/katakv/internal/placement"
)

// MaxNodes is the largest cluster. On one machine, more processes would show nothing new.
const MaxNodes = 9

// Defaults of Options.
const (
	DefaultNodes    = 3 // also the minimum
	DefaultClients  = 24
	DefaultRate     = 1000
	DefaultDuration = 2 * time.Minute
)

const (
	// openTimeout is how long a cluster may take to become ready.
	openTimeout = 2 * time.Minute

	// calmTime is how long clients work before the first fault and after the last one.
	calmTime = 2 * time.Second

	// finalTimeout limits the final reads through one node.
	finalTimeout = time.Minute

	// progressInterval is the time between two lines of progress.
	progressInterval = 5 * time.Second
)

// Options configure a run.
type Options struct {
	// Binary is the katakv executable.
	Binary string
	// Dir is the directory for the clusters. Those of failed scenarios stay there. It is created if absent.
	Dir string
	// Nodes is the size of a cluster; some scenarios need more.
	Nodes int
	// Clients is the number of concurrent clients. Together they aim at Rate operations a second.
	Clients, Rate int
	// Duration is how long each scenario injects faults.
	Duration time.Duration
	// Seed determines the schedules of faults and the clients' operations.
	Seed uint64
	// Progress receives readable lines of progress.
	Progress io.Writer
	// Done, if not nil, is called after each scenario with all results so far.
	Done func(results []*Result)
}

// fill replaces unset options of a chaos run with their defaults.
func (o *Options) fill() {
	if o.Nodes == 0 {
		o.Nodes = DefaultNodes
	}
	if o.Clients == 0 {
		o.Clients = DefaultClients
	}
	if o.Rate == 0 {
		o.Rate = DefaultRate
	}
	if o.Duration == 0 {
		o.Duration = DefaultDuration
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
}

// Run runs scenarios one after another. It skips those that cannot run on this machine, with the reason in their
// results. If ctx ends, it returns the results so far and ctx's error.
func Run(ctx context.Context, scenarios []*Scenario, o Options) ([]*Result, error) {
	o.fill()
	if err := sweep(ctx, filepath.Dir(o.Dir)); err != nil {
		_, _ = fmt.Fprintf(o.Progress, "could not clean up after an interrupted run: %v\n", err)
	}
	var results []*Result
	for _, s := range scenarios {
		if err := s.Missing(ctx); err != nil {
			_, _ = fmt.Fprintf(o.Progress, "== %s: skipped: %v\n", s.Name, err)
			results = append(results, &Result{Scenario: s.Name, Title: s.Title, Seed: o.Seed, Skipped: err.Error()})
			continue
		}
		r := s.run(ctx, &o)
		if ctx.Err() != nil {
			return results, ctx.Err()
		}
		results = append(results, r)
		if o.Done != nil {
			o.Done(results)
		}
	}
	return results, nil
}

// sweep removes the network namespaces, and the mounts under dir, that killed chaos runs have left behind. Their
// directories stay. It skips each kind that this process could not create either, for example without root.
func sweep(ctx context.Context, dir string) error {
	var errs []error
	if faultnet.Available(ctx) == nil {
		errs = append(errs, faultnet.SweepStale(ctx))
	}
	if powercut.Available() == nil {
		errs = append(errs, powercut.SweepStale(dir))
	}
	if faultfs.Available() == nil {
		errs = append(errs, faultfs.SweepStale(dir))
	}
	return errors.Join(errs...)
}

// run executes one chaos scenario, prints its verdict, and returns its result with the counts of the clients' outcomes,
// the faults and the violations.
func (s *Scenario) run(ctx context.Context, o *Options) *Result {
	r := &Result{
		Scenario: s.Name, Title: s.Title, Seed: o.Seed, Nodes: max(o.Nodes, s.nodes), Clients: o.Clients,
		dir: filepath.Join(o.Dir, s.Name),
	}
	t := newTally()
	log := &faultLog{progress: o.Progress}
	_, _ = fmt.Fprintf(o.Progress, "== %s: %s\n", s.Name, s.Title)
	if err := s.execute(ctx, o, r, log, t); err != nil {
		r.Trouble = err.Error()
	}
	r.Violations = t.violations()
	r.Applied, r.Refused, r.Unknown = t.outcome(katakv.OutcomeApplied), t.outcome(katakv.OutcomeNotApplied),
		t.outcome(katakv.OutcomeUnknown)
	r.Repeated = t.repeats()
	r.Errors, r.Examples = t.failures()
	r.Faults = log.all()
	for _, v := range r.Violations {
		_, _ = fmt.Fprintf(o.Progress, "VIOLATION: %s\n", v)
	}
	_, _ = fmt.Fprintf(o.Progress,
		"== %s: %s, %d operations checked in %.1f s, %d of them reads below strong; %d writes retried\n\n",
		s.Name, r.Verdict(), r.Checked, r.Judging.Seconds(), r.Relaxed, r.Repeated)
	// Only a failed scenario needs its files and its large history, for the report. A canceled one is not reported.
	if r.OK() || ctx.Err() != nil {
		_ = os.RemoveAll(r.dir)
		r.history, r.verdict = nil, nil
	}
	return r
}

// execute performs the steps of one chaos scenario: it starts a temporary cluster, runs clients while faults are
// injected, reads the final state, checks the histories, and stops the cluster. Violations go to the tally; an error
// means that the test harness failed.
func (s *Scenario) execute(ctx context.Context, o *Options, r *Result, log *faultLog, t *tally) (err error) {
	if err := os.RemoveAll(r.dir); err != nil {
		return err
	}
	opening, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	st, err := openEnvironment(opening, s, o, r.dir, log, t)
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, st.close())
		// After the nodes have stopped, so that a panic during shutdown is found too.
		st.searchLogs()
	}()
	shards, err := st.shards(ctx)
	if err != nil {
		return err
	}
	seen, err := st.runWorkload(ctx, o, r, shards)
	if err != nil || ctx.Err() != nil {
		return errors.Join(err, ctx.Err())
	}
	st.readFinalState(ctx, seen)
	r.history = seen.history
	if ctx.Err() == nil {
		checkObservations(r, seen, t)
	}
	return ctx.Err()
}

// runWorkload is the main phase of a chaos scenario. It runs the test clients while the nemesis injects faults for
// o.Duration. Then it ends all faults, and checks that every shard accepts writes again and that no transaction keeps
// its locks. It stores the run's metrics in r, and returns the clients' histories for the checkers.
func (st *environment) runWorkload(
	ctx context.Context, o *Options, r *Result, shards []shardSlots,
) (*observations, error) {
	var addresses []placement.Addresses
	for _, n := range st.cluster.Nodes {
		addresses = append(addresses, n.Addresses)
	}
	// Mixing in the name gives each scenario of a run different random numbers.
	seed := o.Seed ^ hash(st.scenario.Name)
	w := newClients(&clientsConfig{
		addresses: addresses, shards: shards, clients: o.Clients, rate: o.Rate, seed: seed, tally: st.tally,
		tasks: true, tellers: st.scenario.tellers,
	})
	st.faults.start()
	began := clock.Monotonic()
	w.start()
	defer w.halt()
	outages := st.outages(shards)
	// Halt may be called only once, but is needed both below and on an early exit.
	haltOutages := sync.OnceFunc(outages.Halt)
	defer haltOutages()
	stop := st.report(w)
	defer stop()
	w.wait(calmTime)
	faultPhase, cancel := context.WithTimeout(ctx, o.Duration)
	err := st.scenario.nemesis(faultPhase, st.newInjector(seed, 0))
	if err == nil {
		<-faultPhase.Done() // a nemesis may return early
	}
	cancel()
	err = errors.Join(err, st.heal())
	if err == nil && ctx.Err() == nil {
		st.faults.logf("all faults have ended")
		r.Recovery = st.awaitWrites(ctx, shards, LivenessLimit)
		st.awaitUnlocked(ctx)
		w.wait(calmTime)
	}
	haltOutages()
	if shard, gap, ago := outages.Worst(); gap > 0 {
		st.faults.logf("longest write outage: %v for %.1f s, until %.1f s ago",
			katakv.ShardID(shard), gap.Seconds(), ago.Seconds())
	}
	w.halt()
	ended := clock.Monotonic()
	seen := w.observations()
	r.Duration = ended - began
	r.Throughput = secondsOf(seen.history, began)
	r.LongestGap = outages.Longest()
	return seen, err
}

// report starts a goroutine that periodically prints the progress of a chaos run: throughput, the counts of outcomes,
// and shards with long-held transaction locks. stop ends the goroutine and waits for it.
func (st *environment) report(w *clients) (stop func()) {
	done := make(chan struct{})
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ticker := clock.NewTicker(progressInterval)
		defer ticker.Stop()
		before := 0
		for {
			select {
			case <-done:
				return
			case <-ticker.C:
			}
			applied := w.tally.outcome(katakv.OutcomeApplied)
			st.faults.logf("%5.0f ops/s, %d applied, %d refused, %d unknown",
				float64(applied-before)/progressInterval.Seconds(),
				applied, w.tally.outcome(katakv.OutcomeNotApplied), w.tally.outcome(katakv.OutcomeUnknown))
			before = applied
			if locks, err := st.longLocks(context.Background()); err == nil && locks != "" {
				st.faults.logf("transactions have locked keys of %s", locks)
			}
		}
	}()
	return func() {
		close(done)
		<-ended
	}
}

// hash returns a number for a name.
func hash(name string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name)) // never fails
	return h.Sum64()
}
