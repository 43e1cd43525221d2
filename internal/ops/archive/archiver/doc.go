// Package archiver writes the changes of the shards that a node leads to the cluster's archive, and copies whole shards
// now and then.
//
//	a := archiver.New(archiver.Config{Archive: archive, Source: node, Every: time.Second, ...})
//	a.Run(ctx)
//
// # How it works
//
// Every second, or at the configured interval, the new entries in a shard's history of changes ([history.Read]) are
// stored as one change object. Sixty small objects are then merged into one, by reading the history again, and only
// then may the node trim its history. Merging keeps an archive at a few thousand objects a day for each shard. A shard
// gets a new base copy if no copy connects to its change objects, if its changes since the last copy take more space
// than that copy, and once a day.
//
// The archiver sees only the objects on the timelines that lead to a shard's present state, so after a rollback it
// continues where the timelines diverge. Every [ProbeInterval] it checks that the store still has the shard. If not, it
// reports the loss and stores what is missing.
//
// What a shard needs next is decided by [state], which does nothing itself.
//
// # Guarantees
//
//   - After a failover the new leader continues where the change objects in the store end. Two leaders may write at a
//     time: the changes are the same.
//   - A store that fails or stalls delays nothing but the archive. The node bounds the history; if that goes on without
//     the archive, a new copy comes first and the objects continue from there.
//   - At any time, the newest complete copy and the change objects after it give the state of the shard up to the last
//     object, unless changes were lost to that bound.
//   - A merge deletes an object only after a larger one with all its changes is stored, so a crash leaves no gap.
//   - Memory: one change object for each of [maxWriters], and one chunk of a copy.
//
// # Concurrency
//
// Run blocks until its context has ended, and so have all its goroutines. Other methods may be called from any
// goroutine.
//
//	goroutine   owner   receives                        ends
//	writer      Run     one shard, whose state it owns  after its objects, or the first failure
//	checker     Run     one shard, in a writer's place  after one probe or audit
//	copier      Run     one shard to copy               after the copy, or the first failure
package archiver
