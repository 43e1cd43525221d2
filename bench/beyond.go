package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// beyondFactor is how many times the memory limit the data takes, with storedKeyBytes for each key.
	beyondFactor, storedKeyBytes = 4, 160

	// pageBytes is the size of a read of the disk.
	pageBytes = 4 << 10
)

// MeasureBeyondMemory runs one node in a control group of Linux, and gives it four times as much data as the group may
// have memory. It returns a table of the node's GETs, beside the reads that the disk does in turn with them. group is
// the directory of the control group, which must have a memory limit.
func MeasureBeyondMemory(ctx context.Context, options PeersOptions, group string) (table string, err error) {
	limit, err := memoryLimit(group)
	if err != nil {
		return "", err
	}
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, remove()) }()
	const enter = `echo $$ > "$0/cgroup.procs" && exec "$@"`
	s, err := startUp(ctx, exec.Command("sh", "-c", enter, group, options.Binary, "up", "--nodes", "1"), dir)
	if err != nil {
		return "", err
	}
	defer s.stop()
	gets := load{connections: workloadConnections, depth: 1, reads: 100, keys: beyondFactor * limit / storedKeyBytes}
	if err := s.fill(ctx, gets.keys); err != nil {
		return "", fmt.Errorf("write %d keys: %w", gets.keys, err)
	}
	if err := s.settleAfterFill(ctx); err != nil {
		return "", err
	}
	var own, disk, ratios, processor []float64
	for round := range options.Rounds {
		result, err := s.measure(ctx, gets, timing{options.Warmup, options.Duration}, uint64(round))
		if err != nil {
			return "", err
		}
		reads, err := readDisk(dir, gets.connections, options.Duration, uint64(round))
		if err != nil {
			return "", err
		}
		own, disk = append(own, result.OperationsPerSecond), append(disk, reads)
		ratios = append(ratios, result.OperationsPerSecond/reads)
		processor = append(processor, result.ServerMicrosPerOperation)
	}
	ratio := newRange(ratios)
	return fmt.Sprintf("| keys | memory | GETs a second | processor time for each | reads of the disk a second | ratio |\n"+
		"| --- | --- | --- | --- | --- | --- |\n| %d | %d MiB | %.0f | %.0f µs | %.0f | %.2f (%.2f to %.2f) |\n",
		gets.keys, limit>>20, newRange(own).Median, newRange(processor).Median, newRange(disk).Median,
		ratio.Median, ratio.Min, ratio.Max), nil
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

// readDisk returns how many random pages of the tables below a directory the disk reads in a second, past the kernel's
// cache, if so many goroutines ask it.
func readDisk(dir string, readers int, duration time.Duration, seed uint64) (perSecond float64, err error) {
	tables, err := openTables(dir)
	defer func() {
		for _, t := range tables {
			_ = t.Close() // it was only read
		}
	}()
	if err != nil {
		return 0, err
	}
	pages, err := syscall.Mmap(-1, 0, readers*pageBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return 0, fmt.Errorf("allocate aligned memory: %w", err)
	}
	defer func() { err = errors.Join(err, syscall.Munmap(pages)) }()
	var reads atomic.Int64
	var group sync.WaitGroup
	began, errs := time.Now(), make([]error, readers)
	for i := range readers {
		group.Go(func() {
			rng, page := rand.New(rand.NewPCG(seed, uint64(i))), pages[i*pageBytes:][:pageBytes]
			for errs[i] == nil && time.Since(began) < duration {
				t := tables[rng.IntN(len(tables))]
				_, errs[i] = t.ReadAt(page, rng.Int64N(t.pages)*pageBytes)
				reads.Add(1)
			}
		})
	}
	group.Wait()
	return float64(reads.Load()) / time.Since(began).Seconds(), errors.Join(errs...)
}

// openTable is a file of the engine that is read past the kernel's cache.
type openTable struct {
	*os.File
	pages int64
}

// openTables opens the large tables below a directory. It returns those that are open also with an error.
func openTables(dir string) (tables []openTable, err error) {
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".sst" {
			return err
		}
		info, err := entry.Info()
		if err != nil || info.Size() < 1<<20 {
			return err
		}
		f, err := os.OpenFile(name, os.O_RDONLY|syscall.O_DIRECT, 0)
		if err == nil {
			tables = append(tables, openTable{f, info.Size() / pageBytes})
		}
		return err
	})
	if err == nil && len(tables) == 0 {
		err = fmt.Errorf("no tables are in %s", dir)
	}
	return tables, err
}
