package client

import (
	"fmt"
	"strconv"

	"github.com/katakv/katakv/internal/base/slot"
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
	info, known := lookupCommand(k.args)
	if info == nil {
		k.writes = !known // the server refuses it as well, unless its release knows more
		return k, nil
	}
	name := info.name
	if hint, refuse := connectionCommands[name]; refuse {
		if hint != "" {
			hint = ": " + hint
		}
		return nil, fmt.Errorf("%s changes or reads connection state, but calls share connections%s", k.name(), hint)
	}
	k.writes = info.writes
	k.hasKataOnce = name == "kata|once"
	if inner, _ := innerCommand(k.args); inner != nil {
		k.script = inner.name == "eval" || inner.name == "evalsha" || inner.name == "fcall"
	}
	k.wait = blockingOf(k.args)
	k.onDatabase = info.onDatabase
	if key, ok := routingKey(k.args); ok {
		k.onKeys, k.key, k.slot = true, key, int(slot.Of(key))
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
