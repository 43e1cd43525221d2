package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/rdb"
)

var _ = register(&Spec{
	Name: "object", Syntax: "subcommand [argument ...]", Arity: -2, Group: GroupKeyspace,
	Since: "2.2.3", Complexity: "depends on the subcommand",
	Subcommands: []*Spec{
		{
			Name: "help", Arity: 2, Flags: SpecLoading | SpecStale, Group: GroupKeyspace,
			Since: "6.2.0", Complexity: "O(1)", Summary: "Lists the subcommands",
		},
	},
	Summary: "Groups the commands for how values are held",
})

// maxEmbeddedBytes is the longest string that Redis stores in one allocation with its header (encoding embstr).
const maxEmbeddedBytes = 44

// encodings return the encoding that Redis would use for a collection, with its default limits.
var encodings = map[Type]func(s collection.Store) string{
	TypeList: listEncoding,
	TypeHash: func(s collection.Store) string { return collection.OpenMap(s).Encoding().String() },
	TypeSet:  func(s collection.Store) string { return collection.OpenSet(s).Encoding().String() },

	TypeSortedSet: func(s collection.Store) string { return collection.OpenSortedSet(s).Encoding() },
	TypeStream:    func(collection.Store) string { return "stream" },
}

// maxListpackBytes is the largest size of a list that Redis stores as one listpack.
const maxListpackBytes = 8 << 10

// listEncoding returns the encoding that Redis 7.2 would report for a list that has only grown. It stops reading once
// the size exceeds a listpack.
func listEncoding(s collection.Store) string {
	size := rdb.EmptyListpackBytes
	collection.OpenList(s).Ascend(0, func(element []byte) bool {
		size += rdb.ListpackBytes(element)
		return size <= maxListpackBytes
	})
	if size > maxListpackBytes {
		return "quicklist"
	}
	return "listpack"
}

var _ = register(&Spec{
	Name: "object|encoding", Syntax: "key", Arity: 3, Flags: SpecReadOnly, Group: GroupKeyspace, Since: "2.2.3",
	Complexity: "O(1)", Exec: objectEncoding,
	Summary: "Returns the encoding that Redis would use for the value, such as embstr or listpack",
})

func objectEncoding(tx Tx, args [][]byte) Reply {
	v := tx.Find(args[2])
	switch {
	case !v.Found():
		return Reply{}
	case encodings[v.Type] != nil:
		return BulkReply([]byte(encodings[v.Type](tx.Collection(args[2], v.Type))))
	case v.Size > maxEmbeddedBytes:
		return BulkReply([]byte("raw"))
	case v.Size <= maxIntBytes:
		if _, ok := ParseInt(tx.Read(args[2], 0, v.Size)); ok {
			return BulkReply([]byte("int"))
		}
	}
	return BulkReply([]byte("embstr"))
}

var _ = register(&Spec{
	Name: "object|refcount", Syntax: "key", Arity: 3, Flags: SpecReadOnly, Group: GroupKeyspace, Since: "2.2.3",
	Complexity: "O(1)", Exec: objectRefcount,
	Summary: "Returns 1: keys share no values",
})

func objectRefcount(tx Tx, args [][]byte) Reply {
	if !tx.Find(args[2]).Found() {
		return Reply{}
	}
	return IntReply(1)
}

// errNoTraces refuses to tell how a key is used.
var errNoTraces = &katakv.Error{
	Code: katakv.CodeInvalid,
	Message: "the use of keys is recorded only in databases with a limit, and by the leader of the shard: " +
		"see CONFIG SET maxmemory, and read at level strong",
}

var _ = register(&Spec{
	Name: "object|idletime", Syntax: "key", Arity: 3, Flags: SpecReadOnly, Group: GroupKeyspace, Since: "2.2.3",
	Complexity: "O(1)", FeatureLevel: feature.Level9, Exec: objectIdleTime,
	Summary: "Returns for how many seconds a key was not used; without maxmemory, a lower bound",
}, &Spec{
	Name: "object|freq", Syntax: "key", Arity: 3, Flags: SpecReadOnly, Group: GroupKeyspace, Since: "4.0.0",
	Complexity: "O(1)", FeatureLevel: feature.Level9, Exec: objectFrequency,
	Summary: "Returns the LFU counter of a key; without maxmemory, an estimate from sampled commands",
})

// LacksTraces reports whether the reply says that the shard does not record how keys are used.
func (r *Reply) LacksTraces() bool {
	return r.Kind == ReplyError && r.Err.Message == errNoTraces.Message
}

func objectIdleTime(tx Tx, args [][]byte) Reply {
	if !tx.Find(args[2]).Found() {
		return Reply{}
	}
	idle, _, _ := tx.Used(args[2])
	return IntReply(idle / 1000)
}

func objectFrequency(tx Tx, args [][]byte) Reply {
	if !tx.Find(args[2]).Found() {
		return Reply{}
	}
	_, frequency, known := tx.Used(args[2])
	if !known {
		return ErrorReply(errNoTraces)
	}
	return IntReply(int64(frequency))
}
