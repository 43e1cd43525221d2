package command

import "strings"

// KeyAccess returns the flags of Redis's key specifications, such as "RW" and "update", for the first key of the
// command and for its other keys. COMMAND reports them, and ACL key permissions follow from them.
func (s *Spec) KeyAccess() (first, others []string) {
	access := s.Access
	switch {
	case access != "":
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

// needsOf returns the ACL key permissions that follow from the flags of a Redis key specification. As in Redis, "RO",
// "RW" and the like do not count: only "access" reveals the value, and so needs read permission.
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

// ReturnsValues reports whether the reply may contain stored values, and so may be large. The server delays such writes
// while unread replies exceed their memory budget.
func (op *Operation) ReturnsValues() bool {
	if !op.Writes() || op.MayHaveScripts() {
		return true
	}
	if !op.Spec.Flags.Has(SpecReturnsValues) {
		return false
	}
	// SET returns the old value only with the option GET, which is also when it needs read permission.
	return op.Spec.VariableNeeds == nil || op.Spec.VariableNeeds(op.Args)&NeedsRead != 0
}

// ReadsByPattern reports whether the command reads keys whose names it derives from a pattern and the elements of
// another key. Such names are not known before the command runs, so only users who may read all keys may run it.
func (s *Spec) ReadsByPattern(args [][]byte) bool { return s.DerivesKeys != nil && s.DerivesKeys(args) }
