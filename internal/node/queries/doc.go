// Package queries is a node's interface to search. It reads and changes index definitions, passes them to the node's
// indexer, sends searches to the shards, and executes the tasks of the shards that the node leads.
//
// # Definitions
//
// Once FT.CREATE returns, every node must know the index, and a restore point must have the indexes of its instant. So
// all definitions and aliases are fields of one hash (package definitions), which logs, archives and standbys carry
// like any key. The cluster map would not do, because it is not part of a restore point. A change is a compare-and-swap
// on a random stamp in the hash. An altered index exists twice during its rebuild.
//
// Each command checks its node's copy against that stamp by one strong read, so every FT command needs the shard of
// slot 16383. A lease would save the read, but nodes could disagree during a change. A script cannot wait for that
// read, so its node attaches the definitions beforehand.
//
// # Searches
//
// A search sees every acknowledged write while shards split, move and fail over. It asks each shard's leader:
//
//  1. The leader passes a read barrier, and waits for earlier transaction participants, which may be acknowledged
//     already.
//  2. If a document has expired since the last entry, the shard first logs its time. Otherwise the next leader could
//     return the document again.
//  3. The answer names its slots, because the cluster map may be behind or ahead of a split. Missing slots are
//     requested again.
//  4. The leader checks that its view has no transaction that another shard's view may lack: see package gather.
//
// After 5 ms, a search moves to a second queue, so that slow ones block neither quick ones nor the cores.
//
// A query reserves its memory limit from the account of its client's node before it asks the shards. If the result is
// larger, it waits for a higher limit and runs again. Each shard reserves what it holds from the budget for long reads.
// No holder of that budget waits for another node, so nodes cannot deadlock.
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
