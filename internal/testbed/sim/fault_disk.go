package sim

import (
	"time"

	"github.com/katakv/katakv/internal/store/space"
)

// diskFaults are faults of disks. Those that lose a node for good strike only if a majority of every shard's replicas
// keeps its disks.
var diskFaults = []faultKind{
	{"slow-disk", 3 * time.Second, func(s *strike) {
		n := s.anyNode()
		n.disk.slow = between(s.rng, 5*time.Millisecond, 300*time.Millisecond)
		s.logf("syncs of %v take up to %v", n.id, n.disk.slow)
		s.endLater(time.Second, 8*time.Second, func() { n.disk.slow = 0 })
	}},
	{"stalled-disk", 4 * time.Second, func(s *strike) {
		n := s.victim()
		stall := between(s.rng, 100*time.Millisecond, 5*time.Second)
		s.logf("the disk of %v stalls for %v", n.id, stall)
		n.disk.stalledUntil = s.queue.now + stall
	}},
	{"full-disk", 5 * time.Second, func(s *strike) {
		n := s.anyNode()
		s.logf("the disk of %v is full", n.id)
		n.disk.fault = diskFull
		s.endLater(time.Second, 4*time.Second, func() {
			n.disk.fault = diskGood
			n.Start()
		})
	}},
	{"failing-disk", 8 * time.Second, func(s *strike) {
		n := s.victim()
		if !n.up || s.expendable() <= 0 {
			return
		}
		s.logf("syncs of %v fail", n.id)
		n.disk.fault, n.disk.suspect = diskBroken, true
		// By then the node must have ended. If it ignored the failed sync, this crash shows what the disk lacks.
		life := n.life
		s.endLater(100*time.Millisecond, 3*time.Second, func() {
			if n.up && n.life == life {
				n.disk.fault = diskGood
				n.Crash()
				n.Start()
			}
		})
	}},
	{"corrupt-log", 10 * time.Second, func(s *strike) {
		n := s.victim()
		if !n.up || n.paused || n.writing || n.disk.fault != diskGood || s.expendable() <= 0 {
			return
		}
		// A damaged last batch looks like an incomplete one until a later batch records that it was synced.
		n.tidy()
		n.Crash()
		n.corrupt(s.rng)
		s.revive(n)
	}},
}

// nearlyFullDisk is a fault that plans draw separately, because other faults would hide its effects.
const nearlyFullDisk = "nearly-full-disk"

// diskSpaceFaults make disks nearly full for a while, perhaps all of them.
var diskSpaceFaults = []faultKind{{nearlyFullDisk, time.Second, func(s *strike) {
	nodes := []*Node{s.victim()}
	if chance(s.rng, allDisksShare) {
		nodes = s.nodes
	}
	for _, n := range nodes {
		// Once a node has nothing to compact, it asks for eviction.
		usage := space.Usage{DataBytes: 4 * DiskMarks.Low, Compacted: chance(s.rng, 0.5)}
		usage.FreeBytes = DiskMarks.Stop() + s.rng.Int64N(DiskMarks.Low-DiskMarks.Stop())
		s.logf("the disk of %v is nearly full: %d bytes are free", n.id, usage.FreeBytes)
		n.LeaveFree(usage)
		s.endLater(200*time.Millisecond, 8*time.Second, func() {
			s.logf("the disk of %v has room again", n.id)
			n.FillDisk(false)
		})
	}
}}}

// allDisksShare is the share of strikes that fill all disks, as happens when the nodes are alike.
const allDisksShare = 0.25
