// Package standby replicates a primary cluster to a standby cluster as key patches, cut by cut. It holds the decisions
// of both sides. Package link connects them over HTTP.
//
// On the primary, [SendChanges] takes a cut in which no cross-shard transaction is open, and converts the shards'
// histories up to it. [SendCopy] converts an engine snapshot of one shard, for the base copy. The standby requests a
// cut once a second, and the primary keeps no state for it.
//
// On the standby, an [Applier] does one [Applier.Step] after the other:
//
//	stage     store each batch in the standby's internal database, together with the cursors after it
//	commit    store that the staged batches end at a cut; this closes the read fence
//	apply     send every shard its steps of each batch
//	finish    delete the batches, and open the fence
//
// [Promote] ends replication. [Freeze], [HandOver] and [PrepareDemotion] reverse it.
//
// # Guarantees
//
//   - The [State] changes only by compare-and-swap, so all appliers see one sequence of batches, however many run.
//   - A shard applies each step once and in order: it stores its position in the entry that applies the step.
//   - While [State.Instant] is set, [Promote] leaves exactly the data that the primary had at that instant.
//   - A read between two equal, open values of the fence has seen one cut. See [Fence].
//   - Nothing is applied from another cluster, or from a primary that was rolled back, until an operator accepts it.
//
// # Design
//
// Log entries cannot be shipped as they are: the clusters have different shards, and entries name subkeys by log
// indexes, which would collide with the standby's own. Staging lets any node finish a committed cut without the
// primary. A transaction for each cut would need no staging, but a cut after a network partition does not fit into a
// log entry. Cuts with open transactions would pause nothing, but entries merge writes, so a participant could not be
// added later. As a result, the primary drains its cross-shard transactions once a second, and the standby writes every
// change twice and stages on one shard.
//
//   - The standby's expiry sweep is off, because the primary may have extended a TTL.
//   - The base copy overwrites keys and then deletes older ones, so old keys stay readable.
//   - The standby learns the primary's nodes from /v1/cluster, but only over a direct connection: advertised addresses
//     would bypass a tunnel and its encryption.
//   - If the primary's cluster id or timelines change, the standby stops, because a new base copy could delete the only
//     copy of acknowledged writes.
//
// # Switchover
//
// A switchover reverses replication where both clusters are equal, so it needs no base copy. Patches apply in both
// directions, because a standby keeps the primary's names for subkeys. Each step can be repeated (handover.go):
//
//  1. The primary tests the reverse link, so wrong addresses and passwords show before clients are affected.
//  2. It is frozen: read-only, and without expiry, since the new primary may extend a TTL. It returns its positions and
//     an id of this freeze.
//  3. The standby reaches those positions and is promoted. It stores its own positions with that id.
//  4. The old primary replicates from there. If it was thawed meanwhile, the id differs, and it needs a base copy.
//
// Demoting first would briefly make each cluster the other's standby. A lost primary needs a base copy: undoing only
// its unreplicated writes would take old values, which histories do not keep.
//
// # Concurrency
//
// The package is pure. It reaches clusters only through [Cluster], [Primary] and [Source], whose calls may block. An
// Applier belongs to one goroutine.
package standby
