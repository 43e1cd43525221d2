package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

// clusterSpecs are the commands that describe the cluster to its clients.
func clusterSpecs() []*Spec {
	return []*Spec{
		{
			Name: "cluster", Arity: -2, Flags: SpecLoading | SpecStale, Group: GroupCluster,
			Syntax: "subcommand [argument ...]", Since: "3.0.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for the cluster", Subcommands: clusterSubcommands(),
		},
		{
			Name: "readonly", Arity: 1, Flags: connectionFlags, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(1)",
			Summary: "Lets the connection read slots that the node only follows, as fresh as at the leader unless " +
				"KATA CONSISTENCY says otherwise",
		},
		{
			Name: "readwrite", Arity: 1, Flags: connectionFlags, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(1)", Summary: "Undoes READONLY",
		},
		{
			Name: "asking", Arity: 1, Flags: connectionFlags, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(1)", Summary: "Has no effect; no node ever answers ASK",
		},
	}
}

// clusterSubcommands are the subcommands of CLUSTER, and those of Redis that operators may try.
func clusterSubcommands() []*Spec {
	specs := []*Spec{
		{
			Name: "info", Arity: 2, Flags: SpecLoading | SpecStale, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(1)", Summary: "Returns the state of the cluster",
		},
		{
			Name: "myid", Arity: 2, Flags: SpecStale, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(1)", Summary: "Returns this node's id in Redis's form",
		},
		{
			Name: "nodes", Arity: 2, Flags: SpecStale, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(N) for N nodes", Summary: "Returns one line for each node",
		},
		{
			Name: "slots", Arity: 2, Flags: SpecStale, Group: GroupCluster,
			Since: "3.0.0", Complexity: "O(N) for N shards",
			Summary: "Returns the nodes that serve each range of slots",
		},
		{
			Name: "shards", Arity: 2, Flags: SpecStale, Group: GroupCluster,
			Since: "7.0.0", Complexity: "O(N) for N shards", Summary: "Returns the slots and nodes of each shard",
		},
		{
			Name: "keyslot", Arity: 3, Flags: SpecLoading | SpecStale, Group: GroupCluster,
			Syntax: "key", Since: "3.0.0", Complexity: "O(N) for a key of N bytes",
			Summary: "Returns the slot of a key",
		},
		{
			Name: "myshardid", Arity: 2, Flags: SpecStale, Group: GroupCluster,
			Since: "7.2.0", Complexity: "O(1)", Summary: "Returns an id of what this node leads, in Redis's form",
		},
		{
			Name: "replicas", Arity: 3, Flags: SpecStale | SpecAdmin, Group: GroupCluster,
			Syntax: "node-id", Since: "5.0.0", Complexity: "O(N) for N nodes",
			Summary: "Returns a line for each node that follows a node, as CLUSTER SHARDS names them",
		},
		{
			Name: "slaves", Arity: 3, Flags: SpecStale | SpecAdmin, Group: GroupCluster,
			Syntax: "node-id", Since: "3.0.0", Complexity: "O(N) for N nodes",
			Summary: "Like CLUSTER REPLICAS",
		},
		{
			Name: "links", Arity: 2, Flags: SpecStale, Group: GroupCluster,
			Since: "7.0.0", Complexity: "O(N) for N nodes", Summary: "Returns this node's connections to the others",
		},
		{
			Name: "count-failure-reports", Arity: 3, Flags: SpecStale | SpecAdmin, Group: GroupCluster,
			Syntax: "node-id", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Returns 1 if this node hears nothing of a node, else 0",
		},
		{
			Name: "getkeysinslot", Arity: 4, Flags: SpecStale, Group: GroupCluster,
			Syntax: "slot count", Since: "3.0.0", Complexity: "O(N) for N keys returned",
			Summary: "Returns keys of a slot, wherever it is led",
		},
		{
			Name: "slot-stats", Arity: -4, Flags: SpecStale, Group: GroupCluster, FeatureLevel: feature.Level11,
			Syntax: "<SLOTSRANGE start-slot end-slot | ORDERBY KEY-COUNT [LIMIT limit] [ASC | DESC]>", Since: "8.2.0",
			Complexity: "O(N) for N keys in the slots", Summary: "Counts the keys of each slot that this node leads",
		},
		{
			Name: "flushslot", Arity: -3, Group: GroupCluster,
			Refusal: "list the keys with CLUSTER GETKEYSINSLOT and delete them with UNLINK",
		},
		{
			Name: "help", Arity: 2, Flags: SpecLoading | SpecStale, Group: GroupCluster,
			Since: "5.0.0", Complexity: "O(1)", Summary: "Lists the subcommands",
		},
	}
	return append(specs, refusedClusterSubcommands()...)
}

func refusedClusterSubcommands() (specs []*Spec) {
	for _, name := range []string{
		"addslots", "addslotsrange", "bumpepoch", "delslots", "delslotsrange", "failover", "flushslots", "forget",
		"meet", "replicate", "reset", "saveconfig", "set-config-epoch", "setslot",
		"cancelslotmigrations", "getslotmigrations", "migrateslots", "migration", "syncslots",
	} {
		specs = append(specs, &Spec{
			Name: name, Arity: -2, Group: GroupCluster, Refusal: "the cluster manages itself; use `katakv cluster`",
		})
	}
	return specs
}

// CountKeys returns the operation that counts the keys of a slot.
func CountKeys(s katakv.Slot) Operation { return New("cluster|countkeysinslot", number(s)) }

var _ = register(&Spec{
	Name: "cluster|countkeysinslot", Syntax: "slot", Arity: 3, Target: TargetSlot,
	Flags: SpecReadOnly | SpecCountsKeys, Group: GroupCluster, Since: "3.0.0",
	Complexity: "O(N) for N keys in the slot", Exec: countKeysInSlot, Options: checkSlot(2),
	Summary: "Counts the keys of a slot, wherever it is led",
})

func countKeysInSlot(tx Tx, args [][]byte) Reply {
	at, _ := ParseInt(args[2])
	n, _ := countKeys(tx, Walk{First: katakv.Slot(at), Last: katakv.Slot(at)})
	return IntReply(n)
}
