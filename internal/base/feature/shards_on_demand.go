package feature

// ShardsOnDemand means that nodes report a split point for the load of a cluster with few shards only if a split pays,
// that a split may carry its reason, and that a large shard may store more request ids.
const ShardsOnDemand = Level13
