package node

import (
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/space"
)

const (
	// The interval between measurements of the free space is the time in which writes at fillBytesPerSecond would use
	// up the spendable space, within these limits.
	minDiskInterval, maxDiskInterval = 20 * time.Millisecond, 200 * time.Millisecond
	fillBytesPerSecond               = 2 << 30

	// freeSpaceAdvice ends the last log message of a node whose disk is full.
	freeSpaceAdvice = "free space, then start the node again (nothing acknowledged is lost)"

	// openFilesAdvice ends the last log message of a node that may not open more files.
	openFilesAdvice = "allow more open files (ulimit -n), then start the node again (nothing acknowledged is lost)"
)

// diskWatch is what the node knows about its disk.
type diskWatch struct {
	// freeBytes and totalBytes are the last measurement. Both are zero if the disk cannot be measured.
	freeBytes, totalBytes atomic.Int64
	current               atomic.Pointer[space.Status]

	// The reclaimer sets the others. dataBytes is the size of the state engine, excessBytes is
	// [space.Usage.ExcessBytes], and compacted is set if the last round has found nothing to compact.
	dataBytes, excessBytes atomic.Int64
	compacted              atomic.Bool
}

func (d *diskWatch) status() space.Status {
	if s := d.current.Load(); s != nil {
		return *s
	}
	return space.Status{}
}

func (d *diskWatch) marks() space.Marks {
	return space.MarksOf(d.totalBytes.Load(), d.dataBytes.Load())
}

// spendable returns how much of the free space the node may use.
func (d *diskWatch) spendable() int64 {
	if d.totalBytes.Load() == 0 {
		return math.MaxInt64
	}
	return d.marks().Spendable(d.freeBytes.Load())
}

// tight reports whether the free space is below [space.Marks.Tight].
func (d *diskWatch) tight() bool { return d.freeBytes.Load()-d.excessBytes.Load() < d.marks().Tight() }

// fixedStep returns how much space one log segment, flush or compaction should take; see [space.Marks.Step]. The logs
// and the engine are configured with it when they are opened, so it depends only on the size of the disk.
func (d *diskWatch) fixedStep() int64 {
	if total := d.totalBytes.Load(); total > 0 {
		return space.MarksOf(total, 0).Step()
	}
	return math.MaxInt64
}

// minGarbage returns the least garbage in the state engine that is worth a compaction.
func (d *diskWatch) minGarbage() int64 { return min(minGarbageBytes, d.fixedStep()) }

// watchDisk polls the free disk space until the node stops. It reports a nearly full disk to the cores and the other
// nodes, and stops the node before the disk is full. It polls more often as the space shrinks, so that fast writes
// cannot fill the disk between two measurements.
func (n *Node) watchDisk() {
	for interval := time.Duration(0); n.Doze.Sleep(n.group.Stopped(), interval); {
		if interval = maxDiskInterval; !n.measureDisk() {
			continue
		}
		if n.updateDiskStatus() {
			n.reactor.DiskChanged(n.disk.status())
		}
		untilSpent := time.Duration(n.disk.spendable()/(fillBytesPerSecond/1000)) * time.Millisecond
		interval = min(max(untilSpent, minDiskInterval), maxDiskInterval)
	}
}

// measureDisk records the size and the free space of the disk, and reports whether it could read them.
func (n *Node) measureDisk() bool {
	free, total, err := disk.Space(n.dir.Path())
	if err != nil {
		n.cfg.Logger.Warn("cannot read the free disk space: check the data directory", "error", err)
		return false
	}
	n.disk.freeBytes.Store(int64(min(free, math.MaxInt64)))
	n.disk.totalBytes.Store(int64(min(total, math.MaxInt64)))
	return true
}

// measureCompactable returns how many bytes compactions may still write. It measures the free space anew, because
// compactions write too fast for the last periodic measurement to be reliable.
func (n *Node) measureCompactable() int64 {
	free, total, err := disk.Space(n.dir.Path())
	if err != nil || total == 0 { // watchDisk logs an error
		return n.disk.spendable()
	}
	return n.disk.marks().Compactable(int64(min(free, math.MaxInt64)))
}

// SpareBytes returns how much other files may add to the disk of the data directory before the node needs its reserve.
func (n *Node) SpareBytes() int64 {
	free, total, err := disk.Space(n.dir.Path())
	if err != nil || total == 0 { // watchDisk logs an error
		return math.MaxInt64
	}
	return int64(min(free, math.MaxInt64)) - n.disk.marks().Resume() - n.disk.excessBytes.Load()
}

// updateDiskStatus decides from the last measurement whether the disk is nearly full, publishes and logs that status,
// and reports whether it has changed. The previous status is an input, for hysteresis. If almost no space is free, it
// stops the node before a write can fail.
func (n *Node) updateDiskStatus() (changed bool) {
	d := &n.disk
	marks, free, before := d.marks(), d.freeBytes.Load(), d.status()
	if free < marks.Stop() {
		n.Fail(fmt.Errorf("only %d MiB are free for %s: %s", free>>20, n.dir.Path(), freeSpaceAdvice))
		return false
	}
	usage := space.Usage{
		FreeBytes: free, DataBytes: d.dataBytes.Load(), ExcessBytes: d.excessBytes.Load(),
		Compacted: d.compacted.Load(),
	}
	now := marks.Judge(before, usage)
	if d.totalBytes.Load() > 0 {
		now.HistoryBudget = marks.HistoryBudget(before.HistoryBudget, usage)
	}
	d.current.Store(&now)
	switch {
	case now.NearlyFull && !before.NearlyFull:
		n.cfg.Logger.Error("the disk is nearly full: delete data, free disk space, or add nodes; "+
			"shards without a majority of replicas with space accept only commands that free space",
			"freeBytes", free, "lowWaterBytes", marks.Low+d.excessBytes.Load())
	case before.NearlyFull && !now.NearlyFull:
		n.cfg.Logger.Info("the disk has free space again: writes are accepted", "freeBytes", free)
	}
	return now != before
}
