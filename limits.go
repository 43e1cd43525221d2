package katakv

import "time"

// SlotCount is the number of slots of Redis Cluster. It cannot change: clients compute slots themselves.
const SlotCount = 16384

// Limits on what clients may send. A command over a limit is refused, and changes nothing.
const (
	// MaxKeyBytes bounds a key: indexes, logs and iterators hold keys, and long ones slow down all clients.
	MaxKeyBytes = 64 << 10

	// MaxValueBytes is the highest value limit that can be configured: one Raft entry and one frame between nodes hold
	// a whole value, and both must fit into memory.
	MaxValueBytes = 64 << 20

	// DefaultMaxValueBytes is the value limit of clusters that releases up to feature level 14 have created by default.
	// Newer ones have MaxValueBytes. An entry of 8 MiB is replicated in well under a second even on a slow network.
	DefaultMaxValueBytes = 8 << 20

	// MaxCommandArgs bounds the arguments of one command: large enough for every real MSET, small enough
	// that "*9000000000" is refused before anything is allocated.
	MaxCommandArgs = 1 << 20

	// MaxReplyBytes bounds the values that the reads of one pipeline fetch from one shard at a time: the node holds
	// them in memory until it sends the first. A single value may be larger, and a small node takes less.
	// Reads beyond the limit are repeated once the replies before them are sent.
	MaxReplyBytes = 8 << 20

	// MaxCommandBytes bounds one command, all arguments together: a value of the largest size and its key.
	MaxCommandBytes = MaxValueBytes + MaxKeyBytes + 4096

	// MaxEntryBytes bounds an entry of a shard's log: the changes of the largest command, and what is written beside
	// them. Every entry fits into a message between nodes, a snapshot and an object of an archive.
	MaxEntryBytes = MaxCommandBytes + 960<<10
)

// Limits on requests with an id, whose replies are stored so that retries are safe; see
// docs/decisions/0020-request-ids.md.
const (
	// MaxRequestIDBytes bounds a request id: enough for any UUID or hash in text, and little to store.
	MaxRequestIDBytes = 128

	// DefaultRequestRetention is how long a request is remembered: far longer than any client should retry, and short
	// enough that a shard has capacity for all requests of that time.
	DefaultRequestRetention = 10 * time.Minute

	// MinRequestRetention and MaxRequestRetention bound the setting: most retries come later than a second, and a shard
	// has no capacity for the requests of more than a day.
	MinRequestRetention = time.Second
	MaxRequestRetention = 24 * time.Hour

	// MaxRememberedReplyBytes bounds the reply that is stored with a request. Only commands that return the value that
	// they replace can have a larger reply; with a request id such a command is refused.
	MaxRememberedReplyBytes = 64 << 10

	// MaxRememberedBytes bounds the ids and replies that one shard stores. At the default retention that is enough for
	// some 3,000 requests per second, and snapshots are still sent quickly. The Go client's own ids take space
	// only for its writes in flight. With shards on demand, a shard stores this much for each twelfth of the slots.
	MaxRememberedBytes = 256 << 20
)

// Limits on the cluster's shape.
const (
	// MaxReplicas is the largest replication factor: beyond five, a quorum costs more than it protects.
	MaxReplicas = 5

	// MaxNodes bounds the cluster map, which every node holds in memory.
	MaxNodes = 1024

	// MaxShards is one shard for each slot.
	MaxShards = SlotCount
)

// Timeouts that users can see.
const (
	// DefaultRequestTimeout is how long a request may wait for a leader or a quorum before the client gets an error:
	// longer than any failover, shorter than a user's patience.
	DefaultRequestTimeout = 5 * time.Second
)
