// Package quota decides which shards evict when all databases together exceed their shared size limit.
//
// Each leader publishes its [Usage], and computes its own [Excess] from those of the others. The largest databases give
// way first, down to a common level. Within the sharded database, so do the shards with the most bytes per slot. A
// shard that has reached its level evicts no further, so outdated reports cannot make several shards free the same
// bytes. docs/decisions/0085-small-caches.md has the reasons.
//
// # Concurrency
//
// The package has only values and pure functions.
package quota
