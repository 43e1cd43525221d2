package command

import "strings"

// keyAccess says, with the flags of Redis's key specifications, what a command does with its keys. Flags after a
// semicolon apply to all keys but the first. Commands that are not listed have "RW access update" if they write, and
// "RO access" otherwise. Data types add theirs through [Family].
var keyAccess = ByCommand(map[string]string{
	"RO": "exists memory|usage object|encoding " +
		"object|freq object|idletime object|refcount touch type watch",
	"RM delete":                  "del unlink",
	"OW update":                  "restore restore-asking kata|set",
	"RW update":                  "expire expireat persist pexpire pexpireat",
	"RW access delete":           "kata|del migrate",
	"RO access;OW update":        "copy sort",
	"RW access delete;OW update": "rename",
	"RW access delete;OW insert": "renamenx",
})

// ByCommand turns a map from a text to the commands that have it, with spaces between, into one from commands to texts.
func ByCommand(commandsOf map[string]string) map[string]string {
	texts := map[string]string{}
	for text, commands := range commandsOf {
		for name := range strings.FieldsSeq(commands) {
			texts[name] = text
		}
	}
	return texts
}

// KeyAccess returns Redis's flags for the first key of the command, and for its other keys.
func (s *Spec) KeyAccess() (first, others []string) {
	access, known := keyAccess[s.FullName()]
	switch {
	case known:
	case s.Flags.Has(SpecWrite):
		access = "RW access update"
	default:
		access = "RO access"
	}
	one, more, apart := strings.Cut(access, ";")
	if !apart {
		more = one
	}
	return strings.Fields(one), strings.Fields(more)
}

// Needs is a set of permissions that a user needs for a key to use a command on it.
type Needs uint8

// The permissions. Some commands need neither, because they reveal nothing about the value.
const (
	NeedsRead Needs = 1 << iota
	NeedsWrite
)

// KeyNeeds returns the permissions that a whole command needs for its first key, and for each other key. args must have
// been checked.
func (s *Spec) KeyNeeds(args [][]byte) (first, others Needs) {
	if s.VariableNeeds != nil {
		first = s.VariableNeeds(args)
		return first, first
	}
	return s.needs[0], s.needs[1]
}

func needsOf(access []string) (n Needs) {
	for _, word := range access {
		switch word {
		case "access":
			n |= NeedsRead
		case "insert", "update", "delete":
			n |= NeedsWrite
		}
	}
	return n
}

// addKeyNeeds derives the permissions of each command from its flags for keys.
func addKeyNeeds(specs []*Spec) {
	for _, s := range specs {
		first, others := s.KeyAccess()
		s.needs = [2]Needs{needsOf(first), needsOf(others)}
		addKeyNeeds(s.Subcommands)
	}
}

// valueReturning has the commands that write and may reply with what clients have stored. SET does with the option GET.
var valueReturning = ByCommand(map[string]string{
	"values": "sort",
})

// ReturnsValues reports whether the reply may hold what clients have stored, and so may be large.
func (op *Operation) ReturnsValues() bool {
	if !op.Writes() || op.MayHaveScripts() {
		return true
	}
	if op.Spec.Name == "set" {
		needs, _ := op.Spec.KeyNeeds(op.Args)
		return needs&NeedsRead != 0
	}
	return valueReturning[op.Spec.FullName()] != ""
}

// ReadsByPattern reports whether the command reads keys whose names it derives from a pattern and the elements of
// another key. Such names are not known before the command runs, so only users who may read all keys may run it.
func (s *Spec) ReadsByPattern(args [][]byte) bool { return s.DerivesKeys != nil && s.DerivesKeys(args) }
