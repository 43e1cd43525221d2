package catalog

import (
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// The commands that describe the cluster to its clients.
var _ = serverCommands.Add(&command.Spec{
	Name: "cluster", Arity: -2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupCluster,
	Syntax: "subcommand [argument ...]", Since: "3.0.0", Complexity: "depends on the subcommand",
	Summary: "Groups the commands for the cluster", Subcommands: clusterSubcommands(),
}, &command.Spec{
	Name: "readonly", Arity: 1, Flags: connectionFlags, Group: command.GroupCluster, Since: "3.0.0", Complexity: "O(1)",
	Summary: "Lets the connection read slots that the node only follows, as fresh as at the leader unless " +
		"KATA CONSISTENCY says otherwise",
}, &command.Spec{
	Name: "readwrite", Arity: 1, Flags: connectionFlags, Group: command.GroupCluster,
	Since: "3.0.0", Complexity: "O(1)", Summary: "Undoes READONLY",
}, &command.Spec{
	Name: "asking", Arity: 1, Flags: connectionFlags, Group: command.GroupCluster,
	Since: "3.0.0", Complexity: "O(1)", Summary: "Has no effect; no node ever answers ASK",
})

// clusterSubcommands are the subcommands of CLUSTER, and those of Redis that operators may try.
func clusterSubcommands() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "info", Arity: 2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupCluster,
			Since: "3.0.0", Complexity: "O(1)", Summary: "Returns the state of the cluster",
		},
		{
			Name: "myid", Arity: 2, Flags: command.SpecStale, Group: command.GroupCluster,
			Since: "3.0.0", Complexity: "O(1)", Summary: "Returns this node's id in Redis's form",
		},
		{
			Name: "nodes", Arity: 2, Flags: command.SpecStale, Group: command.GroupCluster,
			Since: "3.0.0", Complexity: "O(N) for N nodes", Summary: "Returns one line for each node",
		},
		{
			Name: "slots", Arity: 2, Flags: command.SpecStale, Group: command.GroupCluster,
			Since: "3.0.0", Complexity: "O(N) for N shards",
			Summary: "Returns the nodes that serve each range of slots",
		},
		{
			Name: "shards", Arity: 2, Flags: command.SpecStale, Group: command.GroupCluster,
			Since: "7.0.0", Complexity: "O(N) for N shards", Summary: "Returns the slots and nodes of each shard",
		},
		{
			Name: "keyslot", Arity: 3, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupCluster,
			Syntax: "key", Since: "3.0.0", Complexity: "O(N) for a key of N bytes",
			Summary: "Returns the slot of a key",
		},
		{
			Name: "myshardid", Arity: 2, Flags: command.SpecStale, Group: command.GroupCluster,
			Since: "7.2.0", Complexity: "O(1)", Summary: "Returns an id of what this node leads, in Redis's form",
		},
		{
			Name: "replicas", Arity: 3, Flags: command.SpecStale | command.SpecAdmin, Group: command.GroupCluster,
			Syntax: "node-id", Since: "5.0.0", Complexity: "O(N) for N nodes",
			Summary: "Returns a line for each node that follows a node, as CLUSTER SHARDS names them",
		},
		{
			Name: "slaves", Arity: 3, Flags: command.SpecStale | command.SpecAdmin, Group: command.GroupCluster,
			Syntax: "node-id", Since: "3.0.0", Complexity: "O(N) for N nodes",
			Summary: "Like CLUSTER REPLICAS",
		},
		{
			Name: "links", Arity: 2, Flags: command.SpecStale, Group: command.GroupCluster,
			Since: "7.0.0", Complexity: "O(N) for N nodes", Summary: "Returns this node's connections to the others",
		},
		{
			Name: "count-failure-reports", Arity: 3, Flags: command.SpecStale | command.SpecAdmin,
			Group: command.GroupCluster, Syntax: "node-id", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Returns 1 if this node hears nothing of a node, else 0",
		},
		{
			Name: "getkeysinslot", Arity: 4, Flags: command.SpecStale, Group: command.GroupCluster,
			Syntax: "slot count", Since: "3.0.0", Complexity: "O(N) for N keys returned",
			Summary: "Returns keys of a slot, wherever it is led",
		},
		{
			Name: "slot-stats", Arity: -4, Flags: command.SpecStale, Group: command.GroupCluster,
			FeatureLevel: feature.Level11,
			Syntax:       "<SLOTSRANGE start-slot end-slot | ORDERBY KEY-COUNT [LIMIT limit] [ASC | DESC]>", Since: "8.2.0",
			Complexity: "O(N) for N keys in the slots", Summary: "Counts the keys of each slot that this node leads",
		},
		{
			Name: "flushslot", Arity: -3, Group: command.GroupCluster,
			Refusal: "list the keys with CLUSTER GETKEYSINSLOT and delete them with UNLINK",
		},
		{
			Name: "help", Arity: 2, Flags: command.SpecLoading | command.SpecStale, Group: command.GroupCluster,
			Since: "5.0.0", Complexity: "O(1)", Summary: "Lists the subcommands",
		},
	}
	return append(specs, refusedClusterSubcommands()...)
}

func refusedClusterSubcommands() (specs []*command.Spec) {
	for _, name := range []string{
		"addslots", "addslotsrange", "bumpepoch", "delslots", "delslotsrange", "failover", "flushslots", "forget",
		"meet", "replicate", "reset", "saveconfig", "set-config-epoch", "setslot",
		"cancelslotmigrations", "getslotmigrations", "migrateslots", "migration", "syncslots",
	} {
		specs = append(specs, &command.Spec{
			Name: name, Arity: -2, Group: command.GroupCluster,
			Refusal: "the cluster manages itself; use `katakv cluster`",
		})
	}
	return specs
}
