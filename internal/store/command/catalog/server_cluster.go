package catalog

import "github.com/katakv/katakv/internal/store/command"

// The commands that describe the cluster to its clients.
var _ = clusterCommands.Add(
	command.ContainerSpec("cluster", anyState, "3.0.0", "Groups the commands for the cluster", clusterSubcommands()...),
	command.ServerSpec("readonly", 1, connectionFlags|command.SpecEndsBatch, "", "3.0.0", "O(1)",
		"Lets the connection read slots that the node only follows, as fresh as at the leader unless "+
			"KATA CONSISTENCY says otherwise").With(command.Spec{ACL: "@fast @connection"}),
	command.ServerSpec("readwrite", 1, connectionFlags|command.SpecEndsBatch,
		"", "3.0.0", "O(1)", "Undoes READONLY").
		With(command.Spec{ACL: "@fast @connection"}),
	command.ServerSpec("asking", 1, connectionFlags, "", "3.0.0", "O(1)",
		"Has no effect; no node ever answers ASK").With(command.Spec{ACL: "@fast @connection"}))

// clusterSubcommands returns the rows for the subcommands of CLUSTER: those that describe the topology to clients, and
// refusals for the Redis Cluster administration commands that operators may try.
func clusterSubcommands() []*command.Spec {
	specs := []*command.Spec{
		command.ServerSpec("info", 2, anyState, "", "3.0.0", "O(1)", "Returns the state of the cluster").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("myid", 2, command.SpecStale, "", "3.0.0", "O(1)",
			"Returns this node's id in Redis's form"),
		command.ServerSpec("nodes", 2, command.SpecStale, "", "3.0.0", "O(N) for N nodes",
			"Returns one line for each node").With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("slots", 2, command.SpecStale, "", "3.0.0", "O(N) for N shards",
			"Returns the nodes that serve each range of slots").With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("shards", 2, command.SpecStale, "", "7.0.0", "O(N) for N shards",
			"Returns the slots and nodes of each shard").With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("keyslot", 3, anyState, "key", "3.0.0", "O(N) for a key of N bytes",
			"Returns the slot of a key"),
		command.ServerSpec("myshardid", 2, command.SpecStale, "", "7.2.0", "O(1)",
			"Returns an id of what this node leads, in Redis's form").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("replicas", 3, command.SpecStale|command.SpecAdmin, "node-id", "5.0.0", "O(N) for N nodes",
			"Returns a line for each node that follows a node, as CLUSTER SHARDS names them").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("slaves", 3, command.SpecStale|command.SpecAdmin, "node-id", "3.0.0", "O(N) for N nodes",
			"Like CLUSTER REPLICAS").With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("links", 2, command.SpecStale, "", "7.0.0", "O(N) for N nodes",
			"Returns this node's connections to the others").With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("count-failure-reports", 3, command.SpecStale|command.SpecAdmin, "node-id", "3.0.0", "O(1)",
			"Returns 1 if this node hears nothing of a node, else 0").
			With(command.Spec{Tips: "nondeterministic_output"}),
		command.ServerSpec("getkeysinslot", 4, command.SpecStale|command.SpecEndsBatch,
			"slot count", "3.0.0", "O(N) for N keys returned",
			"Returns keys of a slot, wherever it is led").With(command.Spec{Tips: "nondeterministic_output"}),
		{
			Name: "slot-stats", Arity: -4, Flags: command.SpecStale | command.SpecEndsBatch,
			Syntax:     "<SLOTSRANGE start-slot end-slot | ORDERBY KEY-COUNT [LIMIT limit] [ASC | DESC]>",
			Since:      "8.2.0",
			Complexity: "O(N) for N keys in the slots", Tips: "nondeterministic_output request_policy:all_shards",
			Summary: "Counts the keys of each slot that this node leads",
		},
		{
			Name: "flushslot", Arity: -3,
			Refusal: "list the keys with CLUSTER GETKEYSINSLOT and delete them with UNLINK",
		},
		command.HelpSpec("5.0.0"),
	}
	return append(specs, refusedClusterSubcommands()...)
}

// refusedClusterSubcommands returns rows for the subcommands that administer a Redis Cluster by hand. They exist so
// that the error names the alternative, instead of reporting an unknown subcommand.
func refusedClusterSubcommands() (specs []*command.Spec) {
	for _, name := range []string{
		"addslots", "addslotsrange", "bumpepoch", "delslots", "delslotsrange", "failover", "flushslots", "forget",
		"meet", "replicate", "reset", "saveconfig", "set-config-epoch", "setslot",
		"cancelslotmigrations", "getslotmigrations", "migrateslots", "migration", "syncslots",
	} {
		specs = append(specs, &command.Spec{
			Name: name, Arity: -2, Refusal: "the cluster manages itself; use `katakv cluster`",
		})
	}
	return specs
}
