package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
)

// Options of a comparison.
type Options struct {
	// Binary is the path of a built katakv; empty to measure Redis alone.
	Binary string
	// Rounds is how often each system is measured with each workload.
	Rounds int
	// Workloads are the loads; nil for all that there are.
	Workloads []Workload
	// Warmup and Duration are the times of one measurement.
	Warmup, Duration time.Duration
	// Dir is where the temporary directory is made; empty for the current one, which is on a disk.
	Dir string
	// Progress receives a line for each measurement; nil for none.
	Progress io.Writer
}

// Workload is a load that both systems get: 128-byte values, 100,000 keys, 64 connections, writes or reads only.
type Workload struct {
	Name  string `json:"name"`
	Depth int    `json:"depth"` // of the pipeline
	Reads bool   `json:"reads"`
}

const workloadConnections = 64

// Writes are the loads that write: one request at a time on each connection, and pipelines.
func Writes() []Workload {
	return []Workload{{Name: "set64", Depth: 1}, {Name: "set64p16", Depth: 16}}
}

// Reads are GETs at the leaders, which KataKV answers linearizably.
func Reads() []Workload { return []Workload{{Name: "get64", Depth: 1, Reads: true}} }

// Report is what a comparison measured.
type Report struct {
	Workloads []WorkloadReport `json:"workloads"`
}

// WorkloadReport is one workload.
type WorkloadReport struct {
	Workload
	Rounds []Round `json:"rounds"`
	// Ratio is KataKV's processor time per operation divided by Redis' of the same round; nil without KataKV.
	Ratio  *Range `json:"ratio,omitempty"`
	Redis  Range  `json:"redisMicrosPerOperation"`
	KataKV *Range `json:"katakvMicrosPerOperation,omitempty"`
}

// Round is one measurement of each system, one right after the other.
type Round struct {
	Redis  *bench.Result `json:"redis"`
	KataKV *bench.Result `json:"katakv,omitempty"`
	Ratio  float64       `json:"ratio,omitempty"`
}

// Compare measures both systems. It returns [ErrNoRedis] when Redis is not installed, and an error when any
// operation failed: a system that refuses work is not measured by what it still does.
func Compare(ctx context.Context, options Options) (report *Report, err error) {
	if options.Progress == nil {
		options.Progress = io.Discard
	}
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()

	redis, err := startRedis(ctx, "redis-server", "always", dir, redisMasters, redisReplicas)
	if err != nil {
		return nil, err
	}
	defer redis.stop()
	systems := []*system{redis, nil}
	if options.Binary != "" {
		katakv, err := startKataKV(ctx, options.Binary, dir)
		if err != nil {
			return nil, err
		}
		defer katakv.stop()
		systems[1] = katakv
	}
	return measure(ctx, options, systems[0], systems[1])
}

// measure runs all rounds. katakv may be nil.
func measure(ctx context.Context, options Options, redis, katakv *system) (*Report, error) {
	report := &Report{}
	if options.Workloads == nil {
		options.Workloads = slices.Concat(Writes(), Reads())
	}
	for _, workload := range options.Workloads {
		report.Workloads = append(report.Workloads, WorkloadReport{Workload: workload})
	}
	for _, s := range []*system{redis, katakv} {
		if s != nil {
			if err := s.fill(ctx); err != nil {
				return nil, err
			}
		}
	}
	for n := range options.Rounds {
		for i := range report.Workloads {
			round, err := measureRound(ctx, options, report.Workloads[i].Workload, redis, katakv, uint64(n))
			if err != nil {
				return nil, err
			}
			report.Workloads[i].Rounds = append(report.Workloads[i].Rounds, *round)
		}
	}
	for i := range report.Workloads {
		report.Workloads[i].summarize()
	}
	return report, nil
}

// measureRound measures both systems, in an order that alternates.
func measureRound(
	ctx context.Context, options Options, workload Workload, redis, katakv *system, n uint64,
) (*Round, error) {
	round := &Round{}
	steps := []func() error{
		func() (err error) {
			round.Redis, err = run(ctx, options, redis, "redis", workload, n)
			return err
		},
		func() (err error) {
			if katakv == nil {
				return nil
			}
			round.KataKV, err = run(ctx, options, katakv, "katakv", workload, n)
			return err
		},
	}
	if n%2 == 1 {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return nil, err
		}
	}
	if katakv != nil {
		round.Ratio = round.KataKV.ServerMicrosPerOperation / round.Redis.ServerMicrosPerOperation
	}
	return round, nil
}

// run measures one system once.
func run(ctx context.Context, options Options, s *system, name string, workload Workload, n uint64) (*bench.Result, error) {
	l := load{connections: workloadConnections, depth: workload.Depth}
	if workload.Reads {
		l.reads = 100
	}
	result, err := s.measure(ctx, l, timing{options.Warmup, options.Duration}, n)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", name, workload.Name, err)
	}
	latencies := result.Writes
	if workload.Reads {
		latencies = result.Reads
	}
	_, _ = fmt.Fprintf(options.Progress,
		"%-6s %-8s %6.1f us/op %7.0f op/s  p50 %6.2f ms  p99 %6.2f ms  servers %.2f client %.2f other %.2f cores  RSS %d MiB\n",
		name, workload.Name, result.ServerMicrosPerOperation, result.OperationsPerSecond, latencies.P50Micros/1000,
		latencies.P99Micros/1000, result.ServerCores, result.ClientCores, result.OtherCores, result.ServerRSSBytes>>20)
	return result, nil
}

func (w *WorkloadReport) summarize() {
	var redis, katakv, ratios []float64
	for _, round := range w.Rounds {
		redis = append(redis, round.Redis.ServerMicrosPerOperation)
		if round.KataKV != nil {
			katakv = append(katakv, round.KataKV.ServerMicrosPerOperation)
			ratios = append(ratios, round.Ratio)
		}
	}
	if r := newRange(redis); r != nil {
		w.Redis = *r
	}
	w.KataKV, w.Ratio = newRange(katakv), newRange(ratios)
}

// Figures returns the processor time for each operation and how it compares, as lines for people.
func (r *Report) Figures() []string {
	var lines []string
	for _, w := range r.Workloads {
		operation := "SET"
		if w.Reads {
			operation = "GET"
		}
		add := func(name string, value float64, unit string) {
			lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s, %s at depth %d: %.2f %s", name, operation, w.Depth, value, unit)))
		}
		add("Redis CPU", w.Redis.Median, "us/op")
		if w.Ratio != nil {
			add("KataKV CPU", w.KataKV.Median, "us/op")
			add("ratio", w.Ratio.Median, "")
			add("least ratio", w.Ratio.Min, "")
			add("largest ratio", w.Ratio.Max, "")
		}
	}
	return lines
}
