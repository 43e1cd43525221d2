package subcode

import (
	"strings"

	"github.com/katakv/katakv"
)

// Nodes below feature level 12 reject subcodes, and recognize these errors by their messages. Stored replies have no
// subcodes either. So the texts must not change.
const (
	OverdueSuffix       = " did not get to the write in time; nothing was changed: try again later"
	ReservedText        = "a command on several shards has reserved the key; nothing was changed: try again"
	LacksSlotsPrefix    = "Script attempted to access keys that do not hash to the same slot"
	NoAccessHistoryText = "the use of keys is recorded only in databases with a limit, and by the leader of the " +
		"shard: see CONFIG SET maxmemory, and read at level strong"
)

// FromLegacy restores the subcode of a decoded error: the internal refinement of its public code, on which nodes
// branch. Older nodes and stored replies carry only the public code, so the subcode is recognized by the message. For
// any other error it returns c.
func FromLegacy(c katakv.Code, message string) katakv.Code {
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
