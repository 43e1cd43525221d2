package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// Most plans draw from all faults and workloads. Some have a theme: they make a rare situation common, so that bugs
// which show only there are found.

// deposeLeaders makes leaders lose their leadership without knowing it, while clients continue to ask them.
func (p *Plan) deposeLeaders(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	o.Nodes, o.Replicas = pick(rng, 3, 3, 5), 3
	o.Shards = 1 + rng.IntN(3)
	w.Registers, w.Counters, w.Lists, w.Groups = 1+rng.IntN(2), rng.IntN(2), rng.IntN(2), 0
	w.Pipeline, w.Clients = 1, 8+rng.IntN(6)
	w.Readers, w.Loyal = w.Clients/2, 0.3
	w.LargeBytes = 0
	deposing := []string{
		"isolate", "mute", "deaf", "pause", "lag", "partition", "delays", "slow-processor",
		"terminate", "kill",
	}
	p.Faults = drawFaults(rng, kindsNamed(deposing), 2+rng.IntN(4), themeFactor)
	if w.Levels > 0 && chance(rng, 0.6) { // a deposed leader may keep a follower that does not know either
		o.Nodes, o.Replicas, o.Shards = 5, 5, 1
		w.Levels, w.Registers, w.Counters, w.Lists = 0.8, 1, 1, 0
		p.Faults = append(p.Without("partition").Faults, Fault{Name: "partition", Mean: 4 * time.Second})
	}
}

// replaceBySnapshots makes replicas miss more entries than their leaders keep, so that snapshots replace their state.
// In half of these plans that state is tiny.
func (p *Plan) replaceBySnapshots(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	o.WindowBytes = SmallestWindow
	o.Shards = 1 + rng.IntN(4)
	o.Pebble = chance(rng, 0.3)
	o.ChunkBytes = 1 << (7 + rng.IntN(5))
	w.Clients, w.Pipeline, w.Think = 8+rng.IntN(5), 1, 40*time.Millisecond
	w.LargeBytes, w.LargeOneIn = pick(rng, 0, 0, 4<<10), 3
	// requests whose entries a snapshot covers must still get answers
	o.Timeout = between(rng, 3*time.Second, 8*time.Second)
	w.Registers, w.Counters, w.Lists, w.Groups = 1, 2, 2, 0 // counters and lists show entries that are applied twice
	if chance(rng, 0.4) {
		o.Pebble = chance(rng, 0.6)
		w.Sweeping, w.Registers, w.Counters, w.Lists = true, 1+rng.IntN(4), 0, 0
		w.Generation = between(rng, 2*time.Second, 5*time.Second)
	}
	if o.Pebble { // each chunk starts a new search in Pebble: smaller chunks would take minutes
		o.ChunkBytes = max(o.ChunkBytes, 1<<10)
	}
	silencing := []string{"isolate", "deaf", "pause"} // also leaders, whose proposals others then commit
	p.Faults = drawFaults(rng, kindsNamed(silencing), 1+rng.IntN(2), themeFactor)
	replacing := []string{"kill", "power", "cut-pair", "cut-one-way", "flap", "lag", "reset", "delays", "crash-at-sync"}
	p.Faults = append(p.Faults, drawFaults(rng, kindsNamed(replacing), rng.IntN(3), themeFactor)...)
	if chance(rng, 0.6) {
		p.Faults = append(p.Faults, Fault{Name: "corrupt-snapshots", Mean: 4 * time.Second})
	}
}

// restartNodes restarts nodes while messages to their earlier lives are still on their way.
func (p *Plan) restartNodes(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	o.Shards = 1 + rng.IntN(3)
	o.Timeout = between(rng, time.Second, 8*time.Second)
	w.LargeBytes = 0
	w.Loyal, w.Readers, w.Think = pick(rng, 0, 0.5), 0, 40*time.Millisecond
	p.Faults = drawFaults(rng, kindsNamed([]string{"crash-loop", "lag"}), 2, themeFactor)
	others := []string{"kill", "power", "terminate", "crash-at-sync", "delays", "slow-processor", "pause"}
	p.Faults = append(p.Faults, drawFaults(rng, kindsNamed(others), rng.IntN(3), themeFactor)...)
}

// contendedShare is the share of plans for transactions over shards.
const contendedShare = 0.15

// Contend makes transactions over shards hold locks most of the time. Meanwhile replicas restart or get
// snapshots, shards are split, and some messages are so slow that whole transactions overtake them.
func (p *Plan) Contend(rng *rand.Rand) {
	o, w := &p.Options, &p.Workload
	w.Contended, w.Clients, w.Readers, w.Think, w.LargeBytes = true, 3, 0, 200*time.Millisecond, 0
	o.Shards, o.Pebble, o.RequestRetention, o.Capacity = pick(rng, 2, 3, 4), false, 0, Capacity{}
	o.Network = Network{MaxDelay: pick(rng, time.Millisecond, 10*time.Millisecond), Slow: pick(rng, 0.002, 0.01)}
	restarting := []string{"crash-loop", "kill", "terminate", "isolate"}
	// with more faults, few transactions would get as far as their commit
	p.Faults = drawFaults(rng, kindsNamed(restarting), 1+rng.IntN(2), themeFactor)
	if p.Moves.Every > 0 {
		p.Moves.Splits = 6
	}
}

// standAlone makes the cluster one node with one shard, where the batches of a pipeline share a sync. Its disk stalls
// for longer than requests wait. Some of these nodes sync once a second, and others get peers.
func (p *Plan) standAlone(rng *rand.Rand) {
	o := &p.Options
	o.Nodes, o.Replicas, o.Shards, o.Splits = 1, 1, 1, placement.SplitLimits{}
	p.Moves, p.Severed, p.Slow = Moves{}, SeveredNot, SlowNothing
	o.Timeout, o.Disk.Stall = between(rng, 300*time.Millisecond, 1500*time.Millisecond), 0.004
	ending := cacheKeepingFaults
	o.DeferredSyncs = chance(rng, 0.25)
	if !o.DeferredSyncs {
		ending = slices.Concat(cacheKeepingFaults, []string{"power", "crash-at-sync"})
	}
	p.Faults = drawFaults(rng, kindsNamed(ending), 1+rng.IntN(3), themeFactor)
	if !o.DeferredSyncs && chance(rng, 0.3) {
		p.Grow(rng)
	}
}

// cacheKeepingFaults are faults that the page cache survives.
var cacheKeepingFaults = []string{"kill", "terminate", "pause"}

// keepsPageCache reports whether the plan has only such faults.
func (p *Plan) keepsPageCache() bool {
	return !slices.ContainsFunc(p.Faults, func(f Fault) bool { return !slices.Contains(cacheKeepingFaults, f.Name) })
}
