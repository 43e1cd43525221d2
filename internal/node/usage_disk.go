package node

import (
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/disk"
)

// freeStepShare is how much the free space must change to be reported again, as a divisor. That is far less than the
// margin that placement keeps, and more than other files on a shared disk usually change.
const freeStepShare = 128

// reportDisk returns the node's disk for its gossip. It measures the data directory only if the free space has changed
// since the report before, or if resized says that the sizes of replicas have.
func (n *Node) reportDisk(before wire.Disk, resized bool) wire.Disk {
	d := &n.disk
	change := max(d.freeBytes.Load(), before.FreeBytes) - min(d.freeBytes.Load(), before.FreeBytes)
	isSame := !resized && change < max(before.FreeBytes/freeStepShare, sizeStep)
	if isSame {
		return before
	}
	// The free space must be newer than the sizes, or a replica that has just arrived would be counted in neither.
	data := disk.TreeBytes(n.dir.Path())
	if !n.measureDisk() || d.totalBytes.Load() == 0 {
		return wire.Disk{}
	}
	// Retained log entries are deleted as the space is needed, and so count as free.
	free := d.freeBytes.Load()
	for _, r := range n.Replicas() {
		free += r.RetainedBytes
	}
	return wire.Disk{
		DataBytes: min(data, max(d.totalBytes.Load()-free, 0)), // a file system may compress or share blocks
		FreeBytes: free, ReserveBytes: d.marks().Low + d.excessBytes.Load(), CapacityBytes: n.cfg.CapacityBytes,
	}
}
