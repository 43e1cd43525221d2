package str

import (
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// setNeeds returns the permissions for SET, which reads only with the option GET.
func setNeeds(args [][]byte) command.Needs {
	for _, arg := range args[3:] {
		if syntax.EqualFold(arg, "get") {
			return command.NeedsRead | command.NeedsWrite
		}
	}
	return command.NeedsWrite
}

// bitFieldNeeds returns the permissions for BITFIELD, which writes unless all its operations are GET.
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
