package catalog

import "github.com/katakv/katakv/internal/store/command"

// savingSpecs returns the rows for Redis's persistence and replication commands. KataKV syncs and replicates every
// write itself, so those that are refused name the alternative.
func savingSpecs() []*command.Spec {
	const (
		role = "the cluster chooses leaders and copies data by itself; see `katakv drain`, `katakv move` and " +
			"`katakv set replicas=N`"
		saved = "every acknowledged write is on disk already, and only `katakv redis-server` writes Redis's files; " +
			"for a copy of the data use `katakv backup` or `redis-cli --rdb`"
		replica = "KataKV cannot be the primary of a Redis replica; for failover grow to three nodes, and for a copy " +
			"in Redis use `katakv export --follow`"
	)
	replicaOf := func(name, since string) *command.Spec {
		return command.ServerSpec(name, 3, command.SpecAdmin|command.SpecStale, "NO ONE", since, "O(1)",
			"Returns OK on a primary. Replicating from another server is refused")
	}
	return []*command.Spec{
		command.ServerSpec("save", 1, command.SpecAdmin|command.SpecNoMulti, "", "1.0.0", "O(N)",
			"Writes dump.rdb under katakv redis-server. Otherwise it is refused: use katakv backup or redis-cli --rdb").
			With(command.Spec{Info: "noscript no_async_loading"}),
		command.ServerSpec("lastsave", 1, command.SpecAdmin|connectionFlags, "", "1.0.0", "O(1)",
			"Returns the time of the last snapshot under katakv redis-server. Otherwise it is refused").
			With(command.Spec{Tips: "nondeterministic_output", Info: "-admin"}),
		{
			Name: "bgsave", Arity: -1, Flags: command.SpecAdmin, Info: "noscript no_async_loading", Refusal: saved,
		},
		{
			Name: "bgrewriteaof", Arity: 1, Flags: command.SpecAdmin, Info: "noscript no_async_loading", Refusal: saved,
		},
		{
			Name: "waitaof", Arity: 4, Flags: command.SpecStale, Group: command.GroupKeyspace,
			Syntax: "numlocal numreplicas timeout", Since: "7.2.0", Complexity: "O(1)",
			Tips: "request_policy:all_shards response_policy:agg_min", Info: "blocking",
			Summary: "Waits until all acknowledged writes are synced, and returns the number of local and other " +
				"disks that have them",
		},
		{
			Name: "failover", Arity: -1, ACL: "@admin @dangerous @slow", Info: "admin noscript", Refusal: role,
		},
		replicaOf("replicaof", "5.0.0").With(command.Spec{Info: "noscript no_async_loading"}),
		replicaOf("slaveof", "1.0.0").With(command.Spec{Info: "noscript no_async_loading"}),
		command.ServerSpec("sync", 1, command.SpecAdmin|command.SpecNoMulti, "", "1.0.0", "O(N)",
			"Sends one snapshot of all data and closes the connection, for redis-cli --rdb").
			With(command.Spec{Info: "noscript no_async_loading"}),
		command.ServerSpec("replconf", -1,
			command.SpecAdmin|command.SpecLoading|command.SpecStale|command.SpecReplicatesNothing, "[option value ...]",
			"3.0.0", "O(1)", "Accepts the options that redis-cli --rdb sends before SYNC").
			With(command.Spec{Info: "noscript allow_busy"}),
		{
			Name: "psync", Arity: -3, ACL: "@admin @dangerous @slow", Info: "admin noscript no_async_loading no_multi",
			Refusal: replica,
		},
		{
			Name: "shutdown", Arity: -1, Flags: command.SpecAdmin | command.SpecNoMulti, Info: "noscript allow_busy",
			Refusal: "stop the node's process with SIGTERM; only `katakv redis-server` accepts this command",
		},
	}
}
