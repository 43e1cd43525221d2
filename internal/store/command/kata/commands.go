package kata

import "github.com/katakv/katakv/internal/store/command"

// Commands are the rows of this package.
var Commands = command.Family{Group: command.GroupKata}

// The commands that Redis does not have.
var _ = Commands.Add(command.ContainerSpec("kata", command.SpecLoading|command.SpecStale, sinceRedis,
	"Groups the commands that Redis does not have", kataSubcommands()...))

// kataSubcommands returns the rows for the subcommands of KATA that the server answers without a shard. Those that
// shards execute are added next to their code.
func kataSubcommands() []*command.Spec {
	ofConnection := command.Spec{ACL: "@fast @connection"}
	return []*command.Spec{
		command.ServerSpec("consistency", -2,
			command.SpecLoading|command.SpecStale|command.SpecFast,
			"[STRONG | SESSION | BOUNDED age | EVENTUAL | DEFAULT] [REPLICA]", sinceRedis, "O(1)",
			"Sets or returns the connection's consistency level for reads").With(ofConnection),
		command.ServerSpec("session", -2, command.SpecStale|command.SpecFast, "[token]",
			sinceRedis, "O(N) for N shards used",
			"Returns the connection's session token, or merges another one into it").With(ofConnection),
		command.ServerSpec("last", 2, command.SpecLoading|command.SpecStale|command.SpecFast, "",
			sinceRedis, "O(N) for N shards",
			"Returns, for each shard of the last reply, its index, node, level and age").With(ofConnection),
		{
			Name: "watch", Arity: 4, Flags: command.SpecFast | command.SpecNotQueued,
			FirstKey: 2, LastKey: 2, Step: 1, Syntax: "key <revision | ABSENT>", Since: sinceRedis, Complexity: "O(1)",
			PermissionOf: "watch",
			Summary:      "Watches a key, as WATCH does, from a revision on that was seen before",
		},
		command.ServerSpec("crossslot", 3, command.SpecLoading|command.SpecStale|command.SpecFast, "<ON | OFF>",
			sinceRedis, "O(1)",
			"Lets a connection to the cluster port use keys of several slots together, as on the plain port"),
		command.ServerSpec("order", 3, command.SpecLoading|command.SpecStale|command.SpecFast,
			"<PER-SHARD | DEFAULT>", sinceRedis, "O(1)",
			"Lets the shards execute the connection's pipelines in parallel, without order between them"),
		command.ServerSpec("conflicts", 2, command.SpecAdmin|command.SpecStale, "", sinceRedis, "O(1)",
			"Returns the keys for which this node's transactions over several slots have competed most"),
		// Like SYNC, it reveals all data.
		command.ServerSpec("http", 2, command.SpecAdmin|command.SpecNoMulti, "", sinceRedis, "O(1)",
			"Turns a connection to the plain port into one for the HTTP requests of katakv commands").
			With(command.Spec{PermissionOf: "sync"}),
		command.HelpSpec(sinceRedis),
	}
}
