package command

import (
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/syntax"
)

// Unsupported names commands of Redis, Valkey or their modules that have no row in the table. Their error starts with
// "unknown command", by which clients detect a missing feature, and continues with the reason.
type Unsupported struct {
	// Names are in lower case, separated by spaces. "ts.*" stands for all commands with that prefix.
	Names, Reason string
}

// UnsupportedCommands must not be changed.
var UnsupportedCommands = []Unsupported{
	{
		"arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext " +
			"arop arring arscan arseek arset",
		"KataKV does not support the array type; use a list or a hash",
	},
	{
		"vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
		"KataKV does not support vector sets",
	},
	{
		"cf.* cms.* tdigest.* topk.* ts.*",
		"KataKV does not support time series, or probabilistic types other than Bloom filters and HyperLogLog",
	},
	{
		"ft.dictadd ft.dictdel ft.dictdump ft.spellcheck ft.sugadd ft.sugdel ft.sugget ft.suglen ft.synadd " +
			"ft.syndump ft.synupdate",
		"KataKV does not support spell checking, suggestions or synonyms; use fuzzy or prefix terms in FT.SEARCH",
	},
	{"ft.profile", "use FT.EXPLAIN and SLOWLOG"},
	{"ft.add ft.del ft.get ft.mget", "documents are ordinary keys; use the hash or JSON commands"},
	{"clusterscan", "use SCAN on the plain port, which covers the whole cluster"},
	{"pfdebug pfselftest", "it tests the internals of Redis"},
	{"trimslots", "it belongs to the slot migration of Redis; KataKV uses Raft"},
}

// UnsupportedReason returns why KataKV lacks a command of Redis, Valkey or a module, for the "unknown command" error.
// It looks the name up in UnsupportedCommands, in any case, where "ts.*" matches all commands of that module.
func UnsupportedReason(name []byte) (reason string, known bool) {
	wanted := string(syntax.Lower(nil, name[:min(len(name), maxNameBytes)]))
	reason, known = unsupportedReasons[wanted]
	module, _, dotted := strings.Cut(wanted, ".")
	if !known && dotted {
		reason, known = unsupportedReasons[module+".*"]
	}
	return reason, known
}

// unsupportedReasons has UnsupportedCommands by name. Clients that flood a node with unknown commands must cost no more
// than others.
var unsupportedReasons = func() map[string]string {
	reasons := make(map[string]string)
	for _, u := range UnsupportedCommands {
		for name := range strings.FieldsSeq(u.Names) {
			reasons[name] = u.Reason
		}
	}
	return reasons
}()

// Lacks reports whether KataKV cannot execute the command with a full name such as "get" or "config|get", and why. The
// survey before a migration from Redis uses it. A command may be unknown, or be in the table only to be refused.
func Lacks(fullName string) (reason string, lacks bool) {
	name, subcommand, divided := strings.Cut(fullName, "|")
	s, found := Lookup([]byte(name))
	if found && divided && s.Refusal == "" {
		s, found = s.Subcommand([]byte(subcommand))
	}
	if found {
		return s.Refusal, s.Refusal != ""
	}
	if reason, known := UnsupportedReason([]byte(name)); known {
		return reason, true
	}
	return "unknown command", true
}

// hiddenCommands occur in saved ACL rules, but not in applications: Redis 6 has the first three, and modules use the
// others internally. A pattern covers only the names that are not in the command table.
var hiddenCommands = []string{"host:", "post", "stralgo", "ft.*", "_ft.*", "search.*", "timeseries.*"}

// KnownElsewhere reports whether a lower-case name without a row is a command of Redis or Valkey.
func KnownElsewhere(name string) bool {
	// The lists name all commands of a module by one pattern, such as "ft.*".
	if module, _, found := strings.Cut(name, "."); found {
		name = module + ".*"
	}
	return slices.Contains(hiddenCommands, name) || slices.ContainsFunc(UnsupportedCommands, func(u Unsupported) bool {
		return slices.Contains(strings.Fields(u.Names), name)
	})
}
