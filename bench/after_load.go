package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
)

// worstSeconds is the length of the worst interval that is reported.
const worstSeconds = 10

// AfterLoadOptions say what [MeasureAfterLoad] measures. Duration is that of the mixed load.
type AfterLoadOptions struct {
	PeersOptions
	// Keys is how many keys are loaded.
	Keys int64
}

// phase is one load of the benchmark, with its throughput in each second.
type phase struct {
	name           string
	reads, seconds int // reads in percent
	// loaded is measured while the nodes work off the bulk load, and idle once they have finished.
	loaded, idle []float64
}

// MeasureAfterLoad loads a cluster and then, without waiting for its compactions, reads, writes, and runs a mixed load,
// as applications do after the cutover of a migration. It reports each second to Progress. The returned table compares
// each phase with the same load on the same cluster once it is idle.
func MeasureAfterLoad(ctx context.Context, options AfterLoadOptions) (table string, err error) {
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, remove()) }()
	s, err := startKataKV(ctx, options.Binary, dir)
	if err != nil {
		return "", err
	}
	defer s.stop()
	began := time.Now()
	if err := s.fill(ctx, options.Keys); err != nil {
		return "", fmt.Errorf("write %d keys: %w", options.Keys, err)
	}
	table = fmt.Sprintf("%d keys, loaded at %.0f keys/s\n\n", options.Keys, float64(options.Keys)/time.Since(began).Seconds())
	phases := []phase{
		{name: "GET", reads: 100, seconds: 20},
		{name: "SET", seconds: 30},
		{name: "half SET, half GET", reads: 50, seconds: max(int(options.Duration.Seconds()), worstSeconds)},
	}
	run := secondBySecond{system: s, options: options}
	for i, p := range phases {
		if phases[i].loaded, err = run.measure(ctx, p.name, p.reads, p.seconds); err != nil {
			return "", err
		}
	}
	table += "| load | seconds | ops/s | of the idle cluster | worst ten seconds, of the idle cluster | idle cluster, ops/s |\n" +
		"| --- | --- | --- | --- | --- | --- |\n"
	for _, p := range phases {
		if err := s.settle(ctx); err != nil {
			return "", err
		}
		if p.idle, err = run.measure(ctx, p.name+", idle cluster", p.reads, 2*worstSeconds); err != nil {
			return "", err
		}
		table += p.row()
	}
	return table, nil
}

func (p phase) row() string {
	loaded, idle := newRange(p.loaded), newRange(p.idle)
	from, worst := worstInterval(p.loaded, worstSeconds)
	cells := []string{
		p.name, fmt.Sprint(p.seconds),
		fmt.Sprintf("%.0f (%.0f to %.0f)", loaded.Median, loaded.Min, loaded.Max),
		fmt.Sprintf("%.2fx", loaded.Median/idle.Median),
		fmt.Sprintf("%.2fx, from second %d", worst/idle.Median, from+1),
		fmt.Sprintf("%.0f (%.0f to %.0f)", idle.Median, idle.Min, idle.Max),
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// worstInterval returns the start and the mean of the consecutive values with the lowest mean. There must be at least
// length values.
func worstInterval(values []float64, length int) (from int, mean float64) {
	for start := 0; start+length <= len(values); start++ {
		sum := 0.0
		for _, value := range values[start : start+length] {
			sum += value
		}
		if start == 0 || sum/float64(length) < mean {
			from, mean = start, sum/float64(length)
		}
	}
	return from, mean
}

// secondBySecond measures a system one second at a time.
type secondBySecond struct {
	system  *system
	options AfterLoadOptions
	seed    uint64 // differs for each second, so that no second finds the keys of another in the caches
}

// measure returns the throughput of each second.
func (r *secondBySecond) measure(ctx context.Context, name string, reads, seconds int) ([]float64, error) {
	l := load{connections: workloadConnections, depth: 1, reads: reads, keys: r.options.Keys}
	throughput := make([]float64, seconds)
	for second := range seconds {
		r.seed++
		result, err := r.system.measure(ctx, l, timing{duration: time.Second}, r.seed)
		if err != nil {
			return nil, fmt.Errorf("%s, second %d: %w", name, second+1, err)
		}
		throughput[second] = result.OperationsPerSecond
		_, _ = fmt.Fprintf(r.options.Progress, "%-34s %4d s %8.0f ops/s %6.1f us CPU%s%s\n", name, second+1,
			result.OperationsPerSecond, result.ServerMicrosPerOperation, latencies("GET", result.Reads), latencies("SET", result.Writes))
	}
	return throughput, nil
}

func latencies(command string, l *bench.Latency) string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf("  %s p50 %5.1f ms p99 %5.1f ms", command, l.P50Micros/1000, l.P99Micros/1000)
}
