package catalog

import "github.com/katakv/katakv/internal/store/command"

// observing are the flags of administration commands that also work while the node starts or the cluster is
// unavailable.
const observing = command.SpecAdmin | anyState

// intervening are the flags of such commands that affect other clients, or wait.
const intervening = observing | command.SpecAfterSync

// observingSpecs are the commands with which operators monitor a node.
func observingSpecs() []*command.Spec {
	return []*command.Spec{
		command.ContainerSpec("slowlog", observing, "2.2.12", "Groups the commands for slow requests",
			slowlogSpecs()...),
		command.ContainerSpec("commandlog", observing, "8.1.0",
			"Groups the commands for slow requests, large requests and large replies", commandLogSpecs()...),
		command.ContainerSpec("latency", observing, "2.8.13", "Groups the commands for how long requests took",
			latencySpecs()...).With(command.Spec{Info: "noscript"}),
		command.ContainerSpec("memory", anyState, "4.0.0", "Groups the commands for memory", memorySpecs()...),
		command.ContainerSpec("debug", observing|command.SpecOpaque, "1.0.0", "Holds commands for tests of clients",
			debugSpecs()...).With(command.Spec{ACL: "@admin @dangerous @slow", Info: "noscript"}),
		{
			Name: "module", Arity: -2, Flags: observing, Syntax: "subcommand [argument ...]", Since: "4.0.0",
			Complexity: "depends on the subcommand", Info: "noscript",
			Summary: "Groups the commands for modules",
			Subcommands: []*command.Spec{
				command.ServerSpec("list", 2, observing, "", "4.0.0", "O(1)",
					"Lists the Redis modules whose commands are built in").
					With(command.Spec{Tips: "nondeterministic_output_order"}),
				{Name: "load", Arity: -3, Refusal: "modules are built in"},
				{Name: "loadex", Arity: -3, Refusal: "modules are built in"},
				{Name: "unload", Arity: 3, Refusal: "modules are built in"},
				command.HelpSpec("5.0.0"),
			},
		},
		command.ServerSpec("monitor", 1, observing, "", "1.0.0", "O(1) for each command shown",
			"Streams the commands of all clients: of the cluster on the plain port, else of this node").
			With(command.Spec{Info: "noscript"}),
		command.ContainerSpec("hotkeys", 0, "8.6.0", "Groups the commands that track hot keys", hotKeysSpecs()...).
			With(command.Spec{Info: "noscript"}),
	}
}

// hotKeysSpecs are the subcommands of HOTKEYS.
func hotKeysSpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("start", -2, command.SpecAdmin,
			"METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] "+
				"[SLOTS count slot [slot ...]]", "8.6.0", "O(1)",
			"Starts tracking hot keys: in the cluster on the plain port, else on this node").
			With(command.Spec{Tips: "request_policy:special"}),
		command.ServerSpec("get", 2, command.SpecAdmin, "", "8.6.0", "O(N) for N nodes",
			"Returns the keys with the most time and network traffic").
			With(command.Spec{Tips: "nondeterministic_output request_policy:special response_policy:special"}),
		command.ServerSpec("stop", 2, command.SpecAdmin, "", "8.6.0", "O(1)", "Stops tracking and keeps the results").
			With(command.Spec{Tips: "request_policy:special"}),
		command.ServerSpec("reset", 2, command.SpecAdmin, "", "8.6.0", "O(1)", "Discards the results").
			With(command.Spec{Tips: "request_policy:special"}),
		command.HelpSpec("5.0.0"),
	}
}

// slowlogSpecs are the subcommands of SLOWLOG.
func slowlogSpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("get", -2, observing, "[count]", "2.2.12", "O(N) for N entries",
			"Returns the newest slow requests of this port: ten, or as many as said, -1 for all").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_nodes"}),
		command.ServerSpec("len", 2, observing, "", "2.2.12", "O(1)", "Returns how many slow requests are remembered").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_nodes response_policy:agg_sum"}),
		command.ServerSpec("reset", 2, observing, "", "2.2.12", "O(N) for N entries", "Clears the slow log").
			With(command.Spec{Tips: "request_policy:all_nodes response_policy:all_succeeded"}),
		command.HelpSpec("5.0.0"),
	}
}

// latencySpecs are the subcommands of LATENCY.
func latencySpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("histogram", -2, observing, "[command [command ...]]", "7.0.0", "O(N) for N commands",
			"Returns this port's latency histograms by command").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_nodes response_policy:special"}),
		command.ServerSpec("latest", 2, observing, "", "2.8.13", "O(1)",
			"Returns the newest spike of each kind, with latency-monitor-threshold above zero").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_nodes response_policy:special"}),
		command.ServerSpec("history", 3, observing, "event", "2.8.13", "O(1)",
			"Returns up to 160 spikes of a kind, one a second at most").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_nodes response_policy:special"}),
		command.ServerSpec("reset", -2, observing, "[event [event ...]]", "2.8.13", "O(1)",
			"Clears the latency spikes").With(command.Spec{Tips: "request_policy:all_nodes response_policy:agg_sum"}),
		command.ServerSpec("doctor", 2, observing, "", "2.8.13", "O(1)", "Describes the latency spikes").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_nodes response_policy:special"}),
		{Name: "graph", Arity: 3, Refusal: "use LATENCY HISTORY, or the node's console"},
		command.HelpSpec("5.0.0"),
	}
}

// memorySpecs are the subcommands of MEMORY.
func memorySpecs() []*command.Spec {
	return []*command.Spec{
		command.ServerSpec("stats", 2, anyState|command.SpecEndsBatch,
			"", "4.0.0", "O(1)", "Returns what the node's process uses").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_shards response_policy:special"}),
		command.ServerSpec("doctor", 2, anyState|command.SpecEndsBatch|command.SpecAfterSync,
			"", "4.0.0", "O(1)", "Describes the node's memory usage").
			With(command.Spec{Tips: "nondeterministic_output request_policy:all_shards response_policy:special"}),
		command.ServerSpec("purge", 2, anyState, "", "4.0.0", "O(N) for N bytes in use",
			"Gives unused memory back to the system").
			With(command.Spec{Tips: "request_policy:all_shards response_policy:all_succeeded"}),
		{Name: "malloc-stats", Arity: 2, Refusal: "use MEMORY STATS, or /metrics of the HTTP port"},
		command.HelpSpec("5.0.0"),
	}
}

// debugSpecs returns the rows for the subcommands of DEBUG, which the tests of client libraries use. The harmless ones
// are supported. The others have rows only so that their error explains the refusal.
func debugSpecs() []*command.Spec {
	specs := []*command.Spec{
		command.ServerSpec("sleep", 3, intervening, "seconds", "2.2.13", "O(1)",
			"Returns after some time, up to a minute; other connections do not wait"),
		command.ServerSpec("error", 3, observing, "message", "2.2.13", "O(1)", "Returns the message as an error"),
		command.ServerSpec("protocol", 3, observing,
			"<STRING | INTEGER | DOUBLE | BIGNUM | NULL | ARRAY | SET | MAP | ATTRIB | PUSH | VERBATIM | "+
				"TRUE | FALSE>", "6.0.0", "O(1)",
			"Returns a value of a type"),
		command.ServerSpec("set-active-expire", 3, observing, "<0 | 1>", "3.0.0", "O(1)",
			"Has no effect: no command sees an expired key, whether its space has returned or not"),
		command.ServerSpec("quicklist-packed-threshold", 3, observing, "size", "7.0.0", "O(1)",
			"Has no effect: large elements are held as others are"),
		command.HelpSpec("5.0.0"),
	}
	for _, name := range []string{
		"change-repl-id", "crash-and-recover", "digest", "digest-value", "htstats", "htstats-key", "jmap", "listpack",
		"loadaof", "object",
		"panic", "populate", "reload", "restart", "segfault", "stringmatch-len",
	} {
		specs = append(specs, &command.Spec{
			Name: name, Arity: -2, Refusal: "it depends on Redis internals or is unsafe; skip the test that uses it",
		})
	}
	return specs
}

// commandLogSpecs are the subcommands of COMMANDLOG.
func commandLogSpecs() []*command.Spec {
	const logs = "<SLOW | LARGE-REQUEST | LARGE-REPLY>"
	row := func(name string, arity int, syntax, complexity, summary string) *command.Spec {
		return &command.Spec{
			Name: name, Arity: arity, Flags: observing, Syntax: syntax, Since: "8.1.0",
			Complexity: complexity, Summary: summary,
		}
	}
	return []*command.Spec{
		row("get", 4, "count "+logs, "O(N) for N entries", "Returns the newest entries of a log of this port; -1: all"),
		row("len", 3, logs, "O(1)", "Returns the number of entries in a log"),
		row("reset", 3, logs, "O(1)", "Empties a log"),
		command.HelpSpec("5.0.0"),
	}
}
