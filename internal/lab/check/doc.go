// Package check checks what a cluster did. The simulator and the tests with real processes share its checkers. There
// are two kinds, with one checker in each file.
//
// Checkers of a [History], which is what clients sent and received, run once it is complete. They know nothing of the
// cluster. [Linearizable] searches for an order of the operations that explains all replies. [ExactlyOnce] and [Growth]
// check histories that are too long for that, by values from which a reader can tell what happened, and
// [StrictlySerializable] transactions on any number of keys. Reads below LevelStrong are checked by [Sessions],
// [Bounded] and [Eventual]. [Revisions] compares all replies with the index that they claim to reflect. [Cuts] compares
// moments of all shards with what clients knew when they wrote, and [Bank] what several keys hold together.
//
// Checkers of a trace, which only the simulator can follow, are called with events as they happen, and return the first
// violation. They keep small copies of what the cluster did (hashes of entries, terms, votes) and use none of its data,
// so that a mistake there cannot hide itself here. [Elections], [Logs], [Commits], [Durability] and [Progress] check
// each replica; [States], [Snapshots], [Changes] and [Configurations] each shard; [Epochs], [Corruption] and [Bounds]
// each node; [Liveness] the whole cluster after faults. All checkers must get an event before the next one happens.
// [Commits] uses the data of [Logs], and [Changes] that of [Commits]: those must get each event first.
//
// Every checker has a test with a history or trace that is broken in exactly the way that it must find.
//
// # Concurrency
//
// Checkers of traces are plain data for one caller. Checkers of histories may use goroutines, which have ended when
// they return, or soon after if a search ran out of time. [Linearizable] searches one group at a time unless asked for
// more.
package check
