package feature

// DiskReserve adds the reserve of a nearly full disk to gossip, so that leaders throttle deletions and evict for the
// disks of their followers.
const DiskReserve = Level13
