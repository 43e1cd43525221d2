package sim

import (
	"cmp"
	"io"
	"math"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// Options configure a cluster. Zero values mean the defaults of setDefaults.
type Options struct {
	Seed     uint64
	Nodes    int
	Shards   int // that hold data; the meta shard is added
	Replicas int

	TickInterval time.Duration
	// Timeout is how long routers wait for the reply to a request.
	Timeout time.Duration
	// WindowBytes is each core's memory for log entries. Small values cause snapshots.
	WindowBytes int
	// RetainedBytes is each node's disk space for older log entries that a member lacks; zero: there is none.
	RetainedBytes int64
	// Misses is the share of the reads of commands that find their data not in memory.
	Misses float64
	// SegmentBytes is the size of log segments. Small values make the log move records often.
	SegmentBytes int64
	// ChunkBytes is the size of snapshot chunks, and ChunkInterval the time to read and send one.
	ChunkBytes    int
	ChunkInterval time.Duration
	// FlushInterval is the mean time between flushes of a node's engine.
	FlushInterval time.Duration
	// RequestRetention is how long a shard remembers request ids; zero means the default, which is longer than a run.
	RequestRetention time.Duration
	// StrongReads is how leaders confirm that they lead before they answer strong reads. With leases, all clocks stay
	// within the allowed drift.
	StrongReads placement.StrongReads
	// Patience is the timeout of the failure detector, and how long a node's lease grants last; zero means the default.
	Patience time.Duration
	// Controlled runs the controller beside the leader of the meta shard. It declares nodes dead after DeadAfter
	// without a sign of life; zero means the default, which is longer than a run.
	Controlled bool
	DeadAfter  time.Duration
	// Growth is what happens to a cluster that has one node at first, and waits for three to replicate its shards. It
	// needs Controlled.
	Growth []GrowthStep
	// AuditEvery is the interval in which the controller audits every shard once; zero means the default, which is
	// longer than a run.
	AuditEvery time.Duration
	// MapDelay is the longest delay between the steps in which a node adopts a new cluster map: disk, cores, router.
	// Zero means that they adopt it together.
	MapDelay time.Duration
	// Splits are the sizes and loads beyond which controllers split shards; the zero value disables that.
	Splits placement.SplitLimits
	// Affinity gives nodes a sentinel and lets them report their load, so that controllers move master and leaders.
	Affinity bool
	// Cuts makes nodes look for moments at which all shards can be restored together.
	Cuts bool
	// History makes readers follow the history of changes of every shard.
	History bool
	// Standby makes a standby cluster replicate this one.
	Standby bool
	// DeferredSyncs is the setting sync=everysec of a lone node. The checkers then allow no loss of power.
	DeferredSyncs bool
	// Pebble keeps the state in real Pebble on the simulated disk, instead of the in-memory engine.
	Pebble bool
	// Loads names the groups of clients that run in addition to the workload: see [LoadNames]. If it is nil, the seed
	// selects them.
	Loads []string

	Search   Search
	Capacity Capacity
	Network  Network
	Disk     Disk

	// EventLog receives a readable log of the run; nil disables it.
	EventLog io.Writer
	// Messages adds every Raft message and log update to the event log.
	Messages bool
}

func (o *Options) setDefaults() {
	o.Nodes = cmp.Or(o.Nodes, 3)
	o.Shards = cmp.Or(o.Shards, 4)
	o.Replicas = cmp.Or(o.Replicas, min(3, o.Nodes))
	o.TickInterval = cmp.Or(o.TickInterval, 100*time.Millisecond)
	o.Timeout = cmp.Or(o.Timeout, 2*time.Second)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, 64<<10)
	o.ChunkBytes = cmp.Or(o.ChunkBytes, 2<<10)
	o.ChunkInterval = cmp.Or(o.ChunkInterval, 200*time.Microsecond)
	o.FlushInterval = cmp.Or(o.FlushInterval, time.Second)
	o.Network.setDefaults()
	o.Disk.setDefaults()
}

// Network is how links behave without faults. Probabilities apply to each message.
type Network struct {
	MinDelay, MaxDelay time.Duration
	Drop               float64
	Duplicate          float64
	// Slow is the probability of a longer delay, up to SlowDelay, which reorders messages.
	Slow      float64
	SlowDelay time.Duration
	// Corrupt is the probability that a snapshot chunk arrives with a flipped bit or truncated.
	Corrupt float64
}

func (n *Network) setDefaults() {
	n.MinDelay = cmp.Or(n.MinDelay, 100*time.Microsecond)
	n.MaxDelay = cmp.Or(n.MaxDelay, 2*time.Millisecond)
	n.SlowDelay = cmp.Or(n.SlowDelay, 500*time.Millisecond)
}

// Disk is how long syncs take without faults.
type Disk struct {
	MinSync, MaxSync time.Duration
	// Stall is the probability that a sync takes up to StallTime.
	Stall     float64
	StallTime time.Duration
}

func (d *Disk) setDefaults() {
	d.MinSync = cmp.Or(d.MinSync, 100*time.Microsecond)
	d.MaxSync = cmp.Or(d.MaxSync, 3*time.Millisecond)
	d.StallTime = cmp.Or(d.StallTime, 3*time.Second)
}

// keptAtStart returns [replica.Replay.KeptBytes]. With every eighth seed it is so small that a start replays the log.
func (o *Options) keptAtStart() int {
	if o.Seed%8 == 7 {
		return 1 << 10
	}
	return math.MaxInt
}
