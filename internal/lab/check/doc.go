// Package check checks a complete [History]: what clients sent and received. Its checkers know nothing of the cluster,
// so the simulator and the tests with real processes share them. Checkers that the program does not use are in
// internal/testbed/simcheck.
//
// [Linearizable] searches for an order of the operations that explains all replies. [ExactlyOnce] and [Growth] check
// histories that are too long for that, by values from which a reader can tell what happened. Reads below LevelStrong
// are checked by [Sessions], [Bounded] and [Eventual]. [Revisions] compares all replies with the index that they claim
// to reflect. [Jobs] checks job queues.
//
// Every checker has a test with a history that is broken in exactly the way that it must find.
//
// # Concurrency
//
// Checkers may use goroutines, which have ended when they return, or soon after if a search ran out of time.
// [Linearizable] searches one group at a time unless asked for more.
package check
