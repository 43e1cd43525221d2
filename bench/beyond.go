package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv/bench/internal/memgroup"
)

// beyondFactor is how many times the memory limit the data takes, with storedKeyBytes for each key.
const beyondFactor, storedKeyBytes = 4, 160

// MeasureBeyondMemory runs one node in a control group of Linux, and gives it four times as much data as the group may
// have memory. It returns a table of the node's GETs, beside the reads that the disk does in turn with them. group is
// the directory of the control group, which must have a memory limit.
func MeasureBeyondMemory(ctx context.Context, options PeersOptions, group string) (table string, err error) {
	if _, err := exec.LookPath("fio"); err != nil {
		return "", fmt.Errorf("install fio, which measures the disk: %w", err)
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
	reads, err := readDisk(ctx, s.dir, gets.connections, options.Duration, seed)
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

// readDisk returns how many random pages of the large tables below a directory the disk reads in a second, past the
// kernel's cache, with so many reads under way. It asks fio: goroutines that block in reads reach only a third of that.
func readDisk(ctx context.Context, dir string, depth int, duration time.Duration, seed uint64) (float64, error) {
	job := "[pages]\nrw=randread\nbs=4k\ndirect=1\nioengine=libaio\nfile_service_type=random\nnorandommap\ntime_based\n" +
		fmt.Sprintf("iodepth=%d\niodepth_batch_submit=%d\niodepth_batch_complete_max=%[1]d\n", depth, depth/4) +
		fmt.Sprintf("runtime=%dms\nrandseed=%d\n", duration.Milliseconds(), seed)
	links, remove, err := temporaryDir(dir)
	if err != nil {
		return 0, err
	}
	defer func() { _ = remove() }() // at the latest with dir
	names, err := linkLargeTables(dir, links)
	if err != nil {
		return 0, fmt.Errorf("look for tables: %w", err)
	}
	for _, name := range names {
		job += "filename=" + name + "\n"
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "fio", "--readonly", "--output-format=json", "-")
	cmd.Dir, cmd.Stdin, cmd.Stderr = links, strings.NewReader(job), &stderr
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("run fio: %w: %s", err, &stderr)
	}
	var report struct {
		Jobs []struct{ Read struct{ IOPS float64 } }
	}
	if json.Unmarshal(out, &report) != nil || len(report.Jobs) != 1 || report.Jobs[0].Read.IOPS == 0 {
		return 0, fmt.Errorf("fio reports no reads: %s", out)
	}
	return report.Jobs[0].Read.IOPS, nil
}

// linkLargeTables links the large tables below a directory into another one, where compactions do not remove them. It
// returns their names there.
func linkLargeTables(dir, links string) (names []string, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".sst" {
			return err
		}
		name := strconv.Itoa(len(names))
		info, err := entry.Info()
		if err == nil && info.Size() >= 1<<20 {
			if err = os.Link(path, filepath.Join(links, name)); err == nil {
				names = append(names, name)
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return names, err
}
