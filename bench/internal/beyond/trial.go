package beyond

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/katakv/katakv/bench/internal/fio"
	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/bench/internal/slowdisk"
)

const (
	// The slow disk is sparse. Its size leaves room for a backlog of compactions, and for the expiring keys, whose
	// amount depends on throughput.
	diskFactor, diskExtraBytes = 8, 16 << 30

	// preparedKeys is how many operations workload.prepare runs.
	preparedKeys = 1000

	// limitDuration is for how long fio reads, at most.
	limitDuration = 3 * time.Second
)

// trial is one server with one data set, from its start to its removal.
type trial struct {
	options *Options
	round   int
	set     dataSet
	disks   []string // the fast disk, or some of the others
	server  servers.Spec
	emit    func(sample)

	slow    *slowdisk.Disk // nil on the fast disk
	nodes   servers.Cluster
	clients clients
	// readLimit is how many reads a second fio gets from the slow disk, or zero.
	readLimit float64

	// These cover all workloads so far.
	argumentBytes, failed int64
	peakBytes             float64
}

func (t *trial) run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp(t.options.Dir, "katakv-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	volume, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if t.disks[0] != fastDisk {
		diskBytes := int64(t.options.Nodes) * (diskFactor*t.options.DataBytes + diskExtraBytes)
		t.slow, err = slowdisk.Create(filepath.Join(dir, "disk"), diskBytes)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, t.slow.Close()) }()
		volume = t.slow.Dir()
	}
	t.nodes, err = servers.Start(ctx, t.server, servers.Setup{
		Nodes: t.options.Nodes, MemoryBytes: t.options.MemoryBytes, Confined: true, Volume: volume, LogDir: dir,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.nodes.Stop()) }()
	space := &keySpace{keys: t.set.keys(t.options.DataBytes), ttlSeconds: int64(t.options.TTL / time.Second)}
	t.clients = clients{addr: t.nodes[0].Addr, space: space, seed: uint64(t.round) << 32}
	return t.nodes[0].Explain(ctx, t.runRows(ctx))
}

func (t *trial) runRows(ctx context.Context) error {
	if err := t.load(ctx); err != nil {
		return err
	}
	if err := t.measureReadLimit(ctx); err != nil {
		return err
	}
	for _, w := range t.set.workloads {
		if err := t.runWorkload(ctx, w); err != nil {
			return err
		}
	}
	return t.measureTotal(ctx)
}

// load writes the data set. Without its delay, the slow disk is reported as the undelayed disk.
func (t *trial) load(ctx context.Context) error {
	if t.set.fullKeys == 0 {
		return nil
	}
	disk := t.disks[0]
	if disk == slowDisk && !t.options.DelayLoad {
		disk = undelayedDisk
	}
	return t.measure(ctx, disk, t.set.load, forOperations(t.clients.space.keys))
}

// measureReadLimit has fio read the server's tables on the slow disk, with one read under way for each client.
func (t *trial) measureReadLimit(ctx context.Context) (err error) {
	hasColdRows := t.set.fullKeys > 0 && len(t.set.workloads) > 0
	if !hasColdRows || t.disks[0] != slowDisk {
		return nil
	}
	err = t.settle(ctx)
	if err != nil {
		return err
	}
	_, err = t.switchTo(slowDisk)
	if err != nil {
		return err
	}
	duration := min(t.options.Duration, limitDuration)
	t.readLimit, err = fio.ReadRate(ctx, t.slow.Dir(), connections, duration, t.clients.seed)
	return err
}

// runWorkload measures a workload on each disk of the trial.
func (t *trial) runWorkload(ctx context.Context, w workload) error {
	if w.prepare != nil {
		result, err := t.clients.run(ctx, workload{operation: w.prepare}, forOperations(preparedKeys))
		if err != nil {
			return fmt.Errorf("prepare %s: %w", w.name, err)
		}
		t.argumentBytes += result.work.argumentBytes
		t.failed += result.work.failed
	}
	duration := t.options.Duration
	if w.expires {
		// Keys expire as fast as they arrive for more than half of the time.
		duration = max(duration, t.options.TTL*9/4)
	}
	for _, disk := range t.disks {
		if err := t.settle(ctx); err != nil {
			return err
		}
		if err := t.measure(ctx, disk, w, forDuration(duration)); err != nil {
			return err
		}
	}
	return nil
}

// switchTo sets the delay of the slow disk, and returns how many reads that has delayed so far.
func (t *trial) switchTo(disk string) (reads int64, err error) {
	if t.slow == nil {
		return 0, nil
	}
	var delay time.Duration
	if disk == slowDisk {
		delay = t.options.Delay
	}
	return t.slow.SetDelay(delay)
}

func (t *trial) settle(ctx context.Context) error {
	_, err := t.switchTo(undelayedDisk)
	if err != nil {
		return err
	}
	return t.nodes.Each(func(p *servers.Process) error { return p.Settle(ctx, t.options.Quiet) })
}

// measure runs a workload and emits its row.
func (t *trial) measure(ctx context.Context, disk string, w workload, allowed quota) error {
	before, countersErr := t.nodes.Counters(ctx)
	_, peakErr := t.takePeakBytes()
	readsBefore, readsErr := t.switchTo(disk)
	if err := errors.Join(countersErr, peakErr, readsErr); err != nil {
		return err
	}
	result, err := t.clients.run(ctx, w, allowed)
	if err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	readsAfter, readsErr := t.switchTo(disk)
	s, sampleErr := t.sampleSince(ctx, before, result.work.argumentBytes)
	if err := errors.Join(readsErr, sampleErr); err != nil {
		return err
	}
	if disk == slowDisk && t.readLimit > 0 {
		reads := float64(readsAfter - readsBefore)
		s.values[readsColumn] = reads / float64(result.work.succeeded)
		s.values[readShareColumn] = reads / result.elapsed.Seconds() / t.readLimit
	}
	failed := result.work.failed + result.hot.failed
	t.argumentBytes += result.work.argumentBytes
	t.failed += failed
	s.row = row{disk, t.set.name, w.name}
	s.firstFailure = cmp.Or(result.work.firstFailure, result.hot.firstFailure)
	s.values[throughputColumn] = float64(result.work.succeeded) / result.elapsed.Seconds()
	s.values[tailColumn] = result.work.latencies.Quantile(0.999).Seconds()
	s.values[hotColumn] = result.hot.latencies.Quantile(0.99).Seconds()
	s.values[errorsColumn] = float64(failed)
	t.emit(s)
	return nil
}

// measureTotal emits the row of the whole trial, once the server has settled.
func (t *trial) measureTotal(ctx context.Context) error {
	if err := t.settle(ctx); err != nil {
		return err
	}
	s, err := t.sampleSince(ctx, servers.Counters{}, t.argumentBytes)
	if err != nil {
		return err
	}
	s.row = row{t.disks[0], t.set.name, totalRow}
	s.values[errorsColumn] = float64(t.failed)
	s.values[peakColumn] = t.peakBytes
	t.emit(s)
	return nil
}

// sampleSince returns a sample with the server's use of resources.
func (t *trial) sampleSince(ctx context.Context, before servers.Counters, argumentBytes int64) (sample, error) {
	after, countersErr := t.nodes.Counters(ctx)
	peakBytes, peakErr := t.takePeakBytes()
	diskBytes, diskErr := t.nodes.Largest((*servers.Process).DiskBytes)
	s := newSample(t.server.Name, t.round)
	s.values[diskColumn] = diskBytes
	s.values[peakColumn] = peakBytes
	s.values[stallsColumn] = after.Stalls - before.Stalls
	s.values[coreReadsColumn] = after.CoreReads - before.CoreReads
	s.values[electionsColumn] = after.Elections - before.Elections
	if argumentBytes > 0 {
		s.values[amplificationColumn] = (after.WrittenBytes - before.WrittenBytes) / float64(argumentBytes)
	}
	return s, errors.Join(countersErr, peakErr, diskErr)
}

func (t *trial) takePeakBytes() (float64, error) {
	peakBytes, err := t.nodes.Largest((*servers.Process).TakePeakBytes)
	t.peakBytes = math.Max(t.peakBytes, peakBytes)
	return peakBytes, err
}
