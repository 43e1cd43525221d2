package placement

// growthShare is the least part of a disk, as a divisor, that moves leave free above its reserve.
const growthShare = 20

// Disk is a node's measurement of the file system with its data directory. The zero value is a disk that the node
// cannot measure: it counts as one of the usual size, on which everything fits.
type Disk struct {
	// DataBytes is the size of the data directory, with its logs, history and search indexes.
	DataBytes int64 `json:"dataBytes"`
	FreeBytes int64 `json:"freeBytes"`
	// ReserveBytes is the free space below which the disk is nearly full.
	ReserveBytes int64 `json:"reserveBytes"`
	// CapacityBytes is the node's setting that overrides [Disk.Capacity]; zero: there is none.
	CapacityBytes int64 `json:"capacityBytes,omitempty"`
}

// Capacity returns the size by which the node gets its share of the data. It is the space that the data directory can
// take, so that all disks of a balanced cluster fill up at the same time. It changes with other files on the disk, but
// not with the node's own.
func (d Disk) Capacity() int64 {
	if d.CapacityBytes > 0 {
		return d.CapacityBytes
	}
	return max(d.DataBytes+d.Room(), 1)
}

// Room returns how many bytes moves may add. It is negative if the data has grown into the margin.
func (d Disk) Room() int64 { return d.FreeBytes - d.ReserveBytes - d.margin() }

// IsShort reports whether half of the margin is used up. Replicas should then leave, before the reserve is needed.
func (d Disk) IsShort() bool { return d.Room() < -d.margin()/2 }

// margin returns the space above the reserve that is kept for growth.
func (d Disk) margin() int64 { return max(d.ReserveBytes/2, (d.DataBytes+d.FreeBytes)/growthShare) }
