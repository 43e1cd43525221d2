// Package archiver writes the changes of the shards that a node leads to the cluster's archive, and copies whole shards
// now and then.
//
//	a := archiver.New(archiver.Config{Archive: archive, Source: node, Every: time.Second, ...})
//	a.Run(ctx)
//
// # How it works
//
// Every second, or as often as is asked for, a shard with new entries gets a piece of its history of changes
// ([kv.ReadHistory]). After sixty small pieces one takes their place, and only then may the node trim its history: that
// second reading keeps an archive at some thousand objects a day for each shard. A shard is copied if it has no copy
// from which its pieces continue, if its changes since then take more room than the copy, and once a day.
//
// The archiver sees only the objects on the timelines that lead to a shard's present state, so after a rollback it
// continues where the timelines part. Every [ProbeInterval] it checks that the store still has the shard. If not, it
// reports the loss and stores what is missing.
//
// What a shard needs next is decided by [state], which does nothing itself.
//
// # What it promises
//
//   - After a failover the new leader continues where the pieces in the store end. Two leaders may write at a time: the
//     changes are the same.
//   - A store that fails or stalls delays nothing but the archive. The node bounds the history; if that goes on without
//     the archive, a new copy comes first and the pieces continue from there.
//   - At any time, the newest complete copy and the pieces behind it give the state of the shard up to the last piece,
//     unless changes were lost to that bound.
//   - A merge deletes a piece only after a larger one with all its changes is stored, so a crash leaves no gap.
//   - Memory: one piece for each of [maxWriters], and one part of a copy.
//
// # Concurrency
//
// Run blocks until its context has ended, and so have all its goroutines. Other methods may be called from any
// goroutine.
//
//	goroutine   owner   receives                        ends
//	writer      Run     one shard, whose state it owns  after its pieces, or the first failure
//	checker     Run     one shard, in a writer's place  after one probe or audit
//	copier      Run     one shard to copy               after the copy, or the first failure
package archiver
