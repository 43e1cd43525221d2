// Package placement holds the cluster map and decides where replicas and leaders belong. All its functions are pure.
//
// The map (nodes, shards, slot ranges, replicas, settings, epoch) is the state of the meta shard. [Bootstrap] makes the
// first one. [Map.Apply] applies a [Change] and adds one to the epoch. The same map and change must always give the
// same result: today's log entries hold the new map, but every replica applies the changes in those of older releases
// itself.
//
// A shard's replicas change by moves, one at a time; each move takes several changes of the map, which
// docs/internals/protocols.md lists. The controller calls these functions after every change, and proposes what they
// return, until all return nothing:
//
//	PlanCancels(m)            // cancel moves that are no longer wanted
//	PlanMoves(m, measured)    // begin moves, the most urgent first; see also PairAdditions
//	PlanLeaders(m)            // choose the leaders of shards; then PlanLeadersByLoad
//	PlanLevel(m)              // raise the feature level to what all nodes support
//
// [Summarize] describes a plan to operators. [SettingTable] defines the settings that they can change.
//
// A map that [Decode] or [Map.Apply] has returned is valid: every slot belongs to exactly one shard, and the replicas
// of a shard are on distinct known nodes. Maps and changes travel as JSON, versioned by [MapVersion]. Unknown fields
// are refused, so a new field may be used only once [Map.FeatureLevel] says that all nodes know it.
//
// Other packages agree on changes (the meta shard), distribute maps (node), and know which replicas lead at the moment
// (router).
//
// # Placement by bytes
//
// Replica counts say little if hash tags make shards unequal, or disks differ. A rebuild that ignores free space turns
// the loss of one node into full disks on all others. So nodes gossip their disks, and the planner takes these
// measurements.
//
//   - While shards and disks are alike, a minimum-cost flow places replicas exactly.
//   - Otherwise a greedy packing repairs, relieves disks that are short of space, and evens out their utilization.
//   - Every move must fit. One that is needed and fits nowhere waits, and is reported. A shard with two replicas and
//     working disks is better than three full disks.
//   - Capacities are continuous, and a tolerance keeps similar disks equal. Weights in coarse steps would have to be
//     stored, or flip at each boundary. A cluster whose data does not change must show no even-disks moves.
//   - Only leaders follow load. Moving replicas would copy data for a condition that changes within minutes.
//
// The packing is not optimal. Nodes that hold one very large shard give up all others, and so take less of their load.
// Sizes exclude search indexes and history, which only the free space reveals. Nodes that share one file system each
// count all its free space.
//
// # Concurrency
//
// A *Map is immutable once built: goroutines may share it. To change it, make another.
package placement
