package internode

import (
	"bytes"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
)

// DefinitionsKey is a key of the database [slot.Indexes]. It is a hash with the definitions of all search
// indexes, whose fields package search/definitions encodes. It is absent while there are none.
var DefinitionsKey = []byte("definitions")

// There are two more fields. stampField has a random name for the hash's contents; an absent hash has the empty stamp.
// changeField lists the latest changes, newest first: {bytes(bytes(previous stamp) bytes(changed field)*)}*.
var stampField, changeField = []byte("stamp"), []byte("change")

// maxChangeBytes holds about a hundred changes. A node that is further behind reads all definitions.
const maxChangeBytes = 4 << 10

func definitionsOperation(name string, args ...[]byte) command.Operation {
	op := command.New(name, append([][]byte{DefinitionsKey}, args...)...)
	op.DB = slot.Indexes
	return op
}

// DefinitionsStamp returns the operation whose reply is the stamp.
func DefinitionsStamp() command.Operation { return definitionsOperation("hget", stampField) }

// ReadDefinitions returns the operation that refreshes a node's copy of the index definitions. stamp is the version of
// that copy. The reply is an array of the current stamp, 1 if all fields follow or 0 if only the changed ones do, and
// then names and values. A deleted field is empty.
func ReadDefinitions(stamp []byte) command.Operation {
	return definitionsOperation("readdefinitions", stamp)
}

// WriteDefinitions returns the operation that sets or deletes index definitions, as a compare-and-swap of the hash's
// version from stamp to next. The reply is 0 if the hash has another stamp.
func WriteDefinitions(stamp, next []byte, pairs [][]byte) command.Operation {
	return definitionsOperation("writedefinitions", append([][]byte{stamp, next}, pairs...)...)
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "readdefinitions", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: readDefinitions,
}, &command.Spec{
	Name: "writedefinitions", Arity: -6, Flags: command.SpecWrite, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: writeDefinitions,
})

// readDefinitions executes [ReadDefinitions], with which a node refreshes its copy of the search index definitions.
// args[2] is the stamp (version) of that copy. The reply has the current stamp and the fields that have changed since.
// If the list of recent changes does not reach back that far, it has all fields, and its second element is 1.
func readDefinitions(tx command.Tx, args [][]byte) command.Reply {
	h := collection.OpenMap(tx.Collection(args[1], command.TypeHash))
	stamp, _ := h.Get(stampField)
	array := []command.Reply{command.BulkReply(bytes.Clone(stamp)), command.IntReply(0)}
	add := func(name, value []byte) bool {
		if !bytes.Equal(name, stampField) && !bytes.Equal(name, changeField) {
			array = append(array, command.BulkReply(bytes.Clone(name)), command.BulkReply(bytes.Clone(value)))
		}
		return true
	}
	changes, _ := h.Get(changeField)
	switch names, known := changedSince(changes, args[2]); {
	case bytes.Equal(stamp, args[2]):
	case known:
		for _, name := range names {
			value, _ := h.Get(name)
			add(name, value)
		}
	default:
		array[1] = command.IntReply(1)
		h.All(add)
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// changedSince returns the index definitions that have changed since the version stamp. changes lists the recent
// changes, newest first, each as the stamp before it and the names of its fields. known is false if the list does not
// reach back to stamp.
func changedSince(changes, stamp []byte) (names [][]byte, known bool) {
	for list := (codec.Decoder{Data: changes}); len(list.Data) > 0 && !known; {
		change := codec.Decoder{Data: list.BytesUpTo(maxChangeBytes)}
		known = bytes.Equal(change.BytesUpTo(maxChangeBytes), stamp) && !change.Failed // the oldest one may be cut off
		for len(change.Data) > 0 {
			names = append(names, change.BytesUpTo(maxChangeBytes))
		}
	}
	return names, known
}

// writeDefinitions executes [WriteDefinitions]: a compare-and-swap of the search index definitions. If their stamp
// (version) is args[2], it sets the stamp to args[3], writes the pairs of name and value, and returns 1. An empty value
// deletes a field. It also prepends the names to a bounded list of recent changes, so that nodes can read only what has
// changed.
func writeDefinitions(tx command.Tx, args [][]byte) command.Reply {
	h := collection.OpenMap(tx.Collection(args[1], command.TypeHash))
	if stamp, _ := h.Get(stampField); !bytes.Equal(stamp, args[2]) {
		return command.IntReply(0)
	}
	change := command.AppendBytes(nil, args[2])
	h.Set(stampField, args[3])
	for pairs := args[4:]; len(pairs) >= 2; pairs = pairs[2:] {
		if change = command.AppendBytes(change, pairs[0]); len(pairs[1]) == 0 {
			h.Delete(pairs[0])
		} else {
			h.Set(pairs[0], pairs[1])
		}
	}
	older, _ := h.Get(changeField)
	changes := append(command.AppendBytes(nil, change), older...)
	// If only the two bookkeeping fields are left, there is no definition, and the key must disappear.
	if h.Set(changeField, changes[:min(len(changes), maxChangeBytes)]); h.Len() == 2 {
		h.Delete(stampField)
		h.Delete(changeField)
	}
	h.Save()
	return command.IntReply(1)
}
