package keyspace

import (
	"encoding/binary"
	"iter"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// KeyOfListedSlot returns a key by which to route a transaction that has KEYS or SCAN on database 0, but no keys. If
// the pattern begins with a hash tag, as {user1}:* does, all matching keys share a slot with its literal prefix, which
// is returned. The result is nil if they may lie in several slots, and for other commands.
func KeyOfListedSlot(op *command.Operation) []byte {
	var pattern []byte
	switch op.Spec.Name {
	case "keys":
		pattern = op.Args[1]
	case "scan":
		o, _ := ParseScan(op.Args)
		pattern = o.Pattern
	}
	if _, known := syntax.SlotOfPattern(pattern); !known || pattern == nil {
		return nil
	}
	key, _ := syntax.LiteralPrefix(pattern)
	return key
}

var (
	errSpread = katakv.Errorf(katakv.CodeUnsupported, "the command needs all shards of database 0: "+
		"send it by itself, or SELECT one of the databases 1 to 15, which lie in one shard each")
	errSpreadPattern = katakv.Errorf(katakv.CodeUnsupported, "in scripts and transactions on database 0, "+
		"KEYS and SCAN take patterns that begin with the hash tag of the keys that those name, as in {user1}:*: "+
		"other keys may lie in other shards. In databases 1 to 15 any pattern will do")
)

var _ = Commands.Add(&command.Spec{
	Name: "dbsize", Arity: 1, Target: command.TargetDatabase, Flags: command.SpecReadOnly | command.SpecCountsKeys,
	Group: command.GroupServer, Since: "1.0.0", Complexity: "O(N) for N keys written since the last count",
	ACL: "@keyspace @read @fast", Tips: "request_policy:all_shards response_policy:agg_sum", Info: "fast",
	Exec:    databaseSize,
	Summary: "Counts keys: of the slots this node leads on the cluster port, of all on the plain port",
})

// databaseSize executes DBSIZE in a script or transaction.
func databaseSize(tx command.Tx, _ [][]byte) command.Reply {
	l, err := newListing(tx, nil)
	if err != nil {
		return command.ErrorReply(err)
	}
	return command.IntReply(l.tx.CountKeys(l.slots))
}

// countKeys counts the keys of a walk. next is the result of [command.Keyspace.Walk].
func countKeys(tx command.Tx, w command.Walk) (n int64, next int) {
	next = tx.Walk(w, func(katakv.Slot, []byte, command.KeyInfo) bool {
		n++
		return true
	})
	return n, next
}

var _ = Commands.Add(&command.Spec{
	Name: "keys", Syntax: "pattern", Arity: 2, Target: command.TargetDatabase,
	Flags: command.SpecReadOnly | command.SpecCountsKeys | command.SpecDangerous, Since: "1.0.0",
	Complexity: "O(N) for N keys in the database", Tips: "nondeterministic_output_order request_policy:all_shards",
	Exec:    keys,
	Summary: "Returns the keys that match a pattern, up to a size limit; use SCAN for more",
})

// keys executes KEYS in a script or transaction.
func keys(tx command.Tx, args [][]byte) command.Reply {
	l, err := newListing(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	found, err := l.keys(args[1])
	return command.ReplyUnless(err, command.TextsReply(found))
}

// listKeys walks a range of slots and returns up to maxKeys keys that match a pattern, for KEYS. maxBytes is what is
// left of MaxListedBytes for them; more is an error. The pattern's literal prefix lets the walk skip other keys.
func listKeys(tx command.Tx, w command.Walk, pattern []byte, maxBytes, maxKeys int) (page KeyPage, err *katakv.Error) {
	w.Prefix, _ = syntax.LiteralPrefix(pattern)
	next := tx.Walk(w, func(_ katakv.Slot, key []byte, _ command.KeyInfo) bool {
		if int(page.Count) == maxKeys {
			return false
		}
		if syntax.Matches(pattern, key) {
			page.add(key)
		}
		if len(page.Keys) > maxBytes {
			err = TooManyKeys(MaxListedBytes)
		}
		return err == nil
	})
	page.Next = uint64(next)
	return page, err
}

// MaxListedBytes limits the total size of the keys that one KEYS returns, including their lengths: about three million
// keys of twenty bytes. The node that answers the client has all of them in memory.
const MaxListedBytes = katakv.MaxValueBytes

// TooManyKeys is the error of a KEYS whose result exceeds limit bytes.
func TooManyKeys(limit int) *katakv.Error {
	return katakv.Errorf(katakv.CodeTooLarge,
		"the keys take more than %d MiB: use SCAN, which returns some at a time, or a narrower pattern", limit>>20)
}

// CheckFlush checks the arguments of FLUSHDB and FLUSHALL. ASYNC and SYNC make no difference.
func CheckFlush(args [][]byte) *katakv.Error {
	if len(args) > 2 || len(args) == 2 && !syntax.EqualFold(args[1], "async") && !syntax.EqualFold(args[1], "sync") {
		return syntax.ErrSyntax
	}
	return nil
}

var _ = Commands.Add(&command.Spec{
	Name: "flushall", Syntax: "[ASYNC | SYNC]", Arity: -1,
	Flags: command.SpecWrite | command.SpecDangerous | command.SpecFlushes, Group: command.GroupServer, Since: "1.0.0",
	Complexity: "O(1) for each shard", ACL: "@keyspace @write @dangerous @slow",
	Tips:    "request_policy:all_shards response_policy:all_succeeded",
	Summary: "Deletes all keys of all databases, on all nodes",
})

var _ = Commands.Add(&command.Spec{
	Name: "flushdb", Syntax: "[ASYNC | SYNC]", Arity: -1, Target: command.TargetDatabase,
	Flags: command.SpecWrite | command.SpecDangerous | command.SpecFlushes, Group: command.GroupServer, Since: "1.0.0",
	Complexity: "O(1) for each shard", ACL: "@keyspace @write @dangerous @slow",
	Tips: "request_policy:all_shards response_policy:all_succeeded", Exec: flushDatabase, Options: CheckFlush,
	Summary: "Deletes all keys of the database, on all nodes",
})

// flushDatabase executes FLUSHDB in a script or transaction.
func flushDatabase(tx command.Tx, _ [][]byte) command.Reply {
	l, err := newListing(tx, nil)
	if err != nil {
		return command.ErrorReply(err)
	}
	return command.ReplyUnless(l.flush(), command.OKReply())
}

// KeyPage is the reply of one shard for its part of a database.
type KeyPage struct {
	// Next is the slot after those that the page covers. For a scan it is the cursor at which the next page begins.
	Next  uint64
	Count int64
	Keys  KeyList
}

func (p *KeyPage) add(key []byte) {
	p.Keys = append(binary.AppendUvarint(p.Keys, uint64(len(key))), key...)
	p.Count++
}

// Reply returns the page as a reply, which keeps its slices.
func (p *KeyPage) Reply() command.Reply {
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{command.IntReply(int64(p.Next)), command.IntReply(p.Count), command.BulkReply(p.Keys)},
	}
}

// DecodeKeyPage decodes the reply with a KeyPage. Any other reply is an error that wraps [command.ErrMalformed].
func DecodeKeyPage(r *command.Reply) (KeyPage, error) {
	a := r.Array
	if r.Kind != command.ReplyArray || len(a) != 3 || a[0].Kind != command.ReplyInt || a[0].Int < 0 ||
		a[1].Kind != command.ReplyInt ||
		a[2].Kind != command.ReplyBulk {
		return KeyPage{}, command.Malformed("reply of kind %d is no page of keys", r.Kind)
	}
	return KeyPage{Next: uint64(a[0].Int), Count: a[1].Int, Keys: a[2].Bulk}, nil
}

// KeyList holds a list of keys in one slice, each after its length as a uvarint. A [command.Reply] for each key would
// take about a hundred bytes more.
type KeyList []byte

// All yields the keys, which alias the list. It stops at a truncated key.
func (l KeyList) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := []byte(l); len(rest) > 0; {
			n, size := binary.Uvarint(rest)
			if size <= 0 || n > uint64(len(rest)-size) || !yield(rest[size:size+int(n):size+int(n)]) {
				return
			}
			rest = rest[size+int(n):]
		}
	}
}
