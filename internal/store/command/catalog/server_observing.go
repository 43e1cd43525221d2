package catalog

import "github.com/katakv/katakv/internal/store/command"

// observing are the flags of commands that only return information about the node.
const observing = command.SpecAdmin | command.SpecLoading | command.SpecStale

// observingSpecs are the commands with which operators monitor a node.
func observingSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "slowlog", Arity: -2, Flags: observing,
			Syntax: "subcommand [argument ...]", Since: "2.2.12", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for slow requests", Subcommands: slowlogSpecs(),
		},
		{
			Name: "commandlog", Arity: -2, Flags: observing,
			Syntax: "subcommand [argument ...]", Since: "8.1.0", Complexity: "depends on the subcommand",
			Summary:     "Groups the commands for slow requests, large requests and large replies",
			Subcommands: commandLogSpecs(),
		},
		{
			Name: "latency", Arity: -2, Flags: observing,
			Syntax: "subcommand [argument ...]", Since: "2.8.13", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for how long requests took", Subcommands: latencySpecs(),
		},
		{
			Name: "memory", Arity: -2, Flags: command.SpecLoading | command.SpecStale,
			Syntax: "subcommand [argument ...]", Since: "4.0.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for memory", Subcommands: memorySpecs(),
		},
		{
			Name: "debug", Arity: -2, Flags: observing,
			Syntax: "subcommand [argument ...]", Since: "1.0.0", Complexity: "depends on the subcommand",
			Summary: "Holds commands for tests of clients", Subcommands: debugSpecs(),
		},
		{
			Name: "module", Arity: -2, Flags: observing,
			Syntax: "subcommand [argument ...]", Since: "4.0.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands for modules", Subcommands: []*command.Spec{
				{
					Name: "list", Arity: 2, Flags: observing,
					Since: "4.0.0", Complexity: "O(1)", Summary: "Returns an empty list: there are no modules",
				},
				{Name: "load", Arity: -3, Refusal: "there are no modules"},
				{Name: "loadex", Arity: -3, Refusal: "there are no modules"},
				{Name: "unload", Arity: 3, Refusal: "there are no modules"},
				command.HelpSpec(command.GroupServer),
			},
		},
		{
			Name: "monitor", Arity: 1, Flags: observing, Since: "1.0.0", Complexity: "O(1) for each command shown",
			Summary: "Streams the commands of all clients: of the cluster on the plain port, else of this node",
		},
		{
			Name: "hotkeys", Arity: -2,
			Syntax: "subcommand [argument ...]", Since: "8.6.0", Complexity: "depends on the subcommand",
			Summary: "Groups the commands that track hot keys", Subcommands: hotKeysSpecs(),
		},
	}
}

// hotKeysSpecs are the subcommands of HOTKEYS.
func hotKeysSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "start", Arity: -2, Flags: command.SpecAdmin, Since: "8.6.0", Complexity: "O(1)",
			Syntax: "METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] " +
				"[SLOTS count slot [slot ...]]",
			Summary: "Starts tracking hot keys: in the cluster on the plain port, else on this node",
		},
		{
			Name: "get", Arity: 2, Flags: command.SpecAdmin, Since: "8.6.0", Complexity: "O(N) for N nodes",
			Summary: "Returns the keys with the most time and network traffic",
		},
		{
			Name: "stop", Arity: 2, Flags: command.SpecAdmin, Since: "8.6.0", Complexity: "O(1)",
			Summary: "Stops tracking and keeps the results",
		},
		{
			Name: "reset", Arity: 2, Flags: command.SpecAdmin, Since: "8.6.0", Complexity: "O(1)",
			Summary: "Discards the results",
		},
		command.HelpSpec(command.GroupServer),
	}
}

// slowlogSpecs are the subcommands of SLOWLOG.
func slowlogSpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "get", Arity: -2, Flags: observing,
			Syntax: "[count]", Since: "2.2.12", Complexity: "O(N) for N entries",
			Summary: "Returns the newest slow requests of this port: ten, or as many as said, -1 for all",
		},
		{
			Name: "len", Arity: 2, Flags: observing,
			Since: "2.2.12", Complexity: "O(1)", Summary: "Returns how many slow requests are remembered",
		},
		{
			Name: "reset", Arity: 2, Flags: observing,
			Since: "2.2.12", Complexity: "O(N) for N entries", Summary: "Clears the slow log",
		},
		command.HelpSpec(command.GroupServer),
	}
}

// latencySpecs are the subcommands of LATENCY.
func latencySpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "histogram", Arity: -2, Flags: observing,
			Syntax: "[command [command ...]]", Since: "7.0.0", Complexity: "O(N) for N commands",
			Summary: "Returns this port's latency histograms by command",
		},
		{
			Name: "latest", Arity: 2, Flags: observing, Since: "2.8.13", Complexity: "O(1)",
			Summary: "Returns the newest spike of each kind, with latency-monitor-threshold above zero",
		},
		{
			Name: "history", Arity: 3, Flags: observing, Syntax: "event", Since: "2.8.13", Complexity: "O(1)",
			Summary: "Returns up to 160 spikes of a kind, one a second at most",
		},
		{
			Name: "reset", Arity: -2, Flags: observing,
			Syntax: "[event [event ...]]", Since: "2.8.13", Complexity: "O(1)", Summary: "Clears the latency spikes",
		},
		{
			Name: "doctor", Arity: 2, Flags: observing,
			Since: "2.8.13", Complexity: "O(1)", Summary: "Describes the latency spikes",
		},
		{Name: "graph", Arity: 3, Refusal: "use LATENCY HISTORY, or the node's console"},
		command.HelpSpec(command.GroupServer),
	}
}

// memorySpecs are the subcommands of MEMORY.
func memorySpecs() []*command.Spec {
	return []*command.Spec{
		{
			Name: "stats", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "4.0.0", Complexity: "O(1)", Summary: "Returns what the node's process uses",
		},
		{
			Name: "doctor", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "4.0.0", Complexity: "O(1)", Summary: "Describes the node's memory usage",
		},
		{
			Name: "purge", Arity: 2, Flags: command.SpecLoading | command.SpecStale,
			Since: "4.0.0", Complexity: "O(N) for N bytes in use", Summary: "Gives unused memory back to the system",
		},
		{Name: "malloc-stats", Arity: 2, Refusal: "use MEMORY STATS, or /metrics of the HTTP port"},
		command.HelpSpec(command.GroupServer),
	}
}

// debugSpecs are the subcommands of DEBUG that do no harm, and those that people may try.
func debugSpecs() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "sleep", Arity: 3, Flags: observing, Syntax: "seconds", Since: "2.2.13", Complexity: "O(1)",
			Summary: "Returns after some time, up to a minute; other connections do not wait",
		},
		{
			Name: "error", Arity: 3, Flags: observing,
			Syntax: "message", Since: "2.2.13", Complexity: "O(1)", Summary: "Returns the message as an error",
		},
		{
			Name: "protocol", Arity: 3, Flags: observing,
			Syntax: "<STRING | INTEGER | DOUBLE | BIGNUM | NULL | ARRAY | SET | MAP | ATTRIB | PUSH | VERBATIM | " +
				"TRUE | FALSE>", Since: "6.0.0",
			Complexity: "O(1)", Summary: "Returns a value of a type",
		},
		{
			Name: "set-active-expire", Arity: 3, Flags: observing,
			Syntax: "<0 | 1>", Since: "3.0.0", Complexity: "O(1)",
			Summary: "Has no effect: no command sees an expired key, whether its space has returned or not",
		},
		{
			Name: "quicklist-packed-threshold", Arity: 3, Flags: observing,
			Syntax: "size", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Has no effect: large elements are held as others are",
		},
		command.HelpSpec(command.GroupServer),
	}
	for _, name := range []string{
		"change-repl-id", "crash-and-recover", "digest", "digest-value", "htstats", "htstats-key", "jmap", "listpack",
		"loadaof", "object",
		"panic", "populate", "reload", "restart", "segfault", "stringmatch-len",
	} {
		specs = append(specs, &command.Spec{
			Name: name, Arity: -2, Refusal: "it is about the inside of Redis, or does harm; leave the test out",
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
		command.HelpSpec(command.GroupServer),
	}
}
