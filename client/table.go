package client

import (
	_ "embed" // for the table
	"fmt"
	"strings"
	"sync"

	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/syntax"
)

// tableText has a line for each command. TestCommandTableIsCurrent generates it from the server's table.
//
//go:embed table.txt
var tableText string

// commandInfo is what the client needs to route and retry a command. The positions of arguments are as in the server's
// command.Spec; zero means none.
type commandInfo struct {
	name  string // such as "get" or "config|get"
	arity int    // zero: the server refuses the command

	firstKey, countAt, streamsAt, commandAt, timeoutAt int

	writes, onDatabase, constantTime, hasSubcommands, script, stateful bool
}

var commandTable = sync.OnceValue(func() map[string]*commandInfo {
	table := make(map[string]*commandInfo)
	for line := range strings.Lines(tableText) {
		if line[0] == '#' {
			continue
		}
		c := &commandInfo{}
		_, err := fmt.Sscan(line, &c.name, &c.arity, &c.firstKey, &c.countAt, &c.streamsAt, &c.commandAt, &c.timeoutAt,
			&c.writes, &c.onDatabase, &c.constantTime, &c.hasSubcommands, &c.script, &c.stateful)
		invariant.NoError(err, "read the command table")
		table[c.name] = c
	}
	return table
})

// lookupCommand returns the command or subcommand that args name, or nil if a server of this release would refuse the
// name or the number of arguments. known says whether the first word is a command.
func lookupCommand(args [][]byte) (c *commandInfo, known bool) {
	if len(args) == 0 {
		return nil, false
	}
	var buf [64]byte // holds any known name without an allocation
	name := syntax.Lower(buf[:0], args[0])
	if c, known = commandTable()[string(name)]; known && c.hasSubcommands && len(args) > 1 {
		c = commandTable()[string(syntax.Lower(append(name, '|'), args[1]))]
	}
	// As in Redis, a positive arity is the exact number of arguments, and a negative one the minimum.
	if c == nil || c.arity != len(args) && (c.arity >= 0 || len(args) < -c.arity) {
		return nil, known
	}
	return c, true
}

// innerCommand skips prefixes such as KATA ONCE, and returns the command after them with its arguments.
func innerCommand(args [][]byte) (*commandInfo, [][]byte) {
	c, _ := lookupCommand(args)
	for c != nil && c.commandAt > 0 {
		args = args[c.commandAt:]
		c, _ = lookupCommand(args)
	}
	return c, args
}

// routingKey returns the first key of a command, whose slot selects the node to send it to. The key is at a fixed
// position, after a key count as in EVAL, or after STREAMS as in XREAD. ok is false if the command has no key, or its
// arguments are invalid.
func routingKey(args [][]byte) (key []byte, ok bool) {
	c, args := innerCommand(args)
	switch {
	case c == nil:
	case c.firstKey > 0:
		return args[c.firstKey], true
	case c.countAt > 0:
		if n, ok := syntax.ParseInt(args[c.countAt]); ok && n > 0 && n < int64(len(args)-c.countAt) {
			return args[c.countAt+1], true
		}
	case c.streamsAt > 0:
		if o, err := syntax.ParseXRead(args); err == nil {
			return args[o.KeysAt], true
		}
	}
	return nil, false
}

// blockingOf returns the timeout of a blocking command, such as BLPOP or XREAD BLOCK, and its position in all, which
// may begin with prefixes such as KATA ONCE. The client uses them to extend its reply timeout and to rewrite the
// argument. It returns nil if the command does not block, or its arguments are invalid.
func blockingOf(all [][]byte) *syntax.Blocking {
	// Every command passes here, and only names that begin with B, KATA or X can block.
	if len(all) == 0 || len(all[0]) == 0 || strings.IndexByte("bkx", all[0][0]|0x20) < 0 {
		return nil
	}
	c, args := innerCommand(all)
	switch prefix := len(all) - len(args); {
	case c == nil:
	case c.timeoutAt != 0:
		at := (len(args) + c.timeoutAt) % len(args) // a negative position counts from the end
		if timeout, err := syntax.ParseTimeout(args[at]); err == nil {
			return &syntax.Blocking{Timeout: timeout, TimeoutAt: prefix + at}
		}
	case c.streamsAt > 0:
		if o, err := syntax.ParseXRead(args); err == nil && o.BlockAt > 0 {
			if b, waits := o.Blocking(args); waits {
				b.TimeoutAt += prefix
				return &b
			}
		}
	}
	return nil
}
