package internode

import (
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// The commands that only nodes use, with each other. Clients cannot call them.
var _ = Commands.AddInternal(&command.Spec{
	Name: "holdskeys", Arity: 2, Flags: command.SpecReadOnly, Target: command.TargetSlot, Options: syntax.CheckSlot(1),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		from, _ := syntax.ParseInt(args[1])
		return command.FlagReply(tx.Internode().(Shard).HoldsKeys(katakv.Slot(from)))
	},
}, &command.Spec{
	Name: "changemap", Arity: 2, Flags: command.SpecWrite,
	Exec: func(tx command.Tx, args [][]byte) command.Reply { return tx.Internode().(Shard).ChangeMap(args[1]) },
}, &command.Spec{
	Name: "shardstatus", Arity: -2, Flags: command.SpecReadOnly | command.SpecAsksLeader, Target: command.TargetShard,
	Options: checkShard,
})

func checkShard(args [][]byte) *katakv.Error {
	if n, ok := syntax.ParseInt(args[1]); !ok || n < 0 {
		return syntax.Invalidf("%q is not a shard number", syntax.Printable(args[1]))
	}
	return nil
}

// HoldsKeys returns the operation that returns 1 if a database has keys in slot from or in a later slot of the same
// shard, otherwise 0.
func HoldsKeys(database uint8, from katakv.Slot) command.Operation {
	op := command.New("holdskeys", syntax.Number(from))
	op.DB = database
	return op
}

// ChangeMap returns the operation that applies a change to the cluster map. change is an encoded placement.Change. The
// operation is for the meta shard. Its reply is the epoch of a map that contains the change.
func ChangeMap(change []byte) command.Operation { return command.New("changemap", change) }

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of [command.Tx.Internode].
type Shard interface {
	// Page returns one page of a listing of keys.
	Page(s Scan) Page
	// HoldsKeys reports whether the command's database has keys in slot from or in a later slot of the same shard.
	HoldsKeys(from katakv.Slot) bool
	// LastChange returns the index of the last applied entry, and an index after which no entry has changed data.
	LastChange() (changed, applied katakv.Index)
	// Fetch answers the query of a [Fetch].
	Fetch(key, query []byte) command.Reply
	// ChangeMap applies an encoded change to the cluster map.
	ChangeMap(change []byte) command.Reply
	// BeginAudit marks the index of this log entry as the one at which replicas compare their states.
	BeginAudit()
}

// Fetch returns the operation with which a workspace reads a key's record and some of its subkeys from the leader.
// Package kv encodes the query and decodes the reply.
func Fetch(key, query []byte) command.Operation { return command.New("fetch", key, query) }

var _ = Commands.AddInternal(&command.Spec{
	Name: "fetch", Arity: 3, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	ValueOverhead: command.MaxValueOverhead,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		return tx.Internode().(Shard).Fetch(args[1], args[2])
	},
})

// LastChange returns the operation that asks the shard of a slot for [Shard.LastChange]. The reply is an array of the
// two indexes.
func LastChange(s katakv.Slot) command.Operation { return command.New("lastchange", syntax.Number(s)) }

var _ = Commands.AddInternal(&command.Spec{
	Name: "lastchange", Arity: 2, Flags: command.SpecReadOnly, Target: command.TargetSlot, Options: syntax.CheckSlot(1),
	Exec: func(tx command.Tx, _ [][]byte) command.Reply {
		changed, applied := tx.Internode().(Shard).LastChange()
		return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
			command.IntReply(int64(changed)), command.IntReply(int64(applied)),
		}}
	},
})

// No single shard can block a command such as BLPOP on keys in several slots, so the client's node does. It waits for
// each key with an operation that pops nothing, and then sends non-blocking commands.

var _ = Commands.AddInternal(&command.Spec{
	Name: "awaitelements", Arity: 4, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		if of, _ := syntax.ParseInt(args[2]); tx.Find(args[1]).Type == command.Type(of) {
			return command.IntReply(1)
		}
		return command.Reply{}
	},
	Options: func(args [][]byte) *katakv.Error {
		of, ok := syntax.ParseInt(args[2])
		timeout, valid := syntax.ParseInt(args[3])
		if !ok || !command.IsCollection(of) || !valid || timeout < 0 {
			return syntax.ErrSyntax
		}
		return nil
	},
	Wait: func(args [][]byte) *command.Wait {
		of, _ := syntax.ParseInt(args[2])
		ms, _ := syntax.ParseInt(args[3])
		blocking := syntax.Blocking{Timeout: time.Duration(ms) * time.Millisecond, TimeoutAt: 3, InMilliseconds: true}
		return &command.Wait{Blocking: blocking, Type: command.Type(of), Keys: 1}
	},
})

// AwaitElements returns the operation that blocks until a key holds a collection of the given type, and pops nothing.
// Its reply is nil after the timeout. A zero timeout means no limit, so others are rounded up to a millisecond.
func AwaitElements(key []byte, of command.Type, timeout time.Duration) command.Operation {
	return command.New("awaitelements", key, strconv.AppendInt(nil, int64(of), 10),
		strconv.AppendInt(nil, (timeout+time.Millisecond-1).Milliseconds(), 10))
}
