// Package simcheck has the checkers that only simulations and tests use. Those that ship in the program are in package
// check.
//
// Trace checkers are called with events as they happen, and return the first violation. They keep small copies of what
// the cluster did (hashes of entries, terms, votes) and use none of its data, so that a mistake there cannot hide
// here. [Elections], [Logs], [Commits], [Durability] and [Progress] check each replica; [States], [Snapshots],
// [Changes] and [Configurations] each shard; [Epochs], [Corruption] and [Bounds] each node; [Liveness] the whole
// cluster after faults. All checkers must get an event before the next one happens. [Commits] uses the data of [Logs],
// and [Changes] that of [Commits]: those must get each event first.
//
// History checkers run at the end. [StrictlySerializable] checks transactions on any number of keys, [Bank] the total
// of several keys, [Streams] entries and consumer groups, [Succession] shard splits, [Cuts] restore points, and
// [Searches] the results of searches.
//
// Every checker has a test with a history or trace that is broken in exactly the way that it must find.
//
// # Concurrency
//
// Checkers are plain data for one caller.
package simcheck
