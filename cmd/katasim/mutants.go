package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// mutantSeeds is the default seed limit. A mutant that one seed in 50 finds is missed once in 600 million searches.
const mutantSeeds = 1000

// mutants activates planted bugs one by one and reports which are found.
func mutants(ctx context.Context, args []string, stdout, _ io.Writer) error {
	flags := flag.NewFlagSet("mutants", flag.ContinueOnError)
	var h hunt
	var s selection
	h.register(flags)
	s.register(flags)
	flags.Uint64Var(&h.from, "from", 1, "the first seed; also selects the --sample, and the order with --for")
	flags.IntVar(&h.seeds, "seeds", mutantSeeds, "a mutant is missed after its recorded seed and this many others")
	flags.DurationVar(&h.cpu, "cpu", 0, "a mutant is also missed after this much CPU time (default: no limit)")
	flags.DurationVar(&h.duration, "for", 0, "stop this long after the build; the remaining mutants do not fail")
	flags.IntVar(&h.workers, "workers", runtime.NumCPU(), "how many mutants run at a time")
	flags.IntVar(&h.finds, "finds", 1,
		"continue until this many seeds have failed, and print the average per find; above 1, ignores recorded seeds")
	markdown := flags.Bool("markdown", false, "print the table in Markdown")
	list := flags.Bool("list", false, "only list the mutants, and what each does")
	rewrite := flags.Bool("rewrite", false, "record the seed that finds each mutant in "+hintFile)
	if _, err := parse(flags, args, stdout); err != nil {
		return err
	}
	if h.workers <= 0 || h.finds <= 0 || h.seeds < 0 || s.sample < 0 || h.cpu < 0 || h.duration < 0 {
		return usagef("--workers and --finds are positive; --seeds, --sample, --cpu and --for are not negative")
	}
	if _, err := h.plan(h.from); err != nil {
		return err
	}
	if *rewrite && h.flags() != "" {
		return usagef("--rewrite records seeds for the mutants' own plans: remove%s", h.flags())
	}
	root, all, err := readMutants()
	if err != nil {
		return err
	}
	s.seed, s.shuffled = h.from, h.duration > 0
	chosen, err := s.choose(all)
	if err != nil {
		return err
	}
	if *list {
		for i := range chosen {
			fmt.Fprintf(stdout, "%-29s %s\n", chosen[i].name, chosen[i].about)
		}
		return nil
	}
	dir, err := os.MkdirTemp("", "katasim-mutants-")
	if err != nil {
		return fmt.Errorf("create the build directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := h.prepare(root, dir, all); err != nil {
		return err
	}
	format := (*finding).line
	if *markdown {
		format = (*finding).row
		fmt.Fprint(stdout, tableHead)
	}
	findings, err := h.run(ctx, chosen, func(f *finding) { fmt.Fprint(stdout, format(f)) })
	if *rewrite {
		err = errors.Join(err, rewriteHints(filepath.Join(root, hintFile), all, findings))
	}
	if err != nil {
		return err
	}
	return conclude(stdout, findings)
}

// selection determines which mutants run, and in which order.
type selection struct {
	only        string
	quick, rare bool
	sample      int
	shuffled    bool
	seed        uint64 // of the sample and the order
}

func (s *selection) register(flags *flag.FlagSet) {
	flags.StringVar(&s.only, "only", "", "names of mutants, separated by commas")
	flags.BoolVar(&s.quick, "quick", false, "only the mutants that are not marked as rare")
	flags.BoolVar(&s.rare, "rare", false, "only the mutants that are marked as rare")
	flags.IntVar(&s.sample, "sample", 0, "this many quick mutants at random, or rare ones with --rare; 0 takes all")
}

// choose returns the selected mutants.
func (s *selection) choose(all []mutant) ([]mutant, error) {
	if s.quick && s.rare || s.only != "" && (s.quick || s.rare) {
		return nil, usagef("use only one of --quick, --rare and --only")
	}
	if s.only != "" {
		return named(all, strings.Split(s.only, ","))
	}
	chosen := slices.Clone(all)
	if s.quick || s.rare || s.sample > 0 {
		chosen = slices.DeleteFunc(chosen, func(m mutant) bool { return m.rare != s.rare })
	}
	if s.shuffled || s.sample > 0 {
		rng := rand.New(rand.NewPCG(s.seed, 0))
		rng.Shuffle(len(chosen), func(i, j int) { chosen[i], chosen[j] = chosen[j], chosen[i] })
	}
	if s.sample > 0 {
		chosen = chosen[:min(s.sample, len(chosen))]
	}
	return chosen, nil
}

// named returns the mutants with the given names.
func named(all []mutant, names []string) ([]mutant, error) {
	var chosen []mutant
	for _, name := range names {
		at := slices.IndexFunc(all, func(m mutant) bool { return m.name == name })
		if at < 0 {
			return nil, usagef("no mutant is named %q; %s holds them", name, mutantDir)
		}
		chosen = append(chosen, all[at])
	}
	return chosen, nil
}
