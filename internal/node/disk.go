package node

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// diskInterval is how often free space is checked. A disk at full speed fills by some 100 MiB in that time.
	diskInterval = 250 * time.Millisecond

	// lowWaterBytes is the free space below which a node hands over its shards to nodes with more room, and refuses
	// writes to those that no such node can lead. It is enough for the entries of other leaders, and for flushes and
	// compactions of existing data. On a small file system the limit is lowWaterFraction of the whole instead.
	lowWaterBytes    = 512 << 20
	lowWaterFraction = 5

	// roomFraction is the part of the low water mark that must be free in addition before the node leads again.
	roomFraction = 4

	// criticalFraction is the part of the low water mark below which the node stops, while it still can stop properly:
	// a write that fails halfway would stop it anyway.
	criticalFraction = 4

	// makeRoom ends the last log message of a node whose disk is full.
	makeRoom = "free space, then start the node again (nothing acknowledged is lost)"

	// allowFiles ends the last log message of a node that may not open more files.
	allowFiles = "allow more open files (ulimit -n), then start the node again (nothing acknowledged is lost)"
)

// watchDisk reports a nearly full disk to the cores and the other nodes, and stops the node before the disk is full.
func (n *Node) watchDisk() {
	for clock.SleepUnless(n.group.Stopped(), diskInterval) {
		free, total, err := disk.Space(n.dir.Path())
		if err != nil {
			n.cfg.Logger.Warn("cannot read the free disk space: check the data directory", "error", err)
		} else if n.judgeSpace(free, total) {
			n.machine.GossipSoon()
		}
	}
}

// judgeSpace records whether the disk is nearly full, and reports whether that has changed: then the other nodes must
// hear of it. If almost nothing is free, the node stops.
func (n *Node) judgeSpace(free, total uint64) (changed bool) {
	low := min(lowWaterBytes, total/lowWaterFraction)
	if free < low/criticalFraction {
		n.Fail(fmt.Errorf("only %d MiB are free for %s: %s", free>>20, n.dir.Path(), makeRoom))
		return false
	}
	// Flushes and compactions move the free space up and down: the disk has no room again just above the mark.
	full := free < low || (n.diskNearlyFull.Load() && free < low+low/roomFraction)
	if n.diskNearlyFull.Swap(full) == full {
		return false
	}
	if full {
		n.cfg.Logger.Error("the disk is nearly full: free space; shards that no other node can lead reject writes",
			"freeBytes", free, "lowWaterBytes", low)
	} else {
		n.cfg.Logger.Info("the disk has free space again: writes are accepted", "freeBytes", free)
	}
	return true
}
