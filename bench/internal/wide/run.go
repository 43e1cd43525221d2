package wide

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv/bench/internal/servers"
)

// Options select and size the benchmark.
type Options struct {
	// Servers are the arguments of [servers.Parse]. "up@" before a katakv binary starts three nodes.
	Servers []string
	Peers   servers.Peers
	// Rows is a regular expression for names such as "ZADD, large".
	Rows string
	// Dir is the parent of the temporary directories.
	Dir string
	// Prefix begins all keys, and Scale multiplies the sizes of the inputs.
	Prefix string
	Scale  float64
	// Duration is the time for one row on one server, which is measured so often as Rounds says.
	Duration time.Duration
	Rounds   int
	// Profiles, unless empty, is a directory for CPU profiles of KataKV.
	Profiles string
}

// Run runs the benchmark. It prints each row to progress, and the report to out at the end. A failed row does not stop
// the others. If rows fail or ctx ends, Run reports the finished ones, and returns an error.
func Run(ctx context.Context, options Options, out, progress io.Writer) (err error) {
	rows, err := options.rows()
	if err != nil {
		return err
	}
	var targets []*target
	for _, name := range options.Servers {
		t, startErr := startTarget(ctx, &options, name)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, t.stop()) }()
		targets = append(targets, t)
	}
	profiling, stopProfiling := context.WithCancel(ctx)
	var profilers sync.WaitGroup
	profileErrors := make([]error, len(targets))
	for i, t := range targets {
		if options.Profiles != "" && t.spec.IsKataKV() {
			profilers.Go(func() { profileErrors[i] = t.saveProfiles(profiling, options.Profiles) })
		}
	}
	var results []result
	var failures []error
	for i := 0; i < len(rows) && ctx.Err() == nil; i++ {
		r, err := options.measure(ctx, &rows[i], targets)
		results, failures = append(results, r), append(failures, err)
		_, _ = io.WriteString(progress, r.line())
	}
	stopProfiling()
	profilers.Wait()
	_, err = io.WriteString(out, report(options.Servers, results))
	return errors.Join(append(failures, err, errors.Join(profileErrors...), ctx.Err())...)
}

func (o *Options) rows() ([]row, error) {
	selected, err := regexp.Compile(o.Rows)
	if err != nil {
		return nil, err
	}
	rows := slices.Concat(interfaceRows(o), commandRows(o), toolRows(o))
	rows = slices.DeleteFunc(rows, func(r row) bool { return !selected.MatchString(r.name) })
	if len(rows) == 0 || o.Rounds < 1 {
		return nil, fmt.Errorf("nothing to measure: %d rows match %q, in %d rounds", len(rows), o.Rows, o.Rounds)
	}
	return rows, nil
}

// measure times a row on all servers. Each round begins with another one, because machines drift.
func (o *Options) measure(ctx context.Context, r *row, targets []*target) (result, error) {
	samples := make([][]sample, len(targets))
	var failures []error
	for round := range o.Rounds {
		for i := range targets {
			at := (round + i) % len(targets)
			s, err := targets[at].measure(ctx, r, o.Duration)
			samples[at] = append(samples[at], s)
			if err != nil {
				failures = append(failures, fmt.Errorf("%s on %s: %w", r.name, targets[at].name, err))
			}
		}
	}
	return result{name: r.name, samples: samples}, errors.Join(failures...)
}
