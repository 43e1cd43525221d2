package catalog

import "github.com/katakv/katakv/internal/store/command"

var _ = serverCommands.Add(channelSpecs()...)

// channelSpecs returns the rows of the pub/sub commands, which the server answers without a shard. Unlike in Redis
// Cluster, every node accepts those for shard channels too, because messages go to all nodes.
func channelSpecs() []*command.Spec {
	const flags = anyState
	const publishes = command.SpecFast | command.SpecReplicatesNothing | command.SpecPublishes
	const unsubscribes = command.SpecWhileSubscribed | command.SpecEndsBatch
	row := func(name string, arity int, syntax, since, complexity, summary string) *command.Spec {
		return &command.Spec{
			Name: name, Arity: arity, Flags: flags, Group: command.GroupPubSub,
			Syntax: syntax, Since: since, Complexity: complexity, Summary: summary,
		}
	}
	return []*command.Spec{
		row("publish", 3, "channel message", "2.0.0", "O(N) for N receivers and patterns",
			"Publishes a message on all nodes, and returns the number of subscribers in the cluster").
			With(command.Spec{Flags: publishes}),
		row("spublish", 3, "shardchannel message", "7.0.0", "O(N) for N receivers",
			"Like PUBLISH, for shard channels").
			With(command.Spec{Flags: publishes | command.SpecShardChannels}),
		row("subscribe", -2, "channel [channel ...]", "2.0.0", "O(N) for N channels",
			"Subscribes to channels").
			With(command.Spec{Flags: command.SpecSubscribes | command.SpecWhileSubscribed, Info: "denyoom noscript"}),
		row("psubscribe", -2, "pattern [pattern ...]", "2.0.0", "O(N) for N patterns",
			"Subscribes to the channels that match a pattern").
			With(command.Spec{
				Flags: command.SpecSubscribes | command.SpecPatterns | command.SpecWhileSubscribed,
				Info:  "denyoom noscript",
			}),
		row("ssubscribe", -2, "shardchannel [shardchannel ...]", "7.0.0", "O(N) for N channels",
			"Like SUBSCRIBE, for shard channels").
			With(command.Spec{
				Flags: command.SpecSubscribes | command.SpecShardChannels | command.SpecWhileSubscribed,
				Info:  "denyoom noscript",
			}),
		row("unsubscribe", -1, "[channel [channel ...]]", "2.0.0", "O(N) for N channels",
			"Ends subscriptions to channels, or to all").
			With(command.Spec{Flags: unsubscribes, Info: "noscript"}),
		row("punsubscribe", -1, "[pattern [pattern ...]]", "2.0.0", "O(N) for N patterns",
			"Ends subscriptions to patterns, or to all").
			With(command.Spec{Flags: command.SpecPatterns | unsubscribes, Info: "noscript"}),
		row("sunsubscribe", -1, "[shardchannel [shardchannel ...]]", "7.0.0", "O(N) for N channels",
			"Ends subscriptions to shard channels, or to all").
			With(command.Spec{Flags: command.SpecShardChannels | unsubscribes, Info: "noscript"}),
		{
			Name: "pubsub", Arity: -2, Group: command.GroupPubSub, Syntax: "subcommand [argument ...]", Since: "2.8.0",
			Complexity: "depends on the subcommand",
			Summary:    "Groups the commands that tell of subscriptions", Subcommands: []*command.Spec{
				row("channels", -2, "[pattern]", "2.8.0", "O(N) for N channels",
					"Returns the channels to which clients of any node subscribe"),
				row("numsub", -2, "[channel [channel ...]]", "2.8.0", "O(N) for N channels",
					"Returns how many clients of all nodes subscribe to channels"),
				row("numpat", 2, "", "2.8.0", "O(1)", "Returns how many patterns clients of all nodes subscribe to"),
				row("shardchannels", -2, "[pattern]", "7.0.0", "O(N) for N channels",
					"Like PUBSUB CHANNELS, for shard channels"),
				row("shardnumsub", -2, "[shardchannel [shardchannel ...]]", "7.0.0", "O(N) for N channels",
					"Like PUBSUB NUMSUB, for shard channels"),
				{
					Name: "help", Arity: 2, Flags: flags, Group: command.GroupPubSub, Since: "6.2.0",
					Complexity: "O(1)", ACL: "@slow", Info: "-pubsub",
					Summary: "Lists the subcommands",
				},
			},
		},
	}
}
