// Package scriptsource resolves script hashes and function names to source code, because shards execute scripts only by
// source. For FT.INFO, it also attaches the definitions of search indexes.
//
// # Concurrency
//
// Any goroutine may use a [Cache]. [Cache.Prepare] may wait for the shard that stores scripts, functions and index
// definitions, and for other nodes.
package scriptsource
