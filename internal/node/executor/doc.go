// Package executor executes commands that need keys of several shards at once and cannot be divided among them:
// scripts, RENAME, SINTERSTORE, MOVE, SWAPDB, and transactions or pipelines that contain one.
//
// Requests with common keys queue in one [Lane]. The lane executes those that wait as a group:
//
//	reserve   after conflicts, delay other writers of the contended keys, or of whole shards
//	inquire   look up request ids, and watched keys that were absent
//	run       execute the members in turn on a workspace, and fetch what local replicas lack, or listings
//	commit    write key patches in one transaction that validates all reads; without changes, only validate
//
// A group that fails validation runs again, at a scheduled time if its keys keep expiring.
// docs/decisions/0055-cross-shard-executor.md has the reasons.
//
// The package only decides. Its [Host], a node or the simulator, supplies clocks and replicas, and executes the batches
// that [Lane.Next] returns.
//
// # Concurrency
//
// Any goroutine may call the methods of an [Executor], which guards its queues with the lock that it is given. One
// goroutine at a time drives a Lane. Commands run on that goroutine, outside the lock.
package executor
