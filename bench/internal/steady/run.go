package steady

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/katakv/katakv/bench/internal/servers"
)

// clusterNodes and manyShards size the replicated trials.
const clusterNodes, manyShards = 3, 16

// Options select and size the benchmark.
type Options struct {
	// Servers are the arguments of [servers.Parse].
	Servers []string
	Peers   servers.Peers
	// Loads is a regular expression for names such as "queue", "fields 3x1" and "fields 3x16": nodes times shards.
	Loads string
	// Dir is the parent of the temporary directories.
	Dir string
	// MemoryBytes is the memory of each process.
	MemoryBytes int64
	// Duration is the time for each trial, which is rounded down to whole intervals.
	Duration, Interval time.Duration
	// Rounds is the number of repetitions.
	Rounds int
}

// Run runs the benchmark. It prints each window to progress, and the report to out at the end. A failed trial does not
// stop the others. If trials fail or ctx ends, Run reports the finished ones, and returns an error.
func Run(ctx context.Context, options Options, out, progress io.Writer) error {
	trials, err := options.plan()
	if err != nil {
		return err
	}
	var results []result
	var failures []error
	for _, t := range trials {
		windows, err := t.run(ctx, progress)
		if err == nil {
			results = append(results, judge(t, windows))
		} else {
			failures = append(failures, fmt.Errorf("%v: %w", t, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	_, err = io.WriteString(out, report(results))
	return errors.Join(append(failures, err)...)
}

// plan keeps the trials that are compared next to each other, because machines drift. Each round begins with another
// server.
func (o *Options) plan() ([]*trial, error) {
	if o.Interval <= 0 || o.Duration < 2*o.Interval {
		return nil, fmt.Errorf("the duration %v must be at least two intervals of %v", o.Duration, o.Interval)
	}
	selected, err := regexp.Compile(o.Loads)
	if err != nil {
		return nil, err
	}
	specs := make([]servers.Spec, len(o.Servers))
	for i, text := range o.Servers {
		specs[i], err = servers.Parse(text, o.Peers)
		if err != nil {
			return nil, err
		}
	}
	var trials []*trial
	for round := range o.Rounds {
		for _, s := range scenarios() {
			for i := range specs {
				server := specs[(round+i)%len(specs)]
				canRun := s.nodes == 1 || server.IsKataKV()
				if canRun && selected.MatchString(s.String()) {
					trials = append(trials, &trial{options: o, round: round, scenario: s, server: server})
				}
			}
		}
	}
	if len(trials) == 0 {
		return nil, fmt.Errorf("no trial matches the loads %q", o.Loads)
	}
	return trials, nil
}

// scenario is a load on a cluster of some size.
type scenario struct {
	*load
	nodes, shards int
}

func scenarios() []scenario {
	var alone, replicated []scenario
	for i := range loads {
		l := &loads[i]
		alone = append(alone, scenario{load: l, nodes: 1})
		if l.replicated {
			replicated = append(replicated, scenario{l, clusterNodes, 1}, scenario{l, clusterNodes, manyShards})
		}
	}
	return append(alone, replicated...)
}

// String returns the name that [Options.Loads] matches.
func (s scenario) String() string {
	if s.nodes == 1 {
		return s.name
	}
	return fmt.Sprintf("%s %dx%d", s.name, s.nodes, s.shards)
}
