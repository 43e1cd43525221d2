package feature

// ShardsOnDemand means that nodes report a split point for the load of a cluster with few shards only if a split pays,
// and that a split may carry its reason.
const ShardsOnDemand = Level13
