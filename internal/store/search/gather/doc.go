// Package gather runs a search on all shards of a database. On the client's node, a [Gather] sends each round of a
// request to the shards until their answers cover every slot exactly once. On a shard's leader, [Answer] computes one
// of those answers after the read barrier. Package queries describes the whole path of a search.
//
// # Atomicity
//
// Each shard answers from its own view, so a document that RENAME moves between shards could be seen twice or not at
// all. A search therefore sends each shard a settled index: the newest committed one that its node knows. The shard
// answers only if its view has no cross-shard transaction on the index's documents after that entry; atomicity.go
// explains why that suffices. Without transactions, this takes no further message.
//
//  1. A shard that fails the check returns a newer index, without searching. The node asks again. Shards that have
//     answered only repeat the check.
//  2. After three failures, the node requests a hold: all leaders refuse new participants, and return their indexes
//     once none is prepared. Other writes pass.
//  3. A shard ends its hold as soon as the waiting searches have their engine snapshots, before they index or search
//     anything. Updates of an index therefore take their snapshots first, and run in that order.
//
// The check alone makes the result correct. A hold that expires, or that a split or an election ends, only costs
// another one. The check is conservative (indexer/transactions.go): it fails after a restart, a split or a flush, and
// if one engine commit has both a document and an unrelated transaction.
//
// # Trade-offs
//
// A search after a transaction takes one more round trip. Holds share the queue, the time limits and the rests of
// package pinning, so transactions keep most of the time. Under steady transactions on its documents, which include
// ordered pipelines, a search therefore waits for up to 2 s.
//
// Pins would also order separate writes to different shards. But an index cannot return to an earlier state, and every
// search under writes would have to pause them. A standby cannot hold back its primary, so its searches would starve
// under steady replication.
//
// # Concurrency
//
// The package is pure. A Gather belongs to one goroutine.
package gather
