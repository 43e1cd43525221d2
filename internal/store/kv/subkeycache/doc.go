// Package subkeycache is a shard leader's write-through cache of collection subkeys. It holds complete ranges of
// subkeys, so it answers scans, for which the engine needs an iterator. Results never depend on what is cached: another
// leader may have to repeat a command with the same outcome.
//
// # Concurrency
//
// A [Pool] and all its caches are for one goroutine at a time.
package subkeycache
