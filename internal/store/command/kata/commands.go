package kata

import "github.com/katakv/katakv/internal/store/command"

// Commands are the rows of this package.
var Commands = command.Family{Group: command.GroupKata}

// The commands that Redis does not have.
var _ = Commands.Add(&command.Spec{
	Name: "kata", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
	Syntax: "subcommand [argument ...]", Since: sinceRedis, Complexity: "depends on the subcommand",
	Summary: "Groups the commands that Redis does not have", Subcommands: kataSubcommands(),
})

const (
	// onceCommandAt is how many arguments stand before the command: KATA, ONCE and the request id.
	onceCommandAt = 3
	// onceFirstKey is where the first key stands, in all commands on keys.
	onceFirstKey = onceCommandAt + 1
	// journeyCommandAt is how many arguments stand before the command: KATA and JOURNEY.
	journeyCommandAt = 2
	// journeyFirstKey is where the first key stands, unless KATA ONCE is between.
	journeyFirstKey = journeyCommandAt + 1
	// withCommandAt is how many arguments stand before the command: KATA, WITH, the consistency and the token.
	withCommandAt = 4
	// withFirstKey is where the first key stands, unless KATA ONCE is between.
	withFirstKey = withCommandAt + 1
	// sinceRedis fills a field of Redis's documentation: no Redis has these commands.
	sinceRedis = "0.0.0"
)

func kataSubcommands() []*command.Spec {
	return []*command.Spec{
		{
			Name: "consistency", Arity: -2, Flags: command.SpecLoading | command.SpecStale | command.SpecFast,
			Syntax: "[STRONG | SESSION | BOUNDED age | EVENTUAL | DEFAULT] [REPLICA]", Since: sinceRedis,
			Complexity: "O(1)",
			Summary:    "Sets or returns the connection's consistency level for reads",
		},
		{
			Name: "session", Arity: -2, Flags: command.SpecStale | command.SpecFast,
			Syntax: "[token]", Since: sinceRedis, Complexity: "O(N) for N shards used",
			Summary: "Returns the connection's session token, or merges another one into it",
		},
		{
			Name: "last", Arity: 2, Flags: command.SpecLoading | command.SpecStale | command.SpecFast,
			Since: sinceRedis, Complexity: "O(N) for N shards",
			Summary: "Returns, for each shard of the last reply, its index, node, level and age",
		},
		{
			Name: "watch", Arity: 4, Flags: command.SpecFast,
			FirstKey: 2, LastKey: 2, Step: 1, Syntax: "key <revision | ABSENT>", Since: sinceRedis, Complexity: "O(1)",
			Summary: "Watches a key, as WATCH does, from a revision on that was seen before",
		},
		{
			Name: "crossslot", Arity: 3, Flags: command.SpecLoading | command.SpecStale | command.SpecFast,
			Syntax: "<ON | OFF>", Since: sinceRedis, Complexity: "O(1)",
			Summary: "Lets a connection to the cluster port use keys of several slots together, as on the plain port",
		},
		{
			Name: "conflicts", Arity: 2, Flags: command.SpecAdmin | command.SpecStale,
			Since: sinceRedis, Complexity: "O(1)",
			Summary: "Returns the keys for which this node's transactions over several slots have competed most",
		},
		{
			Name: "help", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: sinceRedis, Complexity: "O(1)", Summary: "Lists the subcommands",
		},
	}
}
