package client

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/base/slot"
)

// alternatives are hints for the error with which Do refuses a command on the state of one connection.
var alternatives = map[string]string{
	"kata|consistency": "choose a level with With", "kata|session": "use a Session", "kata|last": "use Tell",
	"kata|with": "choose with With", "kata|in": "choose with Database", "kata|order": "use Transact for order",
	"multi": "use Transact", "exec": "use Transact", "discard": "use Transact",
	"watch": "use Transact", "unwatch": "use Transact", "kata|watch": "use Transact",
	"select": "choose with Database", "auth": "set User and Password in the Config",
	"kata|observe": "use Watch", "kata|crossslot": "use Transact, or plain ports",
}

// anyCall builds the call for a command that the user passes to Do. The embedded command table says whether the command
// writes or blocks, and which key routes it. A command that the table does not know is treated as a write, so that it
// is never retried unsafely, and is sent to any node.
func anyCall(args []any) (*call, error) {
	k := &call{args: make([][]byte, 0, len(args)), slot: noSlot, writes: true}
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
		// A known name with a wrong subcommand or argument count cannot write, since the server rejects it too, unless
		// its release is newer. It is still sent, so that the user gets the server's error.
		k.writes = !known
		return k, nil
	}
	// Look past prefixes such as KATA ONCE, which also accepts EXEC.
	inner, _ := innerCommand(k.args)
	for _, c := range []*commandInfo{info, inner} {
		if c != nil && c.stateful {
			return nil, connectionStateError(c)
		}
	}
	k.writes = info.writes
	k.hasKataOnce = info.name == "kata|once"
	// An error from a script does not prove that nothing was written.
	if inner != nil {
		k.script = inner.script && inner.writes
	}
	k.wait = blockingOf(k.args)
	k.onDatabase = info.onDatabase
	if key, ok := routingKey(k.args); ok {
		k.onKeys, k.key, k.slot = true, key, int(slot.Of(key))
	}
	return k, nil
}

// connectionStateError returns the error for a command on the state of one connection.
func connectionStateError(c *commandInfo) error {
	name := strings.ToUpper(strings.ReplaceAll(c.name, "|", " "))
	hint := cmp.Or(alternatives[c.name], "use a connection of your own, from Dial")
	return fmt.Errorf("%s changes or reads connection state, but calls share connections: %s", name, hint)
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
