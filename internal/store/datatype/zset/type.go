package zset

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeSortedSet, Name: "zset", Noun: "a sorted set", ReadCommand: "ZRANGE",
	Commands: []*command.Family{&commands, &geoCommands},
	RDB:      rdb.SortedSet, Dump: dumpSortedSet, Restore: restoreSortedSet, Valid: validSortedSet,
	Bytes: collection.Bytes, Elements: collection.SortedParts{},
	Encoding: func(s collection.Store) string { return collection.OpenSortedSet(s).Encoding() },
	HeadLevel: func(head []byte) katakv.FeatureLevel {
		return command.LevelIf(collection.HasStaleMembers(head), feature.Level12)
	},
	Items: &command.Items{
		SizeCommand: "zcard", ReadCommand: "zrange", Options: []string{"WITHSCORES"}, Start: command.AtIndex,
		Parts: []string{"member", "score"},
	},
}

var commands = command.Family{Group: command.GroupSortedSet, Category: "@sortedset", FeatureLevel: feature.Level4}

var geoCommands = command.Family{Group: command.GroupGeo, Category: "@geo", FeatureLevel: feature.Level6}

func dumpSortedSet(s collection.Store) *rdb.Encoder {
	z := collection.OpenSortedSet(s)
	e := rdb.NewSortedSet(z.Len())
	z.Visit(collection.Range{Reverse: true, Limit: -1}, func(m collection.Scored) bool { // which Redis inserts faster
		e.Text(m.Member)
		e.Score(m.Score)
		return true
	})
	return e
}

func restoreSortedSet(s collection.Store, v *rdb.Value) {
	z := collection.OpenSortedSet(s)
	for i := 0; i < len(v.Elements); i += 2 {
		score, _ := syntax.ParseDouble(v.Elements[i+1])
		z.Set(v.Elements[i], score)
	}
	z.Save()
}

func validSortedSet(v *rdb.Value) bool {
	for i := 1; i < len(v.Elements); i += 2 {
		if _, ok := syntax.ParseDouble(v.Elements[i]); !ok {
			return false
		}
	}
	return v.HasDistinctNames()
}
