package sim

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/space"
)

// Capacity gives nodes zones and disks, and shards sizes, by which controllers place replicas. It needs
// [Options.Controlled], and excludes [Moves] and splits. The zero value means that nodes report no disks.
//
// The sizes are nominal: a replica takes that of its shard, whatever keys it holds. So a run can fill disks of many
// GiB. Only placement sees them, and no write fails for lack of this space.
type Capacity struct {
	// Machines are those of the first nodes, and then of those that join.
	Machines []Machine
	// LargestShard is the size of the first data shard. Shard i has 1/i^Skew of it.
	LargestShard int64
	Skew         float64
	// Growth is the share by which every second shard grows, within growthTime.
	Growth float64
	// CopyRate is how many bytes a second the copy of a replica advances.
	CopyRate int64
	// Events happen in this order.
	Events []CapacityEvent
}

// Machine is where a node runs.
type Machine struct {
	Zone string
	// DiskBytes is raised, if necessary, so that the node's first replicas just fit above the reserve.
	DiskBytes int64
}

const (
	// growthTime is how long shards grow. They stop, so that the controller can come to rest.
	growthTime = 40 * time.Second
	// fillTime is how long other files take to fill a disk.
	fillTime = 10 * time.Second
	// diskReportInterval is how often a node measures its disk and its copies, as a real one does.
	diskReportInterval = time.Second
)

// hasCapacity reports whether the cluster has [Options.Capacity].
func (c *Cluster) hasCapacity() bool { return len(c.opts.Capacity.Machines) > 0 }

// machine returns the machine of a node, or the zero value if the plan names none.
func (c *Cluster) machine(id katakv.NodeID) Machine {
	if int(id) > len(c.opts.Capacity.Machines) {
		return Machine{}
	}
	return c.opts.Capacity.Machines[id-1]
}

// shardBytes returns the size of a replica of a shard at a time. It changes as seldom as a real node measures it.
func (k *Capacity) shardBytes(shard katakv.ShardID, at time.Duration) int64 {
	if shard == katakv.MetaShard {
		return 0
	}
	bytes := float64(k.LargestShard) / math.Pow(float64(shard), k.Skew)
	if shard%2 == 0 {
		bytes *= 1 + k.Growth*float64(min(at.Truncate(usage.Interval), growthTime))/float64(growthTime)
	}
	return int64(bytes)
}

// volume is the file system of a node in a cluster with [Options.Capacity].
type volume struct {
	totalBytes int64
	// Other files grow to otherBytes within fillTime after filledFrom.
	otherBytes int64
	filledFrom time.Duration
}

// newVolume returns the volume of a node that begins with the replicas that m assigns to it.
func (c *Cluster) newVolume(id katakv.NodeID, m *placement.Map) volume {
	if !c.hasCapacity() {
		return volume{}
	}
	data := int64(0)
	for i := range m.Shards {
		_, holds := m.Shards[i].ReplicaOn(id)
		if holds {
			data += c.opts.Capacity.shardBytes(m.Shards[i].ID, growthTime)
		}
	}
	return volume{totalBytes: max(c.machine(id).DiskBytes, data+space.MarksOf(math.MaxInt64, data).Low)}
}

// heldShards returns the shards of which a running node has data, sorted.
func (n *Node) heldShards() (shards []katakv.ShardID) {
	metas, err := inventory.ListMetas(n.disk.engine)
	n.cluster.fail(err)
	for i := range metas {
		if !metas[i].Empty() {
			shards = append(shards, metas[i].Shard)
		}
	}
	slices.Sort(shards)
	return shards
}

// diskWith measures the disk of a running node. It counts the replicas and incomplete copies that are there now, but
// takes the sizes of shards and of other files from the time sizedAt.
func (n *Node) diskWith(sizedAt time.Duration) wire.Disk {
	c, v, held := n.cluster, &n.volume, n.heldShards()
	data := int64(0)
	for _, shard := range held {
		data += c.opts.Capacity.shardBytes(shard, sizedAt)
	}
	staged := map[katakv.ShardID]int64{} // a real node keeps one incomplete copy of a shard, even if two leaders send
	for _, sender := range c.nodes {
		for _, out := range sender.runningCopies() {
			if out.To == n.id && out.bulk.targetLife == n.life && !slices.Contains(held, out.Shard) {
				data += max(out.bulk.sentBytes-staged[out.Shard], 0)
				staged[out.Shard] = max(out.bulk.sentBytes, staged[out.Shard])
			}
		}
	}
	filled := min(max(float64(sizedAt-v.filledFrom)/float64(fillTime), 0), 1)
	return wire.Disk{
		DataBytes: data, FreeBytes: max(v.totalBytes-data-int64(filled*float64(v.otherBytes)), 0),
		ReserveBytes: space.MarksOf(v.totalBytes, data).Low,
	}
}

// reportDisk publishes the node's replicas, disk and copies by gossip, as a real node does.
func (n *Node) reportDisk() {
	c := n.cluster
	now := wire.Measured{Disk: n.diskWith(c.Now()), Copies: n.copies()}
	for _, shard := range n.heldShards() {
		bytes := c.opts.Capacity.shardBytes(shard, c.Now())
		now.Usages = append(now.Usages, wire.Usage{Shard: shard, Bytes: uint64(bytes)})
	}
	before := &n.measured
	if now.Disk != before.Disk || !slices.Equal(now.Usages, before.Usages) || !slices.Equal(now.Copies, before.Copies) {
		n.measured = now
		n.reactor.GossipSoon()
	}
}

// copies returns the progress of the replicas that catch up with leaders on this node.
func (n *Node) copies() (copies []wire.Copy) {
	for _, row := range n.core.Status() {
		s := n.savedMap.Shard(row.Shard)
		if s == nil {
			continue
		}
		r, catchesUp := s.Replica(row.CatchUp.Member)
		if !catchesUp {
			continue
		}
		progress := wire.Copy{Shard: row.Shard, Node: r.Node, Behind: row.CatchUp.Entries}
		for _, out := range n.runningCopies() {
			if out.Shard == row.Shard {
				progress.Sent, progress.Left = uint64(out.bulk.sentBytes), uint64(out.bulk.leftBytes)
			}
		}
		copies = append(copies, progress)
	}
	slices.SortFunc(copies, func(a, b wire.Copy) int { return cmp.Compare(a.Shard, b.Shard) })
	return copies
}
