// Package scripts resolves script hashes and function names to source code, because shards execute scripts only by
// source.
//
// # Concurrency
//
// Any goroutine may use a [Cache]. [Cache.Prepare] may wait for the shard that stores scripts and functions.
package scripts
