package feature

// PairedLearners lets one move add two replicas to a shard, which become voters together.
const PairedLearners = Level13
