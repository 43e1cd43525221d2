package memgroup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// CreateCPU creates an empty group whose processes together get at most quota of CPU time in each period. It does not
// limit their memory.
func CreateCPU(quota, period time.Duration) (*Group, error) {
	membership, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, fmt.Errorf("control groups need Linux: %w", err)
	}
	return createCPU(hierarchies, string(membership), quota, period)
}

func createCPU(root, membership string, quota, period time.Duration) (*Group, error) {
	parent, isUnified, err := findParent(root, membership, "cpu")
	if err != nil {
		return nil, err
	}
	g, err := createIn(parent)
	if err != nil {
		return nil, err
	}
	if isUnified {
		err = g.write("cpu.max", quota.Microseconds(), period.Microseconds())
	} else {
		err = errors.Join(
			g.write("cpu.cfs_period_us", period.Microseconds()), g.write("cpu.cfs_quota_us", quota.Microseconds()))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("set the CPU quota: %w", err), g.Remove())
	}
	return g, nil
}

// Add moves a running process into the group, with all its threads.
func (g *Group) Add(pid int) error { return g.write("cgroup.procs", int64(pid)) }

// write stores a line of numbers in one of the group's files.
func (g *Group) write(name string, numbers ...int64) error {
	var line []byte
	for _, n := range numbers {
		line = append(strconv.AppendInt(line, n, 10), ' ')
	}
	return os.WriteFile(filepath.Join(g.dir, name), line[:len(line)-1], 0o600)
}
