package beyond

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/katakv/katakv/bench/internal/fio"
	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/bench/internal/slowdisk"
	"github.com/katakv/katakv/internal/testbed/memgroup"
)

// The names of the disks.
const fastDisk, slowDisk, undelayedDisk = "fast", "slow", "undelayed"

// minMemoryBytes leaves Kvrocks memtables of a few MiB.
const minMemoryBytes = 64 << 20

// Options select and size the benchmark.
type Options struct {
	// Servers are paths of katakv binaries, and the Kvrocks configurations "kvrocks", "kvrocks-workers" and
	// "kvrocks-blob". Each ":NAME=VALUE" after one adds an environment variable or a Kvrocks directive.
	Servers []string
	// Nodes is the size of each KataKV cluster. Clients use its first node.
	Nodes int
	// Kvrocks is the path of its binary.
	Kvrocks string

	// Sets and Rows are regular expressions for the names of data sets and workloads. The load always runs, and its
	// name is "load".
	Sets, Rows string

	// Disks are some of "fast", "slow" and "undelayed".
	Disks []string
	// Dir is the parent of the temporary directories.
	Dir string
	// Delay is the slow disk's additional latency for each read.
	Delay time.Duration
	// DelayLoad applies Delay during the load, too.
	DelayLoad bool

	// DataBytes is the size of the keys and values of each data set.
	DataBytes int64
	// MemoryBytes limits each node, including its page cache.
	MemoryBytes int64

	// Quiet is for how long a server must be idle before each workload.
	Quiet time.Duration
	// Duration is the time for each workload. That of expiring keys may take longer: see TTL.
	Duration time.Duration
	// TTL is the lifetime of expiring keys, in whole seconds. Their workload runs at least 2.25 times as long.
	TTL time.Duration
	// Rounds is the number of repetitions, each with a new load.
	Rounds int
}

// check rejects invalid options, and machines that cannot run them.
func (o *Options) check() error {
	switch {
	case o.DataBytes < 1 || o.Duration <= 0 || o.Quiet <= 0 || o.Rounds < 1 || o.Nodes < 1:
		return errors.New("the data size, the durations, and the numbers of rounds and nodes must be positive")
	case o.MemoryBytes < minMemoryBytes:
		return fmt.Errorf("the memory must be at least %d MiB", minMemoryBytes>>20)
	case o.TTL < time.Second:
		return errors.New("the TTL must be at least 1s")
	case len(o.Disks) == 0 || len(o.Servers) == 0:
		return errors.New("name at least one disk and one server")
	}
	for _, disk := range o.Disks {
		if disk != fastDisk && disk != slowDisk && disk != undelayedDisk {
			return fmt.Errorf("unknown disk %q: use %s, %s or %s", disk, fastDisk, slowDisk, undelayedDisk)
		}
	}
	if slices.ContainsFunc(o.Disks, func(disk string) bool { return disk != fastDisk }) {
		if err := slowdisk.Available(); err != nil {
			return fmt.Errorf("the slow disk is unavailable: %w", err)
		}
	}
	if slices.Contains(o.Disks, slowDisk) {
		return errors.Join(fio.Available(), memgroup.Available())
	}
	return memgroup.Available()
}

func (o *Options) servers() ([]servers.Spec, error) {
	var specs []servers.Spec
	for i, text := range o.Servers {
		if slices.Contains(o.Servers[:i], text) {
			return nil, fmt.Errorf("server %s is named twice", text)
		}
		spec, err := servers.Parse(text, servers.Peers{Kvrocks: o.Kvrocks})
		if err != nil {
			return nil, err
		}
		specs = append(specs, spec)
	}
	return specs, nil
}

// dataSets returns the selected data sets, with only the selected workloads.
func (o *Options) dataSets() ([]dataSet, error) {
	sets, setsErr := regexp.Compile(o.Sets)
	rows, rowsErr := regexp.Compile(o.Rows)
	if err := errors.Join(setsErr, rowsErr); err != nil {
		return nil, err
	}
	unselected := func(w workload) bool { return !rows.MatchString(w.name) }
	var selected []dataSet
	for _, set := range dataSets {
		set.workloads = slices.DeleteFunc(slices.Clone(set.workloads), unselected)
		hasRows := len(set.workloads) > 0 || set.fullKeys > 0 && !unselected(set.load)
		if hasRows && sets.MatchString(set.name) {
			selected = append(selected, set)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("no workload matches the sets %q and the rows %q", o.Sets, o.Rows)
	}
	return selected, nil
}

// diskGroups groups the selected disks that share a trial, and so their data.
func (o *Options) diskGroups() [][]string {
	var groups [][]string
	for _, group := range [][]string{{fastDisk}, {slowDisk, undelayedDisk}} {
		group = slices.DeleteFunc(group, func(disk string) bool { return !slices.Contains(o.Disks, disk) })
		if len(group) > 0 {
			groups = append(groups, group)
		}
	}
	return groups
}
