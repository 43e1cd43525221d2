// Package standby replicates a primary cluster to a standby cluster as key patches, cut by cut. It holds the decisions
// of both sides. Package link connects them over HTTP. See docs/decisions/0048.
//
// On the primary, [SendChanges] takes a cut in which no cross-shard transaction is open, and converts the shards'
// histories up to it. [SendCopy] converts an engine snapshot of one shard, for the base copy.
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
// # Concurrency
//
// The package is pure. It reaches clusters only through [Cluster], [Primary] and [Source], whose calls may block. An
// Applier belongs to one goroutine.
package standby
