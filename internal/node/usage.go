package node

import (
	"cmp"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/statetransfer"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

const (
	// copyInterval is how often the progress of replica moves is sent to the other nodes.
	copyInterval = time.Second

	// sizeInterval is the shortest time between two measurements of the replicas' sizes. Sizes change with flushes, at
	// least one a minute while there are writes, unless the node has only a few megabytes.
	sizeInterval = 15 * time.Second

	// sizeStep is how much the size of the whole engine must have changed for a new measurement: far less than a shard
	// that needs a split, and more than an idle node writes.
	sizeStep = 1 << 20
)

// survey measures the load and size of this node's replicas.
type survey struct {
	answered shardMap[answered]
	// multiSlot counts the writes that may have used several slots, and the steps of cross-shard transactions.
	multiSlot atomic.Uint64
	// counted has the last measurements of this node's replicas, or nil. own has what other nodes get of them.
	counted atomic.Pointer[[]usage.Replica]
	own     atomic.Pointer[wire.Measured]
}

// answered counts the operations that a replica of this node has answered.
type answered struct {
	reads, writes atomic.Uint64
	// seen counts reads and writes. For one operation in every usage.SampleEvery, samples has its slot plus one; new
	// samples replace the oldest.
	seen    atomic.Uint64
	samples [usage.Samples]atomic.Uint32
}

// sample counts the next count operations of a shard, and records the slot of every usage.SampleEvery-th operation in a
// ring buffer. The samples show where a split would halve the shard's load. operation returns the i-th of the
// operations. One call records at most one sample.
func (a *answered) sample(count int, operation func(i int) *command.Operation) {
	now := a.seen.Add(uint64(count))
	last := now - now%usage.SampleEvery // the newest operation that is to be a sample
	// That operation belongs to an earlier call.
	if now-last >= uint64(count) {
		return
	}
	if op := operation(count - 1 - int(now-last)); op.NumKeys() > 0 {
		// One is added so that zero means an unused entry.
		a.samples[last/usage.SampleEvery%usage.Samples].Store(uint32(op.Slot()) + 1)
	}
}

// halfLoad returns the slot at which a split would halve a shard's load, estimated from the sampled slots of recent
// operations. Samples are stored plus one, so that zero means an unused entry. It returns 0 for the meta shard, which
// has no slots.
func (a *answered) halfLoad(slots *slot.Range) katakv.Slot {
	if slots == nil {
		return 0
	}
	var samples []katakv.Slot
	for i := range a.samples {
		if s := a.samples[i].Load(); s > 0 {
			samples = append(samples, katakv.Slot(s-1))
		}
	}
	return usage.HalfLoad(*slots, samples)
}

// total returns how many operations of clients this node's replicas have answered.
func (s *survey) total() uint64 {
	sum := uint64(0)
	for _, a := range s.answered.known() {
		sum += a.reads.Load() + a.writes.Load()
	}
	return sum
}

// countLeaseReads adds reads that were answered under read leases to their shards' load statistics. These reads bypass
// the cores, so [survey.completed] does not see them. Consecutive calls to one shard are counted together, to save
// atomic operations.
func (s *survey) countLeaseReads(calls []router.Call) {
	for i := 0; i < len(calls); {
		first, shard := i, calls[i].Served.Shard
		for i < len(calls) && calls[i].Served.Shard == shard {
			i++
		}
		at := s.answered.of(shard)
		at.reads.Add(uint64(i - first))
		at.sample(i-first, func(j int) *command.Operation { return &calls[first+j].Operation })
	}
}

// completed adds the requests that the cores have answered to their shards' load statistics, by which the controller
// splits and balances shards. Failed requests and the node's own operations do not count as reads or writes. Writes
// that may span slots are also counted separately, because a split would make them cross-shard.
func (s *survey) completed(completions []replica.Completion) {
	for i := range completions {
		c := &completions[i]
		if c.Err != nil {
			continue
		}
		reads, writes, multiSlot := uint64(0), uint64(0), uint64(0)
		for j := range c.Request.Operations {
			switch op := &c.Request.Operations[j]; {
			case op.NamesShard(), keyspace.AsksKeyCounts(op): // the node's own requests, not a client's
			case internode.IsPinStep(op): // listings load all shards alike
			case op.Writes():
				if writes++; op.AnySlot || txn.IsStep(op) {
					multiSlot++
				}
			default:
				reads++
			}
		}
		if multiSlot > 0 {
			s.multiSlot.Add(multiSlot)
		}
		at := s.answered.of(c.Request.Shard)
		at.reads.Add(reads)
		at.writes.Add(writes)
		at.sample(len(c.Request.Operations), func(j int) *command.Operation { return &c.Request.Operations[j] })
	}
}

// measure is the goroutine that takes the node's periodic measurements, until the node stops: the sizes and load of its
// replicas, its clients' traffic, and the progress of replica moves. Each has its own interval, a multiple of the tick.
// It sends gossip only when a result has changed. It also enforces the memory limit of the search indexes.
func (n *Node) measure() {
	ticks := n.Doze.NewTicker(copyInterval)
	defer ticks.Stop()
	var meter usage.Meter
	var demand demand
	var load affinity.Meter
	var sizes sizes
	var now wire.Measured
	var refused []string
	catchUps := statetransfer.NewCatchUps(n.cfg.Logger)
	for round := 0; ; round++ {
		isStep, resized := round%int(usage.Interval/copyInterval) == 0, false
		if isStep || sizes.epoch != n.Topology().Map.Epoch { // placement needs new sizes after each move and split
			replicas, err := n.measureReplicas(&sizes)
			before := now.Usages
			switch {
			case err != nil:
				n.cfg.Logger.Warn("cannot measure replica sizes; retrying", "error", err)
			case isStep:
				// Withhold the split points for load if more shards would not help, so that the controller does not
				// split.
				n.limitLoadSplits(&demand, replicas)
				n.survey.counted.Store(&replicas)
				now.Usages = usage.Resize(meter.Step(replicas), replicas) // the first step has no rows
			default:
				now.Usages = usage.Resize(before, replicas)
			}
			resized = !slices.EqualFunc(before, now.Usages, func(a, b wire.Usage) bool { return a.Bytes == b.Bytes })
		}
		now.Disk = n.reportDisk(now.Disk, resized)
		if round%int(affinity.MeterInterval/copyInterval) == 0 {
			n.measureLoad(&load)
		}
		if lines := n.refusalGossip(); !slices.Equal(lines, refused) {
			refused = lines
			n.reactor.GossipSoon()
		}
		n.backend.Load().indexes.LimitMemory()
		now.Copies = n.copyLags()
		now.CopyRate = n.sender.Progress(now.Copies)
		catchUps.Update(clock.Monotonic(), now.Copies, n.isFollower)
		if before := n.survey.own.Load(); !slices.Equal(before.Usages, now.Usages) ||
			!slices.Equal(before.Copies, now.Copies) || before.Disk != now.Disk {
			n.survey.own.Store(new(now))
			n.reactor.GossipSoon()
		}
		select {
		case <-n.ctx.Done():
			return
		case <-ticks.Next():
		}
	}
}

// sizes has the sizes of this node's replicas at one time.
type sizes struct {
	at        time.Duration
	diskBytes int64 // of the whole engine
	epoch     katakv.Epoch
	large     int64 // the size at which shards were split
	of        map[katakv.ShardID]size
}

// size is the size of a replica, and the slot at which a split would halve it.
type size struct {
	bytes int64
	half  katakv.Slot
	// slots is how many the replica had, and configured the [placement.Shard.Configured] of that time.
	slots      int
	configured katakv.Epoch
}

// sizeOf measures a replica's size on disk, and finds the slot at which a split would halve it. large is the size at
// which shards are split. The search for that slot is skipped for a replica of less than half that size.
func sizeOf(e engine.Engine, m *inventory.ShardMeta, large int64) (size, error) {
	bytes, err := inventory.DiskUsage(e, m.Shard, m.Slots)
	if err != nil || m.Slots == nil || bytes < large/2 {
		return size{bytes: bytes}, err
	}
	half, err := inventory.HalfBytes(e, *m.Slots)
	return size{bytes: bytes, half: half}, err
}

// update makes s.of have the replicas in metas. It measures those that are new, or have changed.
func (s *sizes) update(e engine.Engine, m *placement.Map, metas []inventory.ShardMeta) error {
	large := cmp.Or(m.Settings.SplitBytes, placement.DefaultSplitBytes)
	if large != s.large { // other replicas need a split point now
		s.of, s.large = nil, large
	}
	of := make(map[katakv.ShardID]size, len(metas))
	for i := range metas {
		meta, slots, configured := &metas[i], 0, katakv.Epoch(0)
		if meta.Slots != nil {
			slots = meta.Slots.Len()
		}
		if shard := m.Shard(meta.Shard); shard != nil {
			configured = shard.Configured
		}
		cached, isCached := s.of[meta.Shard]
		if !isCached || cached.slots != slots || cached.configured != configured {
			var err error
			cached, err = sizeOf(e, meta, large)
			if err != nil {
				return err
			}
			cached.slots, cached.configured = slots, configured
		}
		of[meta.Shard] = cached
	}
	s.of, s.epoch = of, m.Epoch
	return nil
}

// measureReplicas returns the size, the read and write counts and the split points of each replica on this node that
// has data. Sizes are expensive to measure, so s caches them. A replica is measured again when it has been split or its
// shard has moved. All are measured after sizeInterval, if the engine's size has changed by sizeStep.
func (n *Node) measureReplicas(s *sizes) ([]usage.Replica, error) {
	e, m := n.backend.Load().engine, n.Topology().Map
	metas, err := inventory.ListMetas(e)
	if err != nil {
		return nil, err
	}
	metas = slices.DeleteFunc(metas, func(meta inventory.ShardMeta) bool { return meta.Empty() })
	now, disk := clock.Monotonic(), e.Metrics().DiskBytes
	if now-s.at >= sizeInterval && max(disk, s.diskBytes)-min(disk, s.diskBytes) >= sizeStep {
		*s = sizes{at: now, diskBytes: disk}
	}
	err = s.update(e, m, metas)
	if err != nil {
		return nil, err
	}
	replicas := make([]usage.Replica, len(metas))
	for i := range metas {
		id := metas[i].Shard
		replicas[i] = usage.Replica{Shard: id, Bytes: s.of[id].bytes, HalfBytes: s.of[id].half}
		if a := n.survey.answered.find(id); a != nil {
			replicas[i].Count = usage.Count{Reads: a.reads.Load(), Writes: a.writes.Load()}
			replicas[i].HalfLoad = a.halfLoad(metas[i].Slots)
		}
	}
	return replicas, nil
}

// Survey returns the sizes and load of the cluster's shards, as the nodes have reported them in gossip. It adds what
// this node knows locally: the rate limit of replica copies, the archive's last verification, and a standby's progress.
func (n *Node) Survey() usage.Survey {
	s := n.reactor.Survey()
	s.CopyLimit = float64(n.cfg.SnapshotBytesPerSecond)
	if verified := n.Archive.LastVerified(); verified != nil {
		s.Verified = verified.Time
	}
	if f := n.Standby.Replicator().Status(); f != nil {
		s.FollowedUntil, s.FollowProblem, s.FollowLeftOut = f.Until, f.Problem, f.LeftOut
	}
	return s
}

// copyLags returns the progress of replica moves and of lagging voters, for gossip: a row for each such shard that this
// node leads, with what its slowest replica lacks. It first checks whether there can be any, because Replicas has to
// wait for every core.
func (n *Node) copyLags() []wire.Copy {
	t := n.Topology()
	moves := func(s placement.Shard) bool { return s.MoveStage() == placement.MoveCopying }
	if !slices.ContainsFunc(t.Map.Shards, moves) && !n.reactor.LeadsLagging() {
		return nil
	}
	var copies []wire.Copy
	for _, row := range n.Replicas() {
		s := t.Map.Shard(row.Shard)
		if s == nil {
			continue
		}
		r, ok := s.Replica(row.CatchUp.Member)
		if ok {
			copies = append(copies, wire.Copy{
				Shard: row.Shard, Node: r.Node, Behind: row.CatchUp.Entries, LogBytes: uint64(row.CatchUp.LogBytes),
			})
		}
	}
	slices.SortFunc(copies, func(a, b wire.Copy) int { return int(a.Shard) - int(b.Shard) })
	return copies
}

// isFollower reports whether a reachable node has a replica of a shard that this node leads.
func (n *Node) isFollower(shard katakv.ShardID, node katakv.NodeID) bool {
	s := n.Topology().Map.Shard(shard)
	if s == nil {
		return false
	}
	_, hasReplica := s.ReplicaOn(node)
	leads := slices.ContainsFunc(host{n}.Leading(), func(l wire.Leading) bool { return l.Shard == shard })
	suspects, _ := n.reactor.PeerStates()
	return hasReplica && leads && !slices.Contains(suspects, node)
}

// measureLoad passes this node's cumulative client operations, CPU time and cache misses to package clientaffinity,
// which gossips the resulting load if it has changed. The placement of leaders near their clients depends on it.
func (n *Node) measureLoad(meter *affinity.Meter) {
	s := affinity.Sample{At: clock.Monotonic(), CPU: clock.CPU(), Processors: runtime.GOMAXPROCS(0)}
	reads, writes := n.Traffic()
	for class := range reads.Counts {
		s.Operations += reads.Counts[class] + writes.Counts[class]
	}
	e := n.backend.Load().engine
	s.CacheMisses, s.WaitsForDisk = e.Metrics().CacheMisses, e.WaitsForDisk()
	n.Steering.Measure(meter, s)
}
