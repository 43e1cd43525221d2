// Package gather runs a search on all shards of a database. On the client's node, a [Gather] sends each round of a
// request to the shards until their answers cover every slot exactly once. On a shard's leader, [Answer] computes one
// of those answers after the read barrier. See docs/decisions/0079.
//
// # Concurrency
//
// The package is pure. A Gather belongs to one goroutine.
package gather
