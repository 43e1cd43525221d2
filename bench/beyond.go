package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/katakv/katakv/bench/internal/fio"
	"github.com/katakv/katakv/bench/internal/memgroup"
)

// beyondFactor is how many times the memory limit the data takes, with storedKeyBytes for each key.
const beyondFactor, storedKeyBytes = 4, 160

// MeasureBeyondMemory runs one node in a control group of Linux, and gives it four times as much data as the group may
// have memory. It returns a table of the node's GETs, beside the reads that the disk does in turn with them. group is
// the directory of the control group, which must have a memory limit.
func MeasureBeyondMemory(ctx context.Context, options PeersOptions, group string) (table string, err error) {
	if err := fio.Available(); err != nil {
		return "", err
	}
	limit, err := memoryLimit(group)
	if err != nil {
		return "", err
	}
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, remove()) }()
	s, err := startUp(ctx, memgroup.At(group).Command(options.Binary, "up", "--nodes", "1"), dir)
	if err != nil {
		return "", err
	}
	defer s.stop()
	keys := beyondFactor * limit / storedKeyBytes
	if err := s.fill(ctx, keys); err != nil {
		return "", fmt.Errorf("write %d keys: %w", keys, err)
	}
	if err := s.settle(ctx); err != nil {
		return "", err
	}
	rows := []beyondRow{{name: "GET", depth: 1}, {name: "GET, 16 in a pipeline", depth: 16}}
	for turn := range options.Rounds * len(rows) {
		if err := rows[turn%len(rows)].measure(ctx, s, options, keys, uint64(turn)); err != nil {
			return "", err
		}
	}
	table = fmt.Sprintf("%d keys, %d MiB of memory\n\n", keys, limit>>20) +
		"| work | a second | processor time for each | reads of the disk a second | ratio |\n| --- | --- | --- | --- | --- |\n"
	for _, row := range rows {
		table += row.String()
	}
	return table, nil
}

// beyondRow has the figures of each round for one load.
type beyondRow struct {
	name                         string
	depth                        int
	own, processor, disk, ratios []float64
}

// measure loads the node once, and then the disk. A connection has one read of the disk under way, whatever its depth.
func (r *beyondRow) measure(ctx context.Context, s *system, options PeersOptions, keys int64, seed uint64) error {
	gets := load{connections: workloadConnections, depth: r.depth, reads: 100, keys: keys}
	result, err := s.measure(ctx, gets, timing{options.Warmup, options.Duration}, seed)
	if err != nil {
		return err
	}
	reads, err := fio.ReadRate(ctx, s.dir, gets.connections, options.Duration, seed)
	if err != nil {
		return err
	}
	r.own, r.processor = append(r.own, result.OperationsPerSecond), append(r.processor, result.ServerMicrosPerOperation)
	r.disk, r.ratios = append(r.disk, reads), append(r.ratios, result.OperationsPerSecond/reads)
	_, _ = fmt.Fprintf(options.Progress, "%-24s %8.0f/s  %6.1f us  disk %8.0f/s\n",
		r.name, result.OperationsPerSecond, result.ServerMicrosPerOperation, reads)
	return nil
}

func (r *beyondRow) String() string {
	ratio := newRange(r.ratios)
	return fmt.Sprintf("| %s | %.0f | %.0f µs | %.0f | %.2f (%.2f to %.2f) |\n", r.name,
		newRange(r.own).Median, newRange(r.processor).Median, newRange(r.disk).Median, ratio.Median, ratio.Min, ratio.Max)
}

// memoryLimit returns the limit of a control group of version 2 or 1.
func memoryLimit(group string) (int64, error) {
	const none = 1 << 50 // version 1 shows a larger number then
	for _, name := range []string{"memory.max", "memory.limit_in_bytes"} {
		text, _ := os.ReadFile(filepath.Join(group, name)) // one of them is missing
		if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit < none {
			return limit, nil
		}
	}
	return 0, fmt.Errorf("%s is no control group with a memory limit", group)
}
