package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"math"
	"runtime"
	"time"
)

// search configures which seeds to run, and how.
type search struct {
	planChanges
	from          uint64
	seeds         int
	needs         needs // other seeds are skipped
	fresh         bool
	duration      time.Duration
	cpu           time.Duration // stop once the seeds have taken this much processor time; zero means no limit
	workers       int
	quiet         bool
	stopAtFailure bool   // stop at the first failure
	exe           string // the program to run as workers; "" means this one
	mutant        string // the active mutant in exe; "" means none
	// processors is the number of processors that each worker uses; zero means one.
	processors int
	ledger     string
	commit     string
}

// freshBits keeps random seeds short enough to type.
const freshBits = 48

// runSeeds runs many seeds in several processes, because a process can run only one cluster at a time.
func runSeeds(ctx context.Context, args []string, stdout, _ io.Writer) error {
	flags := flag.NewFlagSet("run", flag.ContinueOnError)
	var s search
	s.register(flags)
	flags.Uint64Var(&s.from, "from", 1, "the first seed")
	flags.IntVar(&s.seeds, "seeds", 100, "how many seeds")
	flags.BoolVar(&s.fresh, "fresh", false, "begin at a seed drawn at random")
	flags.DurationVar(&s.duration, "for", 0, "go on with further seeds for this long, in real time, instead of --seeds")
	flags.DurationVar(&s.cpu, "cpu", 0, "stop once the seeds have taken this much processor time")
	flags.IntVar(&s.workers, "workers", runtime.NumCPU(), "how many processes work at a time")
	flags.BoolVar(&s.quiet, "quiet", false, "print failures and the summary only")
	flags.BoolVar(&s.stopAtFailure, "first", false, "stop at the first failure")
	flags.StringVar(&s.ledger, "ledger", "", "append a line to this file: what was simulated of which commit")
	flags.StringVar(&s.commit, "commit", "", "the commit, for the ledger")
	worker := flags.Bool("worker", false, "take seeds from standard input: how 'run' starts its processes")
	if _, err := parse(flags, args, stdout); err != nil {
		return err
	}
	if *worker {
		return work(&s.planChanges, stdout)
	}
	if s.seeds <= 0 || s.workers <= 0 || s.duration < 0 || s.cpu < 0 {
		return usagef("--seeds and --workers are positive, --for and --cpu are not negative")
	}
	if s.duration > 0 {
		s.seeds = math.MaxInt
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.duration)
		defer cancel()
	}
	if s.fresh {
		var b [8]byte
		_, _ = rand.Read(b[:]) // never fails
		s.from = binary.LittleEndian.Uint64(b[:]) >> (64 - freshBits)
	}
	return s.report(ctx, stdout)
}

// report runs the seeds and prints the result of each.
func (s *search) report(ctx context.Context, stdout io.Writer) error {
	var t tally
	began := time.Now()
	err := s.runAll(ctx, func(r *seedResult) bool {
		t.add(r)
		switch {
		case r.Error != "":
			fmt.Fprintf(stdout, "seed %d: FAILED: %s\n  %s\n  repeat it with: katasim replay %d%s\n",
				r.Seed, r.Error, r.Plan, r.Seed, s.flags())
		case !s.quiet:
			fmt.Fprintf(stdout, "seed %d: ok, %s\n", r.Seed, r.Summary)
		}
		return (r.Error == "" || !s.stopAtFailure) && (s.cpu == 0 || t.cpu < s.cpu)
	})
	t.report(stdout, time.Since(began))
	if err == nil && s.ledger != "" {
		err = t.appendLedger(s.ledger, s.commit)
	}
	fmt.Fprintf(stdout, "%d passed, %d failed\n", t.passed, t.failed)
	if err != nil {
		return err
	}
	if t.failed > 0 {
		return errFailed
	}
	return nil
}
