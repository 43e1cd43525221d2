package str

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// setNeeds returns the ACL permissions that SET needs for its key: write, and also read if the option GET returns the
// old value.
func setNeeds(args [][]byte) command.Needs {
	for _, arg := range args[3:] {
		if syntax.EqualFold(arg, "get") {
			return command.NeedsRead | command.NeedsWrite
		}
	}
	return command.NeedsWrite
}

// bitFieldNeeds returns the ACL permissions that BITFIELD needs for its key. It needs only read permission if it has
// nothing but GET operations and OVERFLOW options. Anything else, including malformed arguments, also needs write
// permission.
func bitFieldNeeds(args [][]byte) command.Needs {
	for rest := args[2:]; len(rest) > 0; {
		switch {
		case syntax.EqualFold(rest[0], "get") && len(rest) > 2:
			rest = rest[3:]
		case syntax.EqualFold(rest[0], "overflow") && len(rest) > 1:
			rest = rest[2:]
		default:
			return command.NeedsRead | command.NeedsWrite
		}
	}
	return command.NeedsRead
}

func isValueCondition(arg []byte) bool {
	return syntax.EqualFold(arg, "ifeq") || syntax.EqualFold(arg, "ifne") || syntax.EqualFold(arg, "ifdeq") ||
		syntax.EqualFold(arg, "ifdne")
}

var accessFor = [...]string{
	command.NeedsRead: "RO access", command.NeedsWrite: "OW update",
	command.NeedsRead | command.NeedsWrite: "RW access update",
}

// setAccess returns the flags, in Redis's notation, that describe how SET with these arguments uses its key.
func setAccess(args [][]byte) string {
	if setNeeds(args) == command.NeedsWrite && slices.ContainsFunc(args[3:], isValueCondition) {
		return "RW update"
	}
	return accessFor[setNeeds(args)]
}

func delExAccess(args [][]byte) string {
	if slices.ContainsFunc(args[2:], isValueCondition) {
		return "RW delete"
	}
	return "RM delete"
}

func always([][]byte) bool { return true }
