package list

import (
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeList, Name: "list", Noun: "a list", ReadCommand: "LRANGE",
	Commands: []*command.Family{&commands},
	RDB:      rdb.List, Dump: dumpList, Restore: restoreList,
	Bytes: collection.Bytes, Encoding: listEncoding, Journaled: true,
	Items: &command.Items{
		SizeCommand: "llen", ReadCommand: "lrange", Start: command.AtIndex, Numbered: true, Parts: []string{"value"},
	},
}

var commands = command.Family{Group: command.GroupList, Category: "@list"}

// maxListpackBytes is the largest size of a list that Redis stores as one listpack.
const maxListpackBytes = 8 << 10

// listEncoding returns the answer to OBJECT ENCODING: what Redis 7.2 would report for a list that has only grown,
// regardless of how KataKV stores it. It stops reading once the size exceeds a listpack.
func listEncoding(s collection.Store) string {
	size := rdb.EmptyListpackBytes
	Open(s).Ascend(0, func(element []byte) bool {
		size += rdb.ListpackBytes(element)
		return size <= maxListpackBytes
	})
	if size > maxListpackBytes {
		return "quicklist"
	}
	return "listpack"
}

// dumpList encodes a list in Redis's RDB format, as DUMP returns it.
func dumpList(s collection.Store, e *rdb.Encoder) {
	l := Open(s)
	e.List(l.Len())
	l.Ascend(0, func(element []byte) bool {
		e.Text(element)
		return true
	})
}

func restoreList(s collection.Store, v *rdb.Value) {
	l := Open(s)
	l.Push(Right, v.Elements...)
	l.Save()
}
