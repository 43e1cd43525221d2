// Package slowness decides whether a node's disk or network is much slower than those of its peers. A network that
// loses packets or fails repeatedly counts as slow too. No election solves this: a slow leader answers every probe, and
// one with a flapping link gets its shards back each time.
//
// Each node runs a [Detector], which compares the node's own latencies with those in its peers' gossip. The verdict is
// gossiped too, so it takes effect without a write to the slow disk or a change of the cluster map. It affects only
// where leaders and the Sentinel master are placed, never correctness.
//
// # Design
//
//   - The comparison is relative: when all nodes are slow, moving leaders does not help.
//   - Scheduling delay is subtracted, because CPU load would follow the leaders.
//   - Packet loss comes from TCP's counters, since round trips hardly show it.
//   - The third outage counts as soon as it begins, so the peers know before they return any leader.
//   - While disk latencies differ, idle nodes write an empty log batch every second, to keep their measurements
//     current.
//   - A leader steps down after two failed transfers. Over a long round trip, a busy shard's transfer always times out.
//
// A restarted node leads again until it is detected anew. Slow disk reads and slow CPUs are not detected. Repeated
// slow-node events indicate a verdict that oscillates.
//
// # Concurrency
//
// None: the package is pure, and each Detector has one caller.
package slowness
