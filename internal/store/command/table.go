package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxNameBytes is longer than any command name, so [Lookup] need not search for longer ones.
const maxNameBytes = 32

// table maps names to commands; sorted lists the same commands by name. nodeTable has the commands that only nodes
// send, to each other.
var (
	families         []*Family
	sorted           []*Spec
	table, nodeTable map[string]*Spec
)

// Install builds the command table from all data types and the other families (groups of related commands). Package
// catalog calls it once, when it is initialized. It panics if a type is incomplete, a name or number is used twice, or
// a family has rows but is not listed. Finally it precomputes the ACL key permissions of public commands.
func Install(types []*DataType, others ...*Family) {
	invariant.Check(table == nil, "the command table is installed twice")
	for _, d := range types {
		d.install()
		families = append(families, d.Commands...)
	}
	families = append(families, others...)
	var public, internal []*Spec
	for _, f := range families {
		public, internal = append(public, f.public...), append(internal, f.internal...)
	}
	invariant.Check(len(public)+len(internal) == rowsAdded, "a family of commands is not listed in package catalog")
	sorted = buildSorted(public)
	table, nodeTable = buildTable(sorted), buildTable(internal)
	addKeyNeeds(sorted)
}

// checkInstalled panics if the command table is missing. The program would otherwise treat every command and type as
// unknown.
func checkInstalled() {
	invariant.Check(table != nil, "the command table is missing: import internal/store/command/catalog")
}

// buildSorted returns the top-level commands, sorted by name. It attaches each row with a name such as
// "object|encoding" to its container, and gives all commands and subcommands consecutive ids; see [Spec.ID].
func buildSorted(rows []*Spec) []*Spec {
	var all, subcommands []*Spec
	for _, s := range rows {
		if strings.Contains(s.Name, "|") {
			subcommands = append(subcommands, s)
		} else {
			all = append(all, s)
		}
	}
	containers := buildTable(all)
	for _, s := range subcommands {
		var container string
		container, s.Name, _ = strings.Cut(s.Name, "|")
		containers[container].Subcommands = append(containers[container].Subcommands, s)
	}
	slices.SortFunc(all, bySpecName)
	id := 0
	for _, s := range all {
		s.id = id
		slices.SortFunc(s.Subcommands, bySpecName)
		for _, sub := range s.Subcommands {
			id++
			sub.parent, sub.id = s, id
		}
		id++
	}
	return all
}

// buildTable indexes rows of commands by name. It panics if two have the same name.
func buildTable(all []*Spec) map[string]*Spec {
	m := make(map[string]*Spec, len(all))
	for _, s := range all {
		invariant.Check(m[s.Name] == nil, "two commands are named %s", s.Name)
		m[s.Name] = s
	}
	return m
}

func bySpecName(a, b *Spec) int { return strings.Compare(a.Name, b.Name) }

// All returns every command, sorted by name. The result must not be changed.
func All() []*Spec {
	checkInstalled()
	return sorted
}

// Named returns the command of clients or nodes with a name in lower case, or nil.
func Named(name string) *Spec {
	checkInstalled()
	if s := nodeTable[name]; s != nil {
		return s
	}
	return table[name]
}

// Lookup finds a command by its name in any case. It does not allocate.
func Lookup(name []byte) (*Spec, bool) {
	var buf [maxNameBytes]byte
	if len(name) > len(buf) {
		return nil, false
	}
	s, ok := table[string(syntax.Lower(buf[:0], name))]
	if !ok {
		checkInstalled()
	}
	return s, ok
}

// Count returns the number of commands and subcommands that clients can use.
func Count() int {
	last := All()[len(sorted)-1]
	return last.id + len(last.Subcommands) + 1
}

// ResolveInternal is like Resolve, and also finds the commands that nodes send each other.
func ResolveInternal(args [][]byte) (*Spec, *katakv.Error) {
	if s, ok := nodeTable[string(args[0])]; ok {
		return s, s.CheckArity(args)
	}
	return Resolve(args)
}

// Resolve finds the command or subcommand that args name, and checks the number of arguments. args must contain at
// least the command's name. Errors have Redis's words.
func Resolve(args [][]byte) (*Spec, *katakv.Error) {
	s, ok := Lookup(args[0])
	if !ok {
		return nil, UnknownCommand(args)
	}
	if err := s.CheckArity(args); err != nil {
		return nil, err
	}
	if len(s.Subcommands) == 0 || len(args) < 2 {
		return s, s.refused()
	}
	sub, ok := s.Subcommand(args[1])
	if !ok {
		return nil, syntax.Invalidf("unknown subcommand '%s'. Try %s HELP.",
			syntax.Printable(args[1]), strings.ToUpper(s.Name))
	}
	if err := sub.refused(); err != nil {
		return nil, err
	}
	return sub, sub.CheckArity(args)
}

// UnknownCommand returns the error for a command that does not exist, in Redis's words because clients match on them.
// For a Redis command that KataKV deliberately lacks, it gives the reason. Otherwise it echoes the start of the
// arguments, as Redis does.
func UnknownCommand(args [][]byte) *katakv.Error {
	if why, known := UnsupportedReason(args[0]); known {
		return syntax.Invalidf("unknown command '%s': %s", syntax.Printable(args[0]), why)
	}
	var rest strings.Builder
	for _, arg := range args[1:] {
		if rest.Len() >= syntax.MaxEchoBytes {
			break
		}
		fmt.Fprintf(&rest, "'%s' ", syntax.Printable(arg[:min(len(arg), syntax.MaxEchoBytes-rest.Len())]))
	}
	return syntax.Invalidf("unknown command '%s', with args beginning with: %s",
		syntax.Printable(args[0]), rest.String())
}
