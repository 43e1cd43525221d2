package gather

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// Only a shard's leader knows whether it accepts writes, and whether a database is full. So a task executes its
// commands as if there were no limits, and gives its writes the flags of those commands. The leaders then refuse the
// writes exactly if they would have refused the commands.

// inherit gives the writes the demands of the commands that produced them. If the commands changed nothing, an empty
// write carries the demands. k is a key of the commands.
func inherit(writes []command.Operation, demands kv.Demands, k *key) []command.Operation {
	if len(writes) == 0 && demands.Writes {
		empty := command.EmptyWrite(k.name, demands.DenyOOM)
		empty.DB = k.db
		return []command.Operation{empty}
	}
	for i := range writes {
		writes[i].AllowOOM = !demands.DenyOOM
	}
	return writes
}

// AssumeFull must be called when a full database has refused the writes. It reports whether to [Task.Repeat] the task:
// a script without a shebang gets the OOM error from the command that it calls, and may handle it. Otherwise the
// refusal is final.
func (t *Task) AssumeFull() (repeat bool) {
	if t.limits.Full {
		return false
	}
	for i := range t.commands {
		if t.commands[i].DenyOOM() {
			return false
		}
		repeat = repeat || t.commands[i].MayHaveScripts()
	}
	t.limits.Full = repeat
	return repeat
}
