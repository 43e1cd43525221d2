package command

import (
	"slices"
	"strings"
)

const scriptCommands = "eval eval_ro evalsha evalsha_ro fcall fcall_ro"

// infoFlags are the flags of COMMAND INFO in Redis's order. Clients route commands by them, so they must match Redis
// even where KataKV itself has no use for a flag.
var infoFlags = []struct {
	name string
	// derive computes the flag from a row. also and except list the commands for which that is not enough.
	derive       func(*Spec) bool
	also, except string
}{
	{name: "write", derive: hasFlag(SpecWrite), except: scriptCommands},
	{
		name: "readonly", derive: hasFlag(SpecReadOnly), also: "lolwut",
		except: "cluster|countkeysinslot function|dump function|list function|stats",
	},
	{
		name: "denyoom", derive: hasFlag(SpecDenyOOM),
		also: "function|load function|restore psubscribe ssubscribe subscribe",
	},
	{name: "module", derive: func(s *Spec) bool { return s.Module() != "" }},
	{name: "admin", derive: hasFlag(SpecAdmin), also: refusedAdminCommands, except: "lastsave role"},
	{name: "pubsub", derive: func(s *Spec) bool { return s.Group == GroupPubSub }, except: "pubsub|help"},
	{
		name: "noscript",
		derive: func(s *Spec) bool {
			return s.parent != nil && s.Name != "help" &&
				listed(s.parent.Name, "acl client config function hotkeys latency module script")
		},
		also: scriptCommands + " " + refusedAdminCommands + " auth debug discard exec hello monitor multi psubscribe " +
			"punsubscribe quit replconf reset role save ssubscribe subscribe sunsubscribe unsubscribe unwatch watch",
	},
	{name: "blocking", derive: (*Spec).MayWait, also: "wait waitaof"},
	{name: "loading", derive: hasFlag(SpecLoading)},
	{name: "stale", derive: hasFlag(SpecStale)},
	{name: "skip_monitor", also: scriptCommands},
	{name: "skip_slowlog", also: "exec"},
	{name: "asking", also: "restore-asking"},
	{
		name: "fast", derive: hasFlag(SpecFast), also: "dbsize",
		except: "client|getname client|id client|setinfo client|setname",
	},
	{name: "no_auth", derive: hasFlag(SpecNoAuth)},
	{name: "no_mandatory_keys", also: scriptCommands},
	{name: "no_async_loading", also: "bgrewriteaof bgsave psync replicaof save slaveof sync"},
	{name: "no_multi", derive: hasFlag(SpecNoMulti), also: "psync shutdown sync"},
	{name: "movablekeys", derive: (*Spec).Movable},
	{
		name: "allow_busy",
		also: "auth discard function|kill function|stats hello multi quit replconf reset script|kill shutdown " +
			"unwatch watch",
	},
}

func hasFlag(flag SpecFlags) func(*Spec) bool {
	return func(s *Spec) bool { return s.Flags.Has(flag) }
}

// listed reports whether a space-separated list contains a name.
func listed(name, list string) bool {
	for word := range strings.FieldsSeq(list) {
		if word == name {
			return true
		}
	}
	return false
}

// InfoFlags returns the flags that COMMAND INFO reports, which must match those of Redis. Each is derived from the row,
// and then corrected by its lists of exceptions. A container such as CLUSTER has none: its subcommands have their own.
func (s *Spec) InfoFlags() (flags []string) {
	name := s.FullName()
	if s.Container() && name != "debug" { // DEBUG has no subcommands in Redis's table
		return nil
	}
	for _, f := range infoFlags {
		if f.derive != nil && f.derive(s) && !listed(name, f.except) || listed(name, f.also) {
			flags = append(flags, f.name)
		}
	}
	return flags
}

// outputTips mark the commands whose replies may differ for the same data.
var outputTips = ByCommand(map[string]string{
	"nondeterministic_output": "client|info client|list cluster|count-failure-reports cluster|getkeysinslot " +
		"cluster|info cluster|links cluster|myshardid cluster|nodes cluster|replicas cluster|shards " +
		"cluster|slaves cluster|slot-stats cluster|slots dump function|stats hotkeys|get info lastsave " +
		"latency|doctor latency|histogram latency|history latency|latest memory|doctor memory|stats migrate " +
		"object|encoding object|freq object|idletime object|refcount pttl randomkey scan slowlog|get " +
		"slowlog|len time ttl",
	"nondeterministic_output_order": "command command|docs command|info command|list function|list keys " +
		"module|list",
})

// routingTips tell a cluster client where to send a command and how to merge the replies. Unlike in Redis, FUNCTION
// LOAD, DELETE and RESTORE have none: they change the whole cluster, so they would fail on the second node.
var routingTips = ByCommand(map[string]string{
	"request_policy:all_nodes":                         "slowlog|get",
	"request_policy:all_nodes response_policy:agg_sum": "latency|reset slowlog|len",
	"request_policy:all_nodes response_policy:all_succeeded": "acl|deluser acl|setuser client|setinfo " +
		"client|setname config|resetstat config|set script|flush script|load slowlog|reset",
	"request_policy:all_nodes response_policy:special": "latency|doctor latency|histogram latency|history " +
		"latency|latest",

	"request_policy:all_shards":                                 "cluster|slot-stats keys",
	"request_policy:all_shards response_policy:agg_logical_and": "script|exists",
	"request_policy:all_shards response_policy:agg_min":         "wait waitaof",
	"request_policy:all_shards response_policy:agg_sum":         "dbsize",
	"request_policy:all_shards response_policy:all_succeeded":   "flushall flushdb function|flush memory|purge ping",
	"request_policy:all_shards response_policy:one_succeeded":   "function|kill script|kill",
	"request_policy:all_shards response_policy:special": "function|stats info memory|doctor memory|stats " +
		"randomkey",

	"request_policy:multi_shard":                               "mget",
	"request_policy:multi_shard response_policy:agg_sum":       "del exists touch unlink",
	"request_policy:multi_shard response_policy:all_succeeded": "mset msetex",

	"request_policy:special":                         "hotkeys|reset hotkeys|start hotkeys|stop",
	"request_policy:special response_policy:special": "hotkeys|get scan",
})

// Tips returns the command tips that COMMAND INFO reports.
func (s *Spec) Tips() []string {
	name := s.FullName()
	return slices.Concat(strings.Fields(outputTips[name]), strings.Fields(routingTips[name]))
}

// RoutingRange returns the positions of the arguments by which cluster clients route the command: its keys or its
// shard channels.
func (s *Spec) RoutingRange() (first, last, step int) {
	switch s.FullName() {
	case "spublish":
		return 1, 1, 1
	case "ssubscribe", "sunsubscribe":
		return 1, -1, 1
	}
	return s.FirstKey, s.LastKey, s.Step
}

// KeyAccessOf is like [Spec.KeyAccess], but resolves the flags that depend on the arguments, which must have passed
// [Spec.CheckArity].
func (s *Spec) KeyAccessOf(args [][]byte) (first, others []string) {
	if s.VariableAccess == nil {
		return s.KeyAccess()
	}
	return strings.Fields(s.VariableAccess(args)), nil
}
