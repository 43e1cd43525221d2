package commandinfo

import (
	"bytes"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Handlers has COMMAND and its subcommands, by full name.
var Handlers = map[string]func(*control.Request){
	"command":                 commandAll,
	"command|count":           commandCount,
	"command|docs":            commandDocs,
	"command|info":            commandInfo,
	"command|list":            commandList,
	"command|getkeys":         commandGetKeys,
	"command|getkeysandflags": commandGetKeysAndFlags,
}

func commandAll(r *control.Request) {
	all := command.All()
	r.W.ArrayHeader(len(all))
	for _, s := range all {
		writeSpec(r.W, s)
	}
}

func commandCount(r *control.Request) { r.W.Int(int64(len(command.All()))) }

// commandList is COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]. Subcommands are listed too.
func commandList(r *control.Request) {
	keep, ok := commandFilter(r.Args[2:])
	if !ok {
		r.Fail("syntax error")
		return
	}
	var names []string
	for _, s := range command.All() {
		for _, s := range append([]*command.Spec{s}, supportedSubcommands(s)...) {
			if keep(s) {
				names = append(names, s.FullName())
			}
		}
	}
	r.W.StringSet(names...)
}

// commandFilter parses the options of COMMAND LIST into a predicate that selects the commands to list: by module, ACL
// category or glob pattern. Without options it selects all. ok is false for a syntax error.
func commandFilter(args [][]byte) (keep func(*command.Spec) bool, ok bool) {
	if len(args) == 0 {
		return func(*command.Spec) bool { return true }, true
	}
	if len(args) != 3 || !strings.EqualFold(string(args[0]), "filterby") {
		return nil, false
	}
	value := strings.ToLower(string(args[2]))
	switch strings.ToLower(string(args[1])) {
	case "module":
		return func(s *command.Spec) bool { return value != "" && strings.EqualFold(s.Module(), value) }, true
	case "aclcat":
		return func(s *command.Spec) bool { return slices.Contains(s.Categories(), "@"+value) }, true
	case "pattern":
		return func(s *command.Spec) bool { return syntax.Matches([]byte(value), []byte(s.FullName())) }, true
	}
	return nil, false
}

// Lookup finds a command by its full name, such as "get" or "config|get". A subcommand that is in the table only to be
// rejected as unsupported is not found.
func Lookup(name []byte) (*command.Spec, bool) {
	container, sub, divided := bytes.Cut(name, []byte("|"))
	s, ok := command.Lookup(container)
	if !ok || !divided {
		return s, ok
	}
	if s, ok = s.Subcommand(sub); ok && s.Refusal != "" {
		return nil, false
	}
	return s, ok
}

// commandInfo answers COMMAND INFO [name ...] with the arity, flags and key positions of each named command, or of all
// commands if none is named. It writes null for unknown names.
func commandInfo(r *control.Request) {
	if len(r.Args) == 2 {
		commandAll(r)
		return
	}
	r.W.ArrayHeader(len(r.Args) - 2)
	for _, name := range r.Args[2:] {
		if s, ok := Lookup(name); ok {
			writeSpec(r.W, s)
		} else {
			r.W.Null()
		}
	}
}

// commandDocs answers COMMAND DOCS [name ...] with the documentation of the named commands, or of all commands if none
// is named. It omits unknown names.
func commandDocs(r *control.Request) {
	specs := command.All()
	if len(r.Args) > 2 {
		specs = nil
		for _, name := range r.Args[2:] {
			if s, ok := Lookup(name); ok {
				specs = append(specs, s)
			}
		}
	}
	r.W.MapHeader(len(specs))
	for _, s := range specs {
		writeDocs(r.W, s)
	}
}

// commandGetKeys answers COMMAND GETKEYS command [argument ...] with the arguments that are keys. Cluster clients use
// it to route commands whose key positions they cannot work out themselves.
func commandGetKeys(r *control.Request) {
	_, keys, refusal := keysOf(r.Args[2:])
	if refusal != "" {
		r.Fail(refusal)
		return
	}
	r.W.ArrayHeader(len(keys))
	for _, key := range keys {
		r.W.Bulk(key)
	}
}

// keysOf returns the spec and the keys of a command, given its name and arguments, for COMMAND GETKEYS and
// GETKEYSANDFLAGS. If the command is unknown, malformed or has no keys, refusal is Redis's error message.
func keysOf(args [][]byte) (spec *command.Spec, keys [][]byte, refusal string) {
	spec, ok := command.Lookup(args[0])
	if ok && spec.Container() && len(args) > 1 {
		spec, ok = spec.Subcommand(args[1])
	}
	switch {
	case !ok:
		return nil, nil, "Invalid command specified"
	case !spec.HasKeys():
		return nil, nil, "The command has no key arguments"
	case spec.CheckArity(args) != nil:
		return nil, nil, "Invalid number of arguments specified for command"
	}
	// A script may declare zero keys. For any other command, finding none means that the arguments are malformed.
	if keys = spec.Keys(args); len(keys) == 0 && !spec.Flags.Has(command.SpecScript) {
		return nil, nil, "Invalid arguments specified for command"
	}
	return spec, keys, ""
}

// writeSpec describes one command in the reply of COMMAND or COMMAND INFO, from which cluster clients learn where its
// keys are. It writes the ten fields of Redis 7: name, arity, flags, first key, last key, key step, ACL categories,
// tips, key specifications and subcommands.
func writeSpec(w *resp.Writer, s *command.Spec) {
	w.ArrayHeader(10)
	w.BulkString(s.FullName())
	w.Int(int64(s.Arity))
	writeSimpleSet(w, s.InfoFlags())
	first, last, step := s.RoutingRange()
	w.Int(int64(first))
	w.Int(int64(last))
	w.Int(int64(step))
	writeSimpleSet(w, s.Categories())
	w.StringSet(strings.Fields(s.Tips)...)
	writeKeySpecs(w, keySpecs(s))
	subcommands := supportedSubcommands(s)
	w.SetHeader(len(subcommands))
	for _, sub := range subcommands {
		writeSpec(w, sub)
	}
}

// writeDocs writes one command's entry in the map that COMMAND DOCS returns: the name, then a map with its
// documentation. That map has four fixed fields, followed by the arguments and subcommands if there are any.
func writeDocs(w *resp.Writer, s *command.Spec) {
	subcommands, arguments := supportedSubcommands(s), arguments(s.Syntax)
	fields := 4
	if len(arguments) > 0 {
		fields++
	}
	if len(subcommands) > 0 {
		fields++
	}
	w.BulkString(s.FullName())
	w.MapHeader(fields)
	w.Strings("summary", s.Summary+".", "since", s.Since, "group", string(s.Group), "complexity", s.Complexity)
	if len(arguments) > 0 {
		w.BulkString("arguments")
		w.ArrayHeader(len(arguments))
		for _, argument := range arguments {
			writeArgument(w, argument)
		}
	}
	if len(subcommands) > 0 {
		w.BulkString("subcommands")
		w.MapHeader(len(subcommands))
		for _, sub := range subcommands {
			writeDocs(w, sub)
		}
	}
}

// writeArgument describes one argument of a command in the reply of COMMAND DOCS. argument is an element of the
// command's syntax string, in brackets if it is optional. The syntax has no types, so every argument is a "string".
func writeArgument(w *resp.Writer, argument string) {
	name, optional := strings.CutPrefix(argument, "[")
	fields := 2
	if optional {
		name = strings.TrimSuffix(name, "]")
		fields++
	}
	w.MapHeader(fields)
	w.Strings("name", name)
	w.Strings("type", "string")
	if optional {
		w.BulkString("flags")
		writeSimpleSet(w, []string{"optional"})
	}
}

// arguments splits a command's syntax string, such as "key [EX seconds]", into the arguments that COMMAND DOCS lists.
// It splits at spaces outside of brackets, so an optional group stays one argument.
func arguments(syntax string) []string {
	var words []string
	depth, start := 0, 0
	// The added space ends the last argument.
	for i, c := range syntax + " " {
		switch {
		case c == '[':
			depth++
		case c == ']':
			depth--
		case c == ' ' && depth == 0:
			if i > start {
				words = append(words, syntax[start:i])
			}
			start = i + 1
		}
	}
	return words
}

// supportedSubcommands returns the subcommands that are supported.
func supportedSubcommands(s *command.Spec) []*command.Spec {
	return slices.DeleteFunc(slices.Clone(s.Subcommands), func(sub *command.Spec) bool { return sub.Refusal != "" })
}

func writeSimpleSet(w *resp.Writer, words []string) {
	w.SetHeader(len(words))
	for _, word := range words {
		w.SimpleString(word)
	}
}

// commandGetKeysAndFlags answers COMMAND GETKEYSANDFLAGS command [argument ...] with each key of that command and its
// access flags, such as "RW" and "update". The first key may have different flags than the others, as the source and
// the destination of COPY do.
func commandGetKeysAndFlags(r *control.Request) {
	spec, keys, refusal := keysOf(r.Args[2:])
	if refusal != "" {
		r.Fail(refusal)
		return
	}
	access, others := spec.KeyAccessOf(r.Args[2:])
	r.W.ArrayHeader(len(keys))
	for _, key := range keys {
		r.W.ArrayHeader(2)
		r.W.Bulk(key)
		writeSimpleSet(r.W, access)
		access = others
	}
}

// Help answers the HELP subcommand of any container command, such as CONFIG HELP. It lists the syntax and summary of
// each supported subcommand, as Redis does with one status line each.
func Help(r *control.Request) {
	container, _ := command.Lookup(r.Args[0])
	lines := []string{container.Name + " <subcommand> [<arg> ...]. Subcommands are:"}
	for _, sub := range supportedSubcommands(container) {
		lines = append(lines, sub.Name+" "+sub.Syntax, "    "+sub.Summary+".")
	}
	r.W.ArrayHeader(len(lines))
	for _, line := range lines {
		r.W.SimpleString(line)
	}
}
