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
		for _, s := range append([]*command.Spec{s}, offered(s)...) {
			if keep(s) {
				names = append(names, s.FullName())
			}
		}
	}
	r.W.StringSet(names...)
}

// commandFilter reads the options of COMMAND LIST.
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

// Lookup finds a command by its full name, "get" or "config|get".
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

// commandInfo is COMMAND INFO. It writes null for unknown names.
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

// commandDocs is COMMAND DOCS. It leaves out unknown names.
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

// keysOf returns the keys of a whole command. If it has none or is wrong, refusal is the error.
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
	if keys = spec.Keys(args); len(keys) == 0 && !spec.Flags.Has(command.SpecScript) {
		return nil, nil, "Invalid arguments specified for command"
	}
	return spec, keys, ""
}

// writeSpec writes one entry of COMMAND's reply: the ten fields of Redis 7.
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
	w.StringSet(s.Tips()...)
	writeKeySpecs(w, keySpecs(s))
	subcommands := offered(s)
	w.SetHeader(len(subcommands))
	for _, sub := range subcommands {
		writeSpec(w, sub)
	}
}

// writeDocs writes one pair of COMMAND DOCS's reply.
func writeDocs(w *resp.Writer, s *command.Spec) {
	subcommands, arguments := offered(s), arguments(s.Syntax)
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

// writeArgument writes an entry of the arguments in COMMAND DOCS. Brackets mark it as optional.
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

// arguments splits a syntax at spaces outside of brackets.
func arguments(syntax string) []string {
	var words []string
	depth, start := 0, 0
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

// offered returns the subcommands that are supported.
func offered(s *command.Spec) []*command.Spec {
	return slices.DeleteFunc(slices.Clone(s.Subcommands), func(sub *command.Spec) bool { return sub.Refusal != "" })
}

func writeSimpleSet(w *resp.Writer, words []string) {
	w.SetHeader(len(words))
	for _, word := range words {
		w.SimpleString(word)
	}
}

// commandGetKeysAndFlags is COMMAND GETKEYSANDFLAGS command [argument ...].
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

// Help is the HELP subcommand: it lists the other ones.
func Help(r *control.Request) {
	container, _ := command.Lookup(r.Args[0])
	lines := []string{container.Name + " <subcommand> [<arg> ...]. Subcommands are:"}
	for _, sub := range offered(container) {
		lines = append(lines, sub.Name+" "+sub.Syntax, "    "+sub.Summary+".")
	}
	r.W.ArrayHeader(len(lines))
	for _, line := range lines {
		r.W.SimpleString(line)
	}
}
