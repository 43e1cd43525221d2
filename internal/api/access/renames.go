package access

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// Renames are the commands that Redis's rename-command has renamed or disabled. The zero value has none.
//
// A renamed command is reachable only by its new name, from clients and from scripts. Everything else that would run
// it, such as a KATA command or an HTTP request, is denied.
type Renames struct {
	// hidden has the commands that have lost their own name, and aliases the new names in lower case.
	hidden  map[*command.Spec]bool
	aliases map[string]*command.Spec
	// remaining may run all commands except the hidden ones.
	remaining *User
}

// Add applies Redis's directive rename-command. name is the command's current name, which may come from an earlier
// rename. An empty newName disables the command. Renaming a Redis command that KataKV lacks succeeds without effect, so
// that existing configurations load.
func (r *Renames) Add(name, newName string) error {
	name, newName = strings.ToLower(name), strings.ToLower(newName)
	spec := r.find([]byte(name))
	if spec == nil {
		if _, known := command.UnsupportedReason([]byte(name)); known {
			return nil // no name reaches it
		}
		return fmt.Errorf("no such command %.60q", name)
	}
	if newName != name && r.find([]byte(newName)) != nil {
		return errors.New("a command with the new name exists already")
	}
	delete(r.aliases, name)
	r.rename(spec, newName)
	// Cache a user who may run all but the renamed commands, against whom CheckIndirect checks KATA commands.
	r.remaining = r.Restrict(Default())
	return nil
}

// rename hides a command's original name, and makes the command available as newName unless that is empty.
func (r *Renames) rename(spec *command.Spec, newName string) {
	if r.hidden == nil {
		r.hidden, r.aliases = map[*command.Spec]bool{}, map[string]*command.Spec{}
	}
	if r.hidden[spec] = true; newName != "" {
		r.aliases[newName] = spec
	}
}

// Empty reports whether no command is renamed. r may be nil.
func (r *Renames) Empty() bool { return r == nil || len(r.hidden) == 0 }

// find returns the command that has this name now, or nil.
func (r *Renames) find(name []byte) *command.Spec {
	if spec, ok := command.Lookup(name); ok && !r.hidden[spec] {
		return spec
	}
	return r.aliases[strings.ToLower(string(name))]
}

// Translate applies rename-command to a request: if args[0] is a new name, it is replaced in place by the command's
// original name. Translate returns false for the original name of a renamed or disabled command, which the caller must
// treat as unknown. Names that match no command pass unchanged, for the caller's lookup to reject.
func (r *Renames) Translate(args [][]byte) (known bool) {
	if r.Empty() {
		return true
	}
	own, exists := command.Lookup(args[0])
	if exists && !r.hidden[own] {
		return true
	}
	if spec := r.find(args[0]); spec != nil {
		args[0] = []byte(spec.Name)
		return true
	}
	return !exists
}

// CheckIndirect keeps KATA commands from bypassing rename-command. It returns an error if a KATA command wraps a
// renamed or disabled command, or is its equivalent, as KATA GET is of GET. It reuses the ACL check, with a user who
// may run everything except the renamed commands.
func (r *Renames) CheckIndirect(spec *command.Spec, args [][]byte) *katakv.Error {
	if spec.Group != command.GroupKata || r.Empty() {
		return nil
	}
	remaining := r.remaining
	if remaining == nil { // in a script
		remaining = r.Restrict(Default())
	}
	if v := remaining.Check(spec, args); v.Reason != Allowed {
		return katakv.Errorf(katakv.CodeNoPermission, "the '%s' command is renamed or disabled", v.Object)
	}
	return nil
}

// Restrict returns a copy of the user who may not run the commands that rename-command has renamed or disabled.
// Interfaces without command names, such as HTTP, would otherwise bypass the renames.
func (r *Renames) Restrict(user *User) *User {
	if r.Empty() {
		return user
	}
	next := &User{record: user.record, renames: r}
	for i := range user.selectors {
		s := user.selectors[i].clone()
		for _, spec := range r.sortedHidden() {
			if spec.Group != command.GroupKata { // renaming KATA must not deny its equivalents
				_ = s.commands.apply("-" + spec.Name) // cannot fail: the command exists
			}
		}
		next.selectors = append(next.selectors, s)
	}
	next.cacheFullAccess()
	// Protected mode refuses remote clients only as an unrestricted user. A rename must not lift that protection.
	next.unrestrictedByRules = user.unrestrictedByRules
	return next
}

// Recompile returns the user for a newer record, without permission for the same renamed commands.
func (u *User) Recompile(record *placement.User) *User { return u.renames.Restrict(Compile(record)) }

func (r *Renames) sortedHidden() []*command.Spec {
	byName := func(a, b *command.Spec) int { return strings.Compare(a.Name, b.Name) }
	return slices.SortedFunc(maps.Keys(r.hidden), byName)
}

// renameMark begins a line of script rules that renames a command: "\x00NAME NEW", with NEW in hexadecimal digits. No
// ACL rule contains a zero byte.
const renameMark = "\x00"

// scriptLines encodes the renamed commands, one per line, for [Renames.ScriptRules]. They travel with a script to the
// node that runs it, so that the script cannot bypass them. New names are in hexadecimal, because they may contain the
// separators.
func (r *Renames) scriptLines() (lines [][]byte) {
	newNames := make(map[*command.Spec]string, len(r.aliases))
	for name, spec := range r.aliases {
		newNames[spec] = name
	}
	for _, spec := range r.sortedHidden() {
		lines = append(lines, []byte(renameMark+spec.Name+" "+hex.EncodeToString([]byte(newNames[spec]))))
	}
	return lines
}

// addScriptLine decodes one line of the rules that travel with a script. If [Renames.scriptLines] has encoded it, it
// adds the rename to r and returns true. Other lines are ACL rules, for which it returns false.
func (r *Renames) addScriptLine(line []byte) bool {
	text, isRename := strings.CutPrefix(string(line), renameMark)
	if !isRename {
		return false
	}
	name, digits, _ := strings.Cut(text, " ")
	if spec, ok := command.Lookup([]byte(name)); ok {
		newName, _ := hex.DecodeString(digits) // scriptLines has encoded it
		r.rename(spec, string(newName))
	}
	return true
}
