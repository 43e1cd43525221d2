package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Reason says what kind of permission is missing.
type Reason uint8

// The reasons, in Redis's order. If several selectors refuse a command, the highest reason is reported.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedChannel
)

// Decision is the result of checking a command. The zero value allows it.
type Decision struct {
	Reason Reason
	// Object is the command, key or channel that was refused. It may alias the command's arguments.
	Object   string
	position int // of the refused key or channel among the command's
}

// Error returns the error for the client, or nil if the command is allowed. It does not repeat keys.
func (v *Decision) Error(u *User) *katakv.Error {
	switch v.Reason {
	case DeniedCommand:
		return katakv.Errorf(katakv.CodeNoPermission,
			"User %s has no permissions to run the '%s' command", u.Name(), v.Object)
	case DeniedKey:
		return katakv.Errorf(katakv.CodeNoPermission, "No permissions to access a key")
	case DeniedChannel:
		return katakv.Errorf(katakv.CodeNoPermission, "No permissions to access a channel")
	}
	return nil
}

// Explain returns the refusal in the words of ACL DRYRUN.
func (v *Decision) Explain(u *User) string {
	if v.Reason == DeniedKey {
		return fmt.Sprintf("User %s has no permissions to access the '%s' key", u.Name(), v.Object)
	}
	if v.Reason == DeniedChannel {
		return fmt.Sprintf("User %s has no permissions to access the '%s' channel", u.Name(), v.Object)
	}
	return fmt.Sprintf("User %s has no permissions to run the '%s' command", u.Name(), v.Object)
}

// Check decides whether the user's ACL rules allow a command with its keys and channels. The number of its arguments
// must have been checked. For a prefix such as KATA WITH, and for KATA TRANSACTION, the commands inside are checked. If
// those cannot be parsed, the command is allowed here, and fails later with the parse error.
func (u *User) Check(spec *command.Spec, args [][]byte) Decision {
	if u.fullAccess {
		return Decision{}
	}
	for spec.CommandAt > 0 {
		inner, err := command.Resolve(args[spec.CommandAt:])
		if err != nil {
			return Decision{} // it will be refused with this error
		}
		spec, args = inner, args[spec.CommandAt:]
	}
	if spec.HoldsCommands() {
		op, err := spec.Operation(args)
		if err != nil {
			return Decision{}
		}
		return u.CheckOperation(&op)
	}
	return u.CheckOperation(&command.Operation{Spec: spec, Args: args})
}

// CheckOperation is [User.Check] for an operation, which is a parsed command. For a transaction, it checks all commands
// and watched keys.
func (u *User) CheckOperation(op *command.Operation) Decision {
	if u.fullAccess {
		return Decision{}
	}
	if t := txn.Of(op); t != nil {
		return u.CheckTransaction(t)
	}
	return u.check(op.Spec, op.Args)
}

// CheckTransaction decides whether the user's ACL rules allow all commands of a transaction, and returns the first
// denial. A watched key needs the permission to GET it. Unless its value is compared, that to WATCH it will do.
func (u *User) CheckTransaction(t *txn.Transaction) Decision {
	if u.fullAccess {
		return Decision{}
	}
	for i := range t.Commands {
		if v := u.check(t.Commands[i].Spec, t.Commands[i].Args); v.Reason != Allowed {
			return v
		}
	}
	for _, w := range t.Watched {
		args := [][]byte{nil, w.Key}
		v := u.check(get, args)
		mayWatch := v.Reason != Allowed && !w.Predicate.ReadsValue() && u.check(watch, args).Reason == Allowed
		if v.Reason != Allowed && !mayWatch {
			return v
		}
	}
	return Decision{}
}

var watch = lookup("watch")

// check allows a command if one of the user's ACL selectors (independent sets of rules) allows it. If all deny it, it
// returns the denial that Redis would report: a channel before a key before the command itself, and among equals the
// latest argument.
func (u *User) check(spec *command.Spec, args [][]byte) (furthest Decision) {
	for i := range u.selectors {
		v := u.selectors[i].check(spec, args)
		if v.Reason == Allowed {
			return v
		}
		if v.Reason > furthest.Reason || v.Reason == furthest.Reason && v.position > furthest.position {
			furthest = v
		}
	}
	return furthest
}

// check decides whether this one set of ACL rules allows a command, its pub/sub channels and its keys, and returns the
// first denial.
func (s *selector) check(spec *command.Spec, args [][]byte) Decision {
	// A KATA command such as KATA GET needs the permission of its Redis equivalent, but has its own key positions.
	named := spec
	if spec.PermissionOf != "" {
		named = command.Named(spec.PermissionOf)
	}
	if !s.commands.allows(named, args) {
		return Decision{Reason: DeniedCommand, Object: named.FullName()}
	}
	channels, patterns := channelsOf(spec, args)
	for i, name := range channels {
		if !s.allowsChannel(name, patterns) {
			return Decision{Reason: DeniedChannel, Object: string(name), position: i}
		}
	}
	if spec.DeletedRange != nil {
		return s.checkRangeDeletion(spec.DeletedRange(args).CommonPrefix())
	}
	if s.allKeys || !spec.HasKeys() {
		return Decision{}
	}
	// Keys that derive from a pattern, as in SORT BY, are unknown until the command runs, so all keys must be readable.
	if !s.readsAll() && spec.ReadsByPattern(args) {
		return Decision{Reason: DeniedKey, Object: "those that derive from a pattern"}
	}
	op := command.Operation{Spec: spec, Args: args}
	// The first key may need other permissions (read, write) than the remaining keys.
	needs, others := spec.KeyNeeds(args)
	for i := range op.NumKeys() {
		if key := op.Key(i); !s.allowsKey(key, needs) {
			return Decision{Reason: DeniedKey, Object: string(key), position: i}
		}
		needs = others
	}
	return Decision{}
}

// MayRun reports whether the user may execute a command, given by its full name, on some keys or none.
func (u *User) MayRun(name string) bool {
	spec := lookup(strings.ToLower(name))
	for i := range u.selectors {
		if u.selectors[i].commands.allows(spec, nil) {
			return true
		}
	}
	return false
}

// MayRunOnAll reports whether the user may execute a command on all keys.
func (u *User) MayRunOnAll(name string) bool {
	spec := lookup(strings.ToLower(name))
	for i := range u.selectors {
		if s := &u.selectors[i]; s.allKeys && s.commands.allows(spec, nil) {
			return true
		}
	}
	return false
}

// MayReadAllWith reports whether one set of the user's rules allows a command and reading all keys.
func (u *User) MayReadAllWith(name string) bool {
	spec := lookup(name)
	return slices.ContainsFunc(u.selectors, func(s selector) bool {
		return s.readsAll() && s.commands.allows(spec, nil)
	})
}

// MayRead reports whether the user may GET a key.
func (u *User) MayRead(key []byte) bool {
	return u.fullKeyAccess || u.check(get, [][]byte{nil, key}).Reason == Allowed
}

// MayReadDocument reports whether the user may JSON.GET a key.
func (u *User) MayReadDocument(key []byte) bool {
	return u.fullKeyAccess || u.check(jsonGet, [][]byte{nil, key}).Reason == Allowed
}

var get, jsonGet, scan = lookup("get"), lookup("json.get"), lookup("scan")
