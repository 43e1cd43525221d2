package access

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

// The commands that a script calls are known only while it runs, on the node that leads the shard. So the user's rules
// are sent there with the operation.

func init() { scripting.SetAuthorizers(scriptChecker) }

// ScriptRules returns the user's name and rules as [command.Operation] carries them; nil: everything is allowed.
func (u *User) ScriptRules() []byte {
	if u.fullAccess {
		return nil
	}
	return u.encodeRules(nil)
}

// ScriptRules is [User.ScriptRules] for scripts in which the renames apply. r may be nil.
func (r *Renames) ScriptRules(user *User) []byte {
	if r.Empty() {
		return user.ScriptRules()
	}
	return user.encodeRules(r.scriptLines())
}

func (u *User) encodeRules(renames [][]byte) []byte {
	return bytes.Join(slices.Concat([][]byte{[]byte(u.Name())}, u.Record().Rules, renames), []byte("\n"))
}

// scriptChecker returns the authorizer for the commands that a Lua script calls. Those are known only while the script
// runs, on the shard's leader, so the caller's permissions travel with the operation. rules is the result of
// ScriptRules: a line with the user's name, then lines with ACL selectors and with renamed commands.
func scriptChecker(rules []byte) scripting.Authorizer {
	lines := bytes.Split(rules, []byte("\n"))
	renames := new(Renames)
	// addScriptLine moves the renames into renames, which leaves only the selectors.
	user := Compile(&placement.User{Name: string(lines[0]), Rules: slices.DeleteFunc(lines[1:], renames.addScriptLine)})
	denial := func(v Decision) (scripting.Denial, *katakv.Error) {
		err := v.Error(user)
		return scripting.Denial{Reason: uint8(v.Reason), Object: v.Object},
			katakv.Errorf(err.Code, "ACL failure in script: %s", err.Message)
	}
	return scripting.Authorizer{
		Translate: renames.Translate,
		Check: func(spec *command.Spec, args [][]byte) (scripting.Denial, *katakv.Error) {
			v := user.Check(spec, args)
			if v.Reason == Allowed {
				return scripting.Denial{}, renames.CheckIndirect(spec, args)
			}
			return denial(v)
		},
		CheckPrefixes: func(spec *command.Spec, args [][]byte, prefixes []string) (scripting.Denial, *katakv.Error) {
			if v := user.CheckPrefixes(spec, args, prefixes, command.NeedsRead); v.Reason != Allowed {
				return denial(v)
			}
			return scripting.Denial{}, nil
		},
	}
}
