package client

import (
	"fmt"
	"strconv"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
)

// connectionCommands are refused by Do because they change or report the state of one connection, and calls share
// connections. The values are hints for the error.
var connectionCommands = map[string]string{
	"auth": "", "hello": "", "quit": "", "reset": "", "select": "", "readonly": "", "readwrite": "", "asking": "",
	"client|setname": "", "client|setinfo": "", "client|getname": "", "client|id": "", "client|info": "",
	"kata|consistency": "choose a level with With", "kata|session": "use a Session", "kata|last": "use Tell",
	"kata|with": "choose with With", "kata|in": "choose with Database",
	"multi": "use Transact", "exec": "use Transact", "discard": "use Transact",
	"watch": "use Transact", "unwatch": "use Transact", "kata|watch": "use Transact",
}

// anyCall returns a call of any command. A command that the command table does not know is taken for a write and sent
// to any node.
func anyCall(args []any) (*call, error) {
	k := &call{slot: noSlot, writes: true}
	for i, arg := range args {
		b, err := argument(i, arg)
		if err != nil {
			return nil, err
		}
		k.args = append(k.args, b)
	}
	if len(k.args) == 0 {
		return nil, &ArgumentError{Index: -1}
	}
	spec, err := command.Resolve(k.args)
	if err != nil {
		k.writes = false // the server refuses it as well, unless its release knows more
		if _, known := command.Lookup(k.args[0]); !known {
			k.writes = true
		}
		return k, nil
	}
	name := spec.FullName()
	if hint, refuse := connectionCommands[name]; refuse {
		if hint != "" {
			hint = ": " + hint
		}
		return nil, fmt.Errorf("%s is about one connection, and calls share them%s", k.name(), hint)
	}
	k.writes = spec.Flags.Has(command.SpecWrite)
	k.hasOnce = name == "kata|once"
	k.wait = command.WaitOf(k.args)
	k.onDatabase = spec.Target == command.TargetDatabase
	if keys := spec.Keys(k.args); spec.RunsOnShards() && len(keys) > 0 {
		k.onKeys, k.key, k.slot = true, keys[0], int(slot.Of(keys[0]))
	}
	return k, nil
}

// argument converts an argument to the bytes that are sent.
func argument(index int, arg any) ([]byte, error) {
	switch arg := arg.(type) {
	case []byte:
		return arg, nil
	case string:
		return []byte(arg), nil
	case int:
		return strconv.AppendInt(nil, int64(arg), 10), nil
	case int64:
		return strconv.AppendInt(nil, arg, 10), nil
	case uint64:
		return strconv.AppendUint(nil, arg, 10), nil
	case float64:
		return strconv.AppendFloat(nil, arg, 'g', -1, 64), nil
	}
	return nil, &ArgumentError{Index: index, Value: arg}
}
