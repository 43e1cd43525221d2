package set

import (
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeSet, Name: "set", Noun: "a set", ReadCommand: "SMEMBERS",
	Commands: []*command.Family{&commands},
	RDB:      rdb.Set, Dump: dumpSet, Restore: restoreSet, Valid: (*rdb.Value).HasDistinctNames,
	Bytes: collection.Bytes, Elements: collection.MapSubkeys{},
	Encoding: func(s collection.Store) string { return collection.OpenSet(s).Encoding().String() },
	Items:    &command.Items{SizeCommand: "scard", ReadCommand: "sscan", Parts: []string{"member"}},
}

var commands = command.Family{Group: command.GroupSet, Category: "@set"}

// dumpSet encodes a set in Redis's RDB format, as DUMP returns it.
func dumpSet(s collection.Store, e *rdb.Encoder) {
	m := collection.OpenSet(s)
	e.Set(m.Len())
	m.All(func(name, _ []byte) bool {
		e.Text(name)
		return true
	})
}

func restoreSet(s collection.Store, v *rdb.Value) {
	m := collection.OpenSet(s)
	for _, member := range v.Elements {
		m.Set(member, nil)
	}
	m.Save()
}
