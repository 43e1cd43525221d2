package wire

import "github.com/katakv/katakv"

const (
	// softPayloadBytes is the size at which a batch of Raft messages continues in another frame, so that the size of a
	// frame does not grow with the number of shards.
	softPayloadBytes = 1 << 20

	// sharedEntryBytes is the size from which the data of a log entry is not copied into a frame, nor out of it. The
	// messages before it in its frame are smaller, so it keeps little else in memory.
	sharedEntryBytes = 2 * softPayloadBytes

	// MaxPayloadBytes bounds a frame's payload: one Raft entry of the largest size behind smaller messages, or one
	// forward with the largest command, and the other fields around it. A longer one is refused before anything is
	// allocated, also by nodes of earlier releases: their limit is the same.
	MaxPayloadBytes = katakv.MaxEntryBytes + softPayloadBytes + 64<<10

	// MaxHelloBytes bounds the first frame of a connection, which comes from an unknown sender.
	MaxHelloBytes = 16 << 10

	// MaxForwardOperations bounds the operations of one Forward and the replies to it, because each takes several times
	// its encoded size when it is decoded.
	MaxForwardOperations = 1 << 16

	// maxBatchItems bounds the Raft messages of one frame. It is more than fit into softPayloadBytes.
	maxBatchItems = 1 << 18

	// maxRaftElements bounds the entries and nested messages of one Raft message, each of which takes some fifty times
	// its smallest encoding when it is decoded.
	maxRaftElements = 1 << 18

	// maxRaftDepth bounds nested protobuf messages: a message in a message, its snapshot, the snapshot's
	// metadata, their configuration, and one to spare.
	maxRaftDepth = 6

	// maxTextBytes bounds error sentences, addresses and other texts; longer ones are cut when encoded.
	maxTextBytes = 4 << 10
)
