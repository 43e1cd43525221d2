package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
)

const (
	workloadKeys       = 100_000
	workloadValueBytes = 128

	// fillConnections and fillDepth are for writing all keys before anything is measured.
	fillConnections, fillDepth = 64, 16
)

// load is what clients do.
type load struct {
	connections, depth int   // depth: of the pipelines
	reads              int   // per cent
	keys               int64 // zero: workloadKeys
}

// timing is how long one measurement takes.
type timing struct{ warmup, duration time.Duration }

// config describes a load for the load generator.
func (s *system) config(l load, t timing, seed uint64) bench.Config {
	return bench.Config{
		Addrs: s.addrs, Cluster: !s.standalone, Connections: l.connections, Pipeline: l.depth, ValueBytes: workloadValueBytes, Keys: cmp.Or(l.keys, workloadKeys),
		ReadPercent: l.reads, Warmup: t.warmup, Duration: t.duration, Seed: seed, Proc: os.DirFS("/proc"), ServerPIDs: s.pids,
		Exchange: s.exchange,
	}
}

// fill writes all keys: workloadKeys, or as many as are given.
func (s *system) fill(ctx context.Context, keys ...int64) error {
	config := s.config(load{connections: fillConnections, depth: fillDepth, keys: cmp.Or(keys...)}, timing{duration: time.Second}, 0)
	if s.loader != "" {
		return s.runLoader(ctx, config, nil, "fill")
	}
	return bench.Fill(ctx, config)
}

// measure loads a system once. One that refuses work is not measured by what it still does.
func (s *system) measure(ctx context.Context, l load, t timing, seed uint64) (result *bench.Result, err error) {
	config := s.config(l, t, seed)
	if l.reads < 100 {
		config.WaitReplicas = s.wait
	}
	if s.loader != "" {
		result = &bench.Result{}
		err = s.runLoader(ctx, config, result)
	} else {
		result, err = bench.Run(ctx, config)
	}
	if err != nil {
		return nil, err
	}
	if len(result.Errors) > 0 || result.Operations == 0 {
		return nil, fmt.Errorf("%d operations, errors: %v", result.Operations, result.FirstErrors)
	}
	return result, nil
}

const (
	// quietFor is for how long a system has to be quiet after a load, and quietTime what it may use meanwhile: a node that nobody asks anything
	// takes a tenth of that.
	quietFor, quietTime = 250 * time.Millisecond, 50 * time.Millisecond

	// mostUnrest is far more than what is put off under load takes.
	mostUnrest = 10 * time.Minute
)

// settle waits until a system has done what it put off while it was loaded: it would take processor time from the next one.
func (s *system) settle(ctx context.Context) error {
	return until(ctx, mostUnrest, func() error {
		before, err := s.processorTime()
		if err != nil {
			return err
		}
		time.Sleep(quietFor)
		after, err := s.processorTime()
		if err == nil && after-before > quietTime {
			err = fmt.Errorf("it still used %v of processor time in %v", after-before, quietFor)
		}
		return cmp.Or(err, s.checkNoChildren())
	})
}

// checkNoChildren returns an error while a process of the system has a child. Redis rewrites its file in one, which goes
// on long after a load.
func (s *system) checkNoChildren() error {
	for _, pid := range s.pids {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // a few kernels do not tell
		if len(children) > 0 {
			return fmt.Errorf("its process %d still has a child", pid)
		}
	}
	return nil
}

// processorTime returns what all processes have used.
func (s *system) processorTime() (total time.Duration, err error) {
	for _, pid := range s.pids {
		used, err := bench.ProcessorTime(os.DirFS("/proc"), pid)
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}
