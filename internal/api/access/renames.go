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

// Add renames a command. An empty new name disables it.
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
	r.remaining = r.Restrict(Default())
	return nil
}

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

// Translate replaces a new name in args[0] by the command's own. It returns false for the former name of a command,
// which the caller must treat as unknown.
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

// CheckIndirect returns an error if a KATA command contains a renamed command, or is its equivalent.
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

// Restrict returns the user without permission for the renamed commands. It is for interfaces that have no command
// names, such as HTTP.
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

// scriptLines returns the lines that describe the renames in [User.ScriptRules].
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

// addScriptLine reverses scriptLines. It returns false for other lines.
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
