// Package history checks that sharding changes no result: one server that runs each connection's commands in order must
// explain what concurrent clients of a real cluster have seen.
//
// A workload is a series of short rounds. Each round has a few new keys, unique values and its own history, so the
// search for an order stays cheap although the model is the whole database. Meanwhile shards are split and leaders
// move. A seed repeats the commands and selects the cluster, but does not repeat the timing.
//
// The checkers of internal/lab/check take long histories instead, and divide them by key. They therefore cannot model
// listings, flushes, blocked clients or a pause.
//
// Three further tests cover what is built on revisions: that they rise, that the tokens of a lock stay in order, and that
// watchers converge. The last two run while a node is killed, hangs or is partitioned.
//
// # Concurrency
//
// There are only tests. A cluster runs one round at a time, with a goroutine for each client and one for the faults. Each
// contender for the lock and each watcher has a goroutine, and the test's own injects their faults.
package history
