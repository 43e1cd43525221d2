package command

import "strings"

// refusedAdminCommands are administration commands of Redis that KataKV refuses, at least in part.
const refusedAdminCommands = "bgrewriteaof bgsave failover psync replicaof shutdown slaveof sync"

// specialCategories are the ACL categories of commands whose categories in Redis do not follow from their flags and
// group.
var specialCategories = ByCommand(map[string]string{
	"@slow":                             "cluster|countkeysinslot object",
	"@fast @connection":                 "asking readonly readwrite",
	"@slow @connection":                 "client|capa client|getname client|id client|setinfo client|setname wait",
	"@read @fast":                       "lolwut",
	"@keyspace @read @fast":             "dbsize",
	"@keyspace @write @dangerous @slow": "flushall flushdb restore restore-asking",
	"@keyspace @write @fast @dangerous": "swapdb",
	// It opens connections to any address, which nobody expects of a user who may only @write.
	"@keyspace @dangerous @slow":                    "migrate",
	"@write @slow @scripting":                       "function|delete function|flush function|load function|restore",
	"@write @set @sortedset @list @slow @dangerous": "sort",
	"@read @set @sortedset @list @slow @dangerous":  "sort_ro",
	"@slow @scripting": "eval eval_ro evalsha evalsha_ro fcall fcall_ro function|dump function|help function|kill " +
		"function|list function|stats script|debug script|exists script|flush script|help script|kill " +
		"script|load script|show",
	"@dangerous @slow":        "info",
	"@admin @dangerous @slow": "debug " + refusedAdminCommands,
})

// Categories returns the command's ACL categories, such as "@read", in a fixed order. They follow from its flags and
// group, except for the commands in specialCategories, which Redis classifies differently.
func (s *Spec) Categories() []string {
	if categories, ok := specialCategories[s.FullName()]; ok {
		return strings.Fields(categories)
	}
	if s.Container() {
		return []string{"@slow"} // each subcommand has its own
	}
	var names []string
	add := func(ok bool, name string) {
		if ok {
			names = append(names, name)
		}
	}
	add(s.Group == GroupKeyspace, "@keyspace")
	add(s.Flags.Has(SpecReadOnly), "@read")
	add(s.Flags.Has(SpecWrite), "@write")
	for _, f := range families {
		add(f.Group == s.Group && f.Category != "", f.Category)
	}
	add(s.Flags.Has(SpecAdmin), "@admin")
	add(s.Flags.Has(SpecAdmin) || s.Flags.Has(SpecDangerous), "@dangerous")
	add(s.Flags.Has(SpecFast), "@fast")
	add(!s.Flags.Has(SpecFast), "@slow")
	add(s.Group == GroupConnection || strings.HasPrefix(s.FullName(), "command"), "@connection")
	add(s.MayWait(), "@blocking")
	add(s.Group == GroupTransactions, "@transaction")
	add(s.Group == GroupPubSub && s.FullName() != "pubsub|help", "@pubsub")
	return names
}
