package subcode

import (
	"strings"

	"github.com/katakv/katakv"
)

// Stored replies and errors that pass through a script have no subcodes, and are recognized by these messages. So the
// texts must not change.
const (
	OverdueSuffix       = " did not get to the write in time; nothing was changed: try again later"
	ReservedText        = "a command on several shards has reserved the key; nothing was changed: try again"
	LacksSlotsPrefix    = "Script attempted to access keys that do not hash to the same slot"
	NoAccessHistoryText = "the use of keys is recorded only in databases with a limit, and by the leader of the " +
		"shard: see CONFIG SET maxmemory, and read at level strong"
)

// FromMessage restores the subcode of a decoded error: the internal refinement of its public code, on which nodes
// branch. A stored reply carries only the public code, so the subcode is recognized by the message. For any
// other error it returns c.
func FromMessage(c katakv.Code, message string) katakv.Code {
	switch {
	case c == Public(Overdue) && strings.HasSuffix(message, OverdueSuffix):
		return Overdue
	case c == Public(Reserved) && message == ReservedText:
		return Reserved
	case c == Public(LacksSlots) && strings.HasPrefix(message, LacksSlotsPrefix):
		return LacksSlots
	case c == Public(NoAccessHistory) && message == NoAccessHistoryText:
		return NoAccessHistory
	}
	return c
}
