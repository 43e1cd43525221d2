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

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/bench/internal/slowdisk"
)

// The names of the phases.
const loadedPhase, settledPhase = "loaded", "settled"

const (
	// The slow disk is sparse. Its size leaves room for a backlog of compactions, and for the expiring keys, whose
	// amount depends on throughput.
	diskFactor, diskExtraBytes = 8, 16 << 30

	// preparedKeys is how many operations workload.prepare runs.
	preparedKeys = 1000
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
	return t.nodes[0].Explain(ctx, t.runPhases(ctx))
}

func (t *trial) runPhases(ctx context.Context) error {
	if err := t.load(ctx); err != nil {
		return err
	}
	for _, w := range t.set.workloads {
		if err := t.runWorkload(ctx, loadedPhase, w); err != nil {
			return err
		}
	}
	if !t.options.Settle {
		return nil
	}
	for _, w := range t.set.workloads {
		if w.expires {
			continue
		}
		if err := t.runWorkload(ctx, settledPhase, w); err != nil {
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
	if err := t.switchTo(disk); err != nil {
		return err
	}
	if err := t.measure(ctx, disk, loadedPhase, t.set.load, forOperations(t.clients.space.keys)); err != nil {
		return err
	}
	if len(t.set.workloads) == 0 {
		return nil
	}
	return t.nodes[0].Wait(ctx, t.options.Pause)
}

// runWorkload measures a workload on each disk of the trial.
func (t *trial) runWorkload(ctx context.Context, phase string, w workload) error {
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
		if phase == settledPhase {
			if err := t.settle(ctx); err != nil {
				return err
			}
		}
		if err := t.switchTo(disk); err != nil {
			return err
		}
		if err := t.measure(ctx, disk, phase, w, forDuration(duration)); err != nil {
			return err
		}
	}
	return nil
}

// switchTo sets the delay of the slow disk.
func (t *trial) switchTo(disk string) error {
	if t.slow == nil {
		return nil
	}
	var delay time.Duration
	if disk == slowDisk {
		delay = t.options.Delay
	}
	_, err := t.slow.SetDelay(delay)
	return err
}

func (t *trial) settle(ctx context.Context) error {
	if err := t.switchTo(undelayedDisk); err != nil {
		return err
	}
	return t.nodes.Each(func(p *servers.Process) error { return p.Settle(ctx) })
}

// measure runs a workload and emits its row.
func (t *trial) measure(ctx context.Context, disk, phase string, w workload, allowed quota) error {
	before, countersErr := t.nodes.Counters(ctx)
	_, peakErr := t.takePeakBytes()
	if err := errors.Join(countersErr, peakErr); err != nil {
		return err
	}
	result, err := t.clients.run(ctx, w, allowed)
	if err != nil {
		return fmt.Errorf("%s: %w", w.name, err)
	}
	s, err := t.sampleSince(ctx, before, result.work.argumentBytes)
	if err != nil {
		return err
	}
	failed := result.work.failed + result.hot.failed
	t.argumentBytes += result.work.argumentBytes
	t.failed += failed
	s.row = row{disk, phase, t.set.name, w.name}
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
	s.row = row{t.disks[0], settledPhase, t.set.name, "total"}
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
