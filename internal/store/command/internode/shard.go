package internode

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of a [command.Tx], beyond its own methods.
type Shard interface {
	// Page returns one page of a listing of keys.
	Page(s Scan) command.Reply
	// HoldsKeys reports whether the command's database has keys in slot from or in a later slot of the same shard.
	HoldsKeys(from katakv.Slot) bool
	// Fetch answers the query of a [Fetch].
	Fetch(key, query []byte) command.Reply
	// ChangeMap applies an encoded change to the cluster map.
	ChangeMap(change []byte) command.Reply
	// BeginAudit marks the index of this log entry as the one at which replicas compare their states.
	BeginAudit()
}
