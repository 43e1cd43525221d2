package slowness

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// Interval is the time between two calls of [Detector.Step].
	Interval = time.Second

	// modestBandwidth, in bytes per second, is below that of any healthy disk. The time to transfer a batch at this
	// rate is not counted as latency, so a node is not slow because its shards get large values.
	modestBandwidth = 32 << 20
	// wakeUps is how often a measured operation may wait for a CPU. That time is not held against a node: its load
	// would follow the leaders to the next one.
	wakeUps = 4
	// distanceFactor times the shortest round trip to another zone is considered normal for that distance.
	distanceFactor = 2
)

// Writes sums up the log writes of one interval.
type Writes struct {
	count int
	total time.Duration
}

// Count returns the number of writes.
func (w *Writes) Count() int { return w.count }

// Mean returns their mean duration, less the time that their size explains. There must be a write.
func (w *Writes) Mean() time.Duration { return w.total / time.Duration(w.count) }

// Add records a write of some bytes, including its sync.
func (w *Writes) Add(took time.Duration, bytes int64) {
	w.count++
	w.total += max(0, took-time.Duration(bytes)*time.Second/modestBandwidth)
}

// Merge adds the writes of another log.
func (w *Writes) Merge(other Writes) { w.count, w.total = w.count+other.count, w.total+other.total }

// Sample is what a node has observed in one interval.
type Sample struct {
	Writes Writes
	// SchedulingDelay is how long a runnable goroutine waits for a CPU.
	SchedulingDelay time.Duration
	// Peers are the partners that answer.
	Peers []Peer
	// Outages are those since the node's start.
	Outages liveness.Outages
}

// Peer is a node to compare with.
type Peer struct {
	Node      katakv.NodeID
	OtherZone bool
	// RoundTrip is the mean of this interval; zero if there was none.
	RoundTrip time.Duration
	// Packets are the current counters of the control connections.
	Packets wire.Packets
	// Latency is from the peer's gossip.
	Latency wire.Latency
}

// Detector judges one node. The zero value is ready.
type Detector struct {
	disk, network resource
	loss          loss
	flapping      flapping
	delays        window
	// distances has the shortest round trip so far to each peer in another zone.
	distances map[katakv.NodeID]time.Duration
}

// Step compares this node's latencies, packet loss and outages with those of its peers, once per [Interval]. It returns
// the measurements and the verdicts to gossip, by which leaders are moved off a slow node. If probeDisk is set, the
// caller should make a log write for the next sample, because an outdated measurement could otherwise cause or prolong
// a verdict, here or on a peer.
func (d *Detector) Step(s Sample) (latency wire.Latency, probeDisk bool) {
	d.delays.add(s.SchedulingDelay)
	if s.Writes.count > 0 {
		d.disk.measure(s.Writes.Mean())
	}
	if trip, ok := d.quorumRoundTrip(s.Peers); ok {
		d.network.measure(trip)
	}
	disks, networks := make([]time.Duration, len(s.Peers)), make([]time.Duration, len(s.Peers))
	for i, p := range s.Peers {
		disks[i], networks[i] = p.Latency.Disk.Typical, p.Latency.Network.Typical
	}
	// Time spent waiting for a CPU does not count as slowness: that load would follow the leaders to the next node.
	excused := wakeUps * d.delays.median()
	d.disk.judge(disks, excused)
	d.network.judge(networks, excused)
	d.loss.step(s.Peers)
	d.flapping.step(s.Outages, s.Peers)
	latency = wire.Latency{Disk: d.disk.speed(), Network: d.network.speed(), Reliability: wire.Reliability{
		LossPercent: d.loss.percent, Lossy: d.loss.slow, Outages: d.flapping.recent, Flapping: d.flapping.flaps,
	}}
	return latency, slices.ContainsFunc(disks, d.disk.differsFrom)
}

// quorumRoundTrip returns this node's network latency: the lower median of its round trips to the peers, which is how
// long a leader waits for a quorum. A single slow peer therefore does not make this node look slow. The normal latency
// to other zones is subtracted. ok is false if no round trip was measured.
func (d *Detector) quorumRoundTrip(peers []Peer) (trip time.Duration, ok bool) {
	var trips []time.Duration
	for _, p := range peers {
		if p.RoundTrip > 0 {
			trips = append(trips, max(0, p.RoundTrip-distanceFactor*d.updateDistance(p)))
		}
	}
	if len(trips) == 0 {
		return 0, false
	}
	return lowerMedian(trips), true
}

// updateDistance returns the baseline round trip to a peer, which is due to distance and is no sign of a slow node. For
// a peer in another zone it is the shortest round trip so far, including this one. Within a zone it is zero.
func (d *Detector) updateDistance(p Peer) time.Duration {
	if !p.OtherZone {
		return 0
	}
	if d.distances == nil {
		d.distances = make(map[katakv.NodeID]time.Duration)
	}
	if shortest, known := d.distances[p.Node]; !known || p.RoundTrip < shortest {
		d.distances[p.Node] = p.RoundTrip
	}
	return d.distances[p.Node]
}
