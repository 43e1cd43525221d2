package sim

import (
	"time"

	"github.com/katakv/katakv/internal/store/space"
)

// DiskMarks are those of every simulated disk.
var DiskMarks = space.Marks{Low: 8 << 20}

const (
	// spaceInterval is how often a node measures a nearly full disk.
	spaceInterval = 250 * time.Millisecond
	// storedCopies is how much disk space a byte of the log takes: it is also stored in tables and in the history.
	storedCopies = 3
)

// diskSpace models a nearly full disk on which compactions never return any space, which is the worst case.
type diskSpace struct {
	usage space.Usage
	// logged is the log's count of written bytes at the last measurement.
	logged int64
}

// FillDisk sets whether the node's disk is nearly full.
func (n *Node) FillDisk(nearly bool) {
	if nearly {
		n.LeaveFree(space.Usage{FreeBytes: DiskMarks.Low * 3 / 4})
		return
	}
	n.disk.space = nil
	n.setDiskStatus(space.Status{})
}

// LeaveFree makes the node's disk nearly full. Its free space then shrinks with everything that the node logs.
func (n *Node) LeaveFree(usage space.Usage) {
	s := &diskSpace{usage: usage}
	if n.up {
		s.logged = n.log.WrittenBytes()
	}
	n.disk.space, n.cluster.wasNearlyFull = s, true
	n.measureSpace(s)
}

// FreeBytes returns the free space of the node's disk, which must be nearly full.
func (n *Node) FreeBytes() int64 { return n.disk.space.usage.FreeBytes }

// measureSpace updates the status of the disk, again and again until s is replaced.
func (n *Node) measureSpace(s *diskSpace) {
	if n.disk.space != s {
		return
	}
	if n.up {
		logged := n.log.WrittenBytes()
		s.usage.FreeBytes -= storedCopies * max(logged-s.logged, 0) // a restart resets the count
		s.logged = logged
	}
	n.setDiskStatus(DiskMarks.Judge(space.Status{}, s.usage))
	n.cluster.after(spaceInterval, kindFault, uint64(n.id), func() { n.measureSpace(s) })
}

func (n *Node) setDiskStatus(status space.Status) {
	if status == (space.Status{NearlyFull: n.disk.nearlyFull, Reserve: n.disk.reserve}) {
		return
	}
	n.disk.nearlyFull, n.disk.reserve = status.NearlyFull, status.Reserve
	if n.up {
		n.reactor.GossipSoon()
	}
}
