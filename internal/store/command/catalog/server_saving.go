package catalog

import "github.com/katakv/katakv/internal/store/command"

// savingSpecs returns the rows for Redis's persistence and replication commands. KataKV syncs and replicates every
// write itself, so each of them either returns at once or is refused with a message that names the alternative.
func savingSpecs() []*command.Spec {
	const (
		role = "the cluster chooses leaders and copies data by itself; see `katakv drain`, `katakv move` and " +
			"`katakv set replicas=N`"
		saved = "every acknowledged write is on disk already, and files are kept short by themselves; for a copy of " +
			"the data use `katakv backup`"
	)
	return []*command.Spec{
		command.ServerSpec("save", 1, command.SpecAdmin|command.SpecNoMulti, "", "1.0.0", "O(1)",
			"Returns OK: every acknowledged write is on disk already. It makes no file"),
		command.ServerSpec("lastsave", 1, command.SpecAdmin|connectionFlags, "", "1.0.0", "O(1)",
			"Returns the present time: every write acknowledged before it is on disk"),
		{Name: "bgsave", Arity: -1, Refusal: saved},
		{Name: "bgrewriteaof", Arity: 1, Refusal: saved},
		{
			Name: "waitaof", Arity: 4, Flags: command.SpecStale, Group: command.GroupKeyspace,
			Syntax: "numlocal numreplicas timeout", Since: "7.2.0", Complexity: "O(1)",
			Summary: "Returns at once on how many disks every write acknowledged so far is at least: one, and how " +
				"many others",
		},
		{Name: "failover", Arity: -1, Refusal: role},
		{Name: "replicaof", Arity: 3, Refusal: role},
		{Name: "slaveof", Arity: 3, Refusal: role},
		{Name: "sync", Arity: 1, Refusal: role},
		{Name: "psync", Arity: -3, Refusal: role},
		{
			Name: "shutdown", Arity: -1, Flags: command.SpecAdmin | command.SpecNoMulti,
			Refusal: "stop the node's process with SIGTERM; only `katakv redis-server` accepts this command",
		},
	}
}
