package feature

// RequestSequences lets a shard store only the latest request of each sequence of request ids; see package requestid.
const RequestSequences = Level13

// PartReplyLimit applies the reply limit of a cross-shard transaction with a request id to its replies, instead of to
// what its commands read. An older leader could not apply a part that was accepted that way.
const PartReplyLimit = Level13
