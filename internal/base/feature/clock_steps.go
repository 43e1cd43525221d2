package feature

// ClockSteps allows the log entries that step a shard's expiry time forward or back, and hashes whose field expiry
// times have an offset.
const ClockSteps = Level13
