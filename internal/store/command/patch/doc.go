// Package patch has the formats that carry values of any type without interpreting them: a [Patch] repeats a change on
// another shard or cluster, and a [Chunk] is a section of a collection in a backup.
//
// # Concurrency
//
// Package state is immutable after initialization.
package patch
