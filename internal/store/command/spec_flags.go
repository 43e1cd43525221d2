package command

// SpecFlags are properties of a command. Most are Redis's command flags.
type SpecFlags uint16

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
)

// Has reports whether all flags in want are set.
func (f SpecFlags) Has(want SpecFlags) bool { return f&want == want }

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
