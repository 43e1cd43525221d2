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
// # Concurrency
//
// A *Map is immutable once built: goroutines may share it. To change it, make another.
package placement
