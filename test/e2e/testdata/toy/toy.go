// Package toy is the smallest data type: a log of texts with a part for each, dumped as the value of a Redis module.
// TestAddedDataType builds it into the program.
package toy

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/rdb"
)

const id, module = 15, "toy-texts"

// Type defines the data type.
var Type = &command.DataType{
	ID: id, Name: "Toy-RL", Noun: "a toy", ReadCommand: "TOY.ALL", Commands: []*command.Family{&commands},
	RDB: rdb.ModuleType, Module: module, Bytes: collection.Bytes,
	Encoding: func(collection.Store) string { return "texts" },
	Dump:     func(s collection.Store, e *rdb.Encoder) { e.Module(module, 1, log{s}.all()...) },
	Valid:    func(v *rdb.Value) bool { return v.ModuleVersion == 1 && len(v.Elements) > 0 },
	Restore:  func(s collection.Store, v *rdb.Value) { log{s}.add(v.Elements) },
}

var commands = command.Family{
	Group: "toy", Category: "@toy", FeatureLevel: katakv.MaxFeatureLevel,
}

type log struct{ collection.Store }

func (l log) add(texts [][]byte) {
	size := l.Size()
	for i, text := range texts {
		l.SetSubkey(binary.BigEndian.AppendUint32(nil, uint32(size+i)), text)
	}
	l.Set(size+len(texts), []byte{1})
}

func (l log) all() (texts [][]byte) {
	l.Ascend(nil, nil, func(_, text []byte) bool {
		texts = append(texts, append([]byte{}, text...))
		return true
	})
	return texts
}

var open = datatype.NewOpener(id, func(s collection.Store) log { return log{s} })

var _ = commands.Add(&command.Spec{
	Name: "toy.add", Syntax: "key text [text ...]", Arity: -3, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: "1.0.0", Complexity: "O(N) for N texts", Access: "RW insert", Exec: open.Then(add), Summary: "Appends texts",
})

func add(tx command.Tx, args [][]byte, l log) command.Reply {
	l.add(args[2:])
	tx.Event(keyevent.Generic, "toy.add", args[1])
	return command.IntReply(int64(l.Size()))
}

var _ = commands.Add(&command.Spec{
	Name: "toy.all", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly,
	Since: "1.0.0", Complexity: "O(N) for N texts", Exec: open.Then(all), Summary: "Returns all texts",
})

func all(_ command.Tx, _ [][]byte, l log) command.Reply { return command.TextsReply(l.all()) }
