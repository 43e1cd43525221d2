package keyspace

import (
	"encoding/binary"
	"iter"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// databaseSlot returns the slot of the command's database, or an error for database 0, which has no single slot.
func databaseSlot(tx command.Tx) (katakv.Slot, *katakv.Error) {
	if tx.Database() == 0 {
		return 0, errSpread
	}
	return slot.In(tx.Database(), nil), nil
}

// homeOf returns the slot that contains all keys of the command's database that match the pattern, for KEYS and SCAN. A
// nil pattern matches every key. It returns an error if there is no such slot, or if the operation may not use it.
func homeOf(tx command.Tx, pattern []byte) (katakv.Slot, *katakv.Error) {
	at, ok := onlySlot(tx.Database(), pattern)
	if ok && (tx.Database() != 0 || at == tx.OperationSlot() || tx.Reach() != command.OneSlot) {
		return at, nil
	}
	return 0, errSpreadPattern
}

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
	Exec:    databaseSize,
	Summary: "Counts keys: of the slots this node leads on the cluster port, of all on the plain port",
})

// databaseSize executes DBSIZE. A script or transaction that may use several shards collects the counts through a
// listing. Otherwise it counts the keys in the database's only slot, and fails for the sharded database 0.
func databaseSize(tx command.Tx, _ [][]byte) command.Reply {
	if l, ok := newListing(tx, nil); ok {
		n, err := l.size()
		return command.ReplyUnless(err, command.IntReply(n))
	}
	at, err := databaseSlot(tx)
	if err != nil {
		return command.ErrorReply(err)
	}
	n, _ := countKeys(tx, command.Walk{First: at, Last: at})
	return command.IntReply(n)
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
	Complexity: "O(N) for N keys in the database", Exec: keys,
	Summary: "Returns the keys that match a pattern, up to a size limit; use SCAN for more",
})

// keys executes KEYS. A script or transaction that may use several shards collects the keys through a listing.
// Otherwise all matching keys must be in one slot, which it walks. A result that exceeds the limit of a reply is an
// error.
func keys(tx command.Tx, args [][]byte) command.Reply {
	if l, ok := newListing(tx, args[1]); ok {
		found, err := l.keys(args[1])
		return command.ReplyUnless(err, command.TextsReply(found))
	}
	at, err := homeOf(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	page, err := listKeys(tx, command.Walk{First: at, Last: at}, args[1], katakv.MaxReplyBytes, katakv.MaxCommandArgs)
	if err != nil {
		return command.ErrorReply(tooManyKeys(katakv.MaxReplyBytes))
	}
	return page.Keys.reply()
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
			err = tooManyKeys(MaxListedBytes)
		}
		return err == nil
	})
	page.Next = uint64(next)
	return page, err
}

// MaxListedBytes limits the total size of the keys that one KEYS returns, including their lengths: about three million
// keys of twenty bytes. The node that answers the client has all of them in memory.
const MaxListedBytes = katakv.MaxValueBytes

func tooManyKeys(limit int) *katakv.Error {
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
	Name: "flushall", Syntax: "[ASYNC | SYNC]", Arity: -1, Flags: command.SpecWrite | command.SpecDangerous,
	Group: command.GroupServer, Since: "1.0.0", Complexity: "O(1) for each shard",
	Summary: "Deletes all keys of all databases, on all nodes",
})

var _ = Commands.Add(&command.Spec{
	Name: "flushdb", Syntax: "[ASYNC | SYNC]", Arity: -1, Target: command.TargetDatabase,
	Flags: command.SpecWrite | command.SpecDangerous, Group: command.GroupServer, Since: "1.0.0",
	Complexity: "O(1) for each shard", Exec: flushDatabase, Options: CheckFlush,
	Summary: "Deletes all keys of the database, on all nodes",
})

// flushDatabase executes FLUSHDB. A script or transaction that may use several shards deletes the keys through a
// listing. Otherwise it flushes the database's only slot, and fails for the sharded database 0.
func flushDatabase(tx command.Tx, _ [][]byte) command.Reply {
	if l, ok := newListing(tx, nil); ok {
		return command.ReplyUnless(l.flush(), command.OKReply())
	}
	at, err := databaseSlot(tx)
	if err != nil {
		return command.ErrorReply(err)
	}
	tx.Flush(command.Walk{First: at, Last: at}, false)
	return command.OKReply()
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

func (l KeyList) reply() command.Reply {
	array := []command.Reply{}
	for key := range l.All() {
		array = append(array, command.BulkReply(key))
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}
