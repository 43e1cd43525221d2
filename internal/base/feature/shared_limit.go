package feature

// SharedLimit adds a size limit for all databases together to the cluster map, and the sizes of shards to gossip.
const SharedLimit = Level13
