package list

import (
	"github.com/katakv/katakv/internal/base/feature"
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

var commands = command.Family{Group: command.GroupList, Category: "@list", FeatureLevel: feature.Level4}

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

func dumpList(s collection.Store) *rdb.Encoder {
	l := collection.OpenList(s)
	e := rdb.NewList(l.Len())
	l.Ascend(0, func(element []byte) bool {
		e.Text(element)
		return true
	})
	return e
}

func restoreList(s collection.Store, v *rdb.Value) {
	l := collection.OpenList(s)
	l.Push(collection.Right, v.Elements...)
	l.Save()
}
