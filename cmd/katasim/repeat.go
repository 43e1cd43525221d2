package main

import (
	"context"
	"flag"
	"fmt"
	"io"
)

// repeat runs seeds in two processes with different settings and compares the hashes of all events.
func repeat(ctx context.Context, args []string, stdout, _ io.Writer) error {
	flags := flag.NewFlagSet("repeat", flag.ContinueOnError)
	var s search
	s.register(flags)
	flags.Uint64Var(&s.from, "from", 1, "the first seed")
	flags.IntVar(&s.seeds, "seeds", 20, "how many seeds")
	if _, err := parse(flags, args, stdout); err != nil {
		return err
	}
	if s.seeds <= 0 {
		return usagef("--seeds is positive")
	}
	first, err := s.traceHashes(ctx, 1)
	if err != nil {
		return err
	}
	second, err := s.traceHashes(ctx, otherProcessors)
	if err != nil {
		return err
	}
	var t tally
	for seed := s.from; seed < s.from+uint64(s.seeds); seed++ {
		verdict := "the same"
		if repeats(first, second, seed) {
			t.passed++
		} else {
			verdict = fmt.Sprintf("FAILED: %016x in the process before", first[seed])
			t.failed++
		}
		fmt.Fprintf(stdout, "seed %d: trace %016x, %s\n", seed, second[seed], verdict)
	}
	fmt.Fprintf(stdout, "%d passed, %d failed\n", t.passed, t.failed)
	if t.failed > 0 {
		return errFailed
	}
	return nil
}

// otherProcessors is the number of processors of the second process. It is enough for Pebble's goroutines to run in
// parallel with the simulation.
const otherProcessors = 4

// traceHashes runs the seeds in one process with the given number of processors, and returns the trace hash of each
// seed that has a result.
func (s *search) traceHashes(ctx context.Context, processors int) (map[uint64]uint64, error) {
	in := *s
	in.workers, in.processors = 1, processors
	traces := make(map[uint64]uint64)
	err := in.runAll(ctx, func(r *seedResult) bool {
		traces[r.Seed] = r.Trace
		return true
	})
	return traces, err
}

// repeats reports whether both processes have a result for a seed, with the same hash.
func repeats(first, second map[uint64]uint64, seed uint64) bool {
	return first[seed] != 0 && first[seed] == second[seed]
}
