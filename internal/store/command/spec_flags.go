package command

// SpecFlags are properties of a command. The first nine are Redis's command flags.
type SpecFlags uint64

// The flags.
const (
	// SpecWrite marks a command that may change keys.
	SpecWrite SpecFlags = 1 << iota
	// SpecReadOnly marks a command that reads keys and never changes them.
	SpecReadOnly
	// SpecDenyOOM marks a command that may need more storage.
	SpecDenyOOM
	// SpecAdmin marks a command for operators.
	SpecAdmin
	// SpecLoading marks a command that works before the node has joined a cluster.
	SpecLoading
	// SpecStale marks a command that works while the cluster is unavailable.
	SpecStale
	// SpecFast marks a command that takes constant or logarithmic time.
	SpecFast
	// SpecNoAuth marks a command that works before the client has authenticated.
	SpecNoAuth
	// SpecNoMulti marks a command that is refused between MULTI and EXEC.
	SpecNoMulti
	// SpecCountsKeys marks a command whose cost grows with the number of keys. COMMAND does not show this flag.
	SpecCountsKeys
	// SpecAsksLeader marks a command that asks for something that only a shard's leader knows, and that is not part of
	// the shard's state. Only nodes use such commands.
	SpecAsksLeader
	// SpecDangerous marks a command that may take long or affect all keys. An operator may want to forbid it to users.
	SpecDangerous
	// SpecScript marks a command that executes a script. COMMAND does not show this flag, nor SpecWrite for such a
	// command.
	SpecScript
	// SpecReturnsValues marks a write that may reply with stored values; see [Operation.ReturnsValues].
	SpecReturnsValues
	// SpecNoTouch marks a command that does not update the access statistics of its keys, by which eviction chooses. It
	// reveals nothing of the value, or only holds other commands.
	SpecNoTouch
	// SpecInspects marks a command that reports how a key is stored or used. It implies SpecNoTouch, does not make the
	// key hot, and causes no keymiss event.
	SpecInspects
	// SpecChangesExpiry marks a write of a value that may also change or remove the key's expiry.
	SpecChangesExpiry
	// SpecReplicatesExpiry marks a command by which Redis replicates changes of expiry times, including relative ones.
	SpecReplicatesExpiry
	// SpecReplicatesNothing marks a command that occurs in Redis's replication stream or AOF, but changes no data.
	SpecReplicatesNothing
	// SpecConsumes marks a write that consumer groups need to read a stream.
	SpecConsumes
	// SpecAddsJob marks a write that job queues use although its data type is no queue.
	SpecAddsJob
	// SpecFlushes marks a command that deletes all keys of one or all databases.
	SpecFlushes
	// SpecReadsIndex marks a search command whose reply depends on the indexed keys.
	SpecReadsIndex
	// SpecByHash marks a script command that takes a SHA-1 in place of the source.
	SpecByHash
	// SpecByFunction marks a script command that takes a function's name in place of the source.
	SpecByFunction
	// SpecPublishes marks a command that sends a message to the channel in its first argument.
	SpecPublishes
	// SpecSubscribes marks a command that subscribes to all its arguments.
	SpecSubscribes
	// SpecPatterns marks a pub/sub command whose arguments are patterns.
	SpecPatterns
	// SpecShardChannels marks a pub/sub command that cluster clients route by its channels.
	SpecShardChannels
	// SpecWhileSubscribed marks a command that a RESP2 subscriber may send.
	SpecWhileSubscribed
	// SpecNotQueued marks a command that is handled at once between MULTI and EXEC.
	SpecNotQueued
	// SpecEndsBatch marks a command of the server that later commands of its pipeline must wait for: its reply would
	// show that they have run, or it changes how they are executed or answered. See [Spec.StaysInBatch].
	SpecEndsBatch
	// SpecRunsWhenParsed marks a command that only uses settings of the connection which apply to other commands as
	// those are parsed. It may run before earlier commands of its pipeline, and does not block.
	SpecRunsWhenParsed
	// SpecOpaque marks a container that is a single command in Redis's table, and so has its own flags in COMMAND INFO.
	SpecOpaque
	// SpecWhilePaused marks a command that CLIENT PAUSE does not hold back: it ends the pause, or is the health check
	// of load balancers.
	SpecWhilePaused
	// SpecAfterSync marks a command of the server, or a container, that reads the applied state itself, waits, or has
	// effects beyond its connection and the shards. See [Spec.NeedsDurableWrites].
	SpecAfterSync
)

// Has reports whether all flags in want are set.
func (f SpecFlags) Has(want SpecFlags) bool { return f&want == want }

// StaysInBatch reports whether the server may answer the command without separating the writes around it. That holds
// for those that need no shard, unless they administer the server, authenticate, subscribe, control a transaction, are
// KATA extensions, or have [SpecEndsBatch].
func (s *Spec) StaysInBatch() bool {
	const excluded = SpecAdmin | SpecNoAuth | SpecSubscribes | SpecNotQueued | SpecEndsBatch
	return s.Flags&(SpecStale|excluded) == SpecStale && !s.RunsOnShards() && s.Group != GroupKata
}

// NeedsDurableWrites reports whether the server may begin the command only once the earlier writes of its pipeline are
// durable. That holds for changes of indexes, administrative commands that need the shards, and with [SpecAfterSync].
func (s *Spec) NeedsDurableWrites() bool {
	return s.Group == GroupSearch && s.Flags.Has(SpecWrite) || s.Flags&(SpecAdmin|SpecStale) == SpecAdmin ||
		s.Flags.Has(SpecAfterSync) || s.Parent() != nil && s.Parent().Flags.Has(SpecAfterSync)
}

// Group is the chapter of Redis's documentation that a command belongs to.
type Group string

// The groups.
const (
	GroupString      Group = "string"
	GroupBitmap      Group = "bitmap"
	GroupHyperLogLog Group = "hyperloglog"
	GroupHash        Group = "hash"
	GroupSet         Group = "set"
	GroupList        Group = "list"
	GroupSortedSet   Group = "sorted-set"
	GroupGeo         Group = "geo"
	GroupStream      Group = "stream"
	GroupJSON        Group = "json"
	GroupBloom       Group = "bf"
	GroupSearch      Group = "search"
	GroupKeyspace    Group = "generic"
	GroupConnection  Group = "connection"
	GroupServer      Group = "server"
	GroupCluster     Group = "cluster"
	GroupKata        Group = "kata"

	GroupTransactions Group = "transactions"
	GroupScripting    Group = "scripting"
	GroupPubSub       Group = "pubsub"
)
