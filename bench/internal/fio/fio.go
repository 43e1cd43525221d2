package fio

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
)

// Available returns an error if fio is not installed.
func Available() error {
	_, err := exec.LookPath("fio")
	if err != nil {
		return fmt.Errorf("install fio, which measures the disk: %w", err)
	}
	return nil
}

// ReadRate returns how many random pages of the large tables below a directory the disk reads in a second, past the
// kernel's cache, with so many reads under way.
func ReadRate(ctx context.Context, dir string, depth int, duration time.Duration, seed uint64) (float64, error) {
	job := "[pages]\nrw=randread\nbs=4k\ndirect=1\nioengine=libaio\nfile_service_type=random\nnorandommap\ntime_based\n" +
		fmt.Sprintf("iodepth=%d\niodepth_batch_submit=%d\niodepth_batch_complete_max=%[1]d\n", depth, depth/4) +
		fmt.Sprintf("runtime=%dms\nrandseed=%d\n", duration.Milliseconds(), seed)
	links, err := os.MkdirTemp(dir, "fio-")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(links) }() // at the latest with dir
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
