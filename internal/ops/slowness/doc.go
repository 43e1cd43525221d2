// Package slowness decides whether a node's disk or network is much slower than those of its peers. A network
// that loses packets or fails repeatedly counts as slow too.
//
// Each node runs a [Detector], which compares the node's own latencies with those in its peers' gossip. The verdict is
// gossiped too, so it takes effect without a write to the slow disk or a change of the cluster map. It affects only
// where leaders and the Sentinel master are placed, never correctness.
//
// # Concurrency
//
// None: the package is pure, and each Detector has one caller.
package slowness
