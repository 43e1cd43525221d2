package access

import (
	"bytes"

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
	return bytes.Join(append([][]byte{[]byte(u.Name())}, u.Record().Rules...), []byte("\n"))
}

func scriptChecker(rules []byte) scripting.Authorizer {
	lines := bytes.Split(rules, []byte("\n"))
	user := Compile(&placement.User{Name: string(lines[0]), Rules: lines[1:]})
	return func(spec *command.Spec, args [][]byte) *katakv.Error {
		v := user.Check(spec, args)
		if v.Reason == Allowed {
			return nil
		}
		err := v.Error(user)
		return katakv.Errorf(err.Code, "ACL failure in script: %s", err.Message)
	}
}
