// Package queries is a node's interface to search. It reads and changes index definitions, passes them to the node's
// indexer, sends searches to the shards, and executes the tasks of the shards that the node leads. See
// docs/decisions/0079.
//
// # Concurrency
//
// Any goroutine may use a [Service]. [Service.Run] executes local tasks on the caller's goroutine, and starts further
// ones for remote shards and idle CPUs. [Service.Maintain] returns only after the last task has ended.
//
// A task reserves its results from [Config.Memory]. It waits for that only while it has no turn of the scheduler.
//
// Service.changing is taken before Service.loading. Both are held while the shard with the definitions answers.
// Service.defining is held while the indexer is called.
package queries
