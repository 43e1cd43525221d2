// Package match evaluates a parsed query over the segments of one shard.
//
// For each segment, the query is compiled to a tree of clauses. The most selective clause of a conjunction produces
// candidates and the others only test them, so a broad clause adds little to a selective query.
//
// Scores use [Statistics] of live documents, which add up across shards, and ties are broken by key. Results therefore
// do not depend on shards, segments or deleted documents, except for approximate KNN.
//
// # Concurrency
//
// Calls share no state and do not modify their arguments, so any number may run at once.
package match
