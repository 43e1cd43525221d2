package zset

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// staleMembersLevel is the feature level that log entries record for a sorted set with stale members in its index.
const staleMembersLevel katakv.FeatureLevel = 12

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeSortedSet, Name: "zset", Noun: "a sorted set", ReadCommand: "ZRANGE",
	Commands: []*command.Family{&commands, &geoCommands},
	RDB:      rdb.SortedSet, Dump: dumpSortedSet, Restore: restoreSortedSet, Valid: validSortedSet,
	Bytes: collection.Bytes, Elements: elementSubkeys{},
	Encoding: func(s collection.Store) string { return Open(s).Encoding() },
	HeadLevel: func(head []byte) katakv.FeatureLevel {
		return command.LevelIf(HasStaleMembers(head), staleMembersLevel)
	},
	Items: &command.Items{
		SizeCommand: "zcard", ReadCommand: "zrange", Options: []string{"WITHSCORES"}, Start: command.AtIndex,
		Parts: []string{"member", "score"},
	},
}

var commands = command.Family{Group: command.GroupSortedSet, Category: "@sortedset"}

var geoCommands = command.Family{Group: command.GroupGeo, Category: "@geo"}

// dumpSortedSet encodes a sorted set in Redis's RDB format, as for DUMP. It writes the highest score first, because
// Redis loads that order faster.
func dumpSortedSet(s collection.Store, e *rdb.Encoder) {
	z := Open(s)
	e.SortedSet(z.Len())
	z.Visit(Range{Reverse: true, Limit: -1}, func(m Scored) bool {
		e.Text(m.Member)
		e.Score(m.Score)
		return true
	})
}

// restoreSortedSet stores a decoded RDB value, in which members and scores alternate, as a sorted set, as for RESTORE.
// validSortedSet has checked the scores.
func restoreSortedSet(s collection.Store, v *rdb.Value) {
	z := Open(s)
	for i := 0; i < len(v.Elements); i += 2 {
		score, _ := syntax.ParseDouble(v.Elements[i+1])
		z.Set(v.Elements[i], score)
	}
	z.Save()
}

// validSortedSet reports whether a decoded RDB value, in which members and scores alternate, may be restored as a
// sorted set: all scores must be numbers, and no member may repeat.
func validSortedSet(v *rdb.Value) bool {
	for i := 1; i < len(v.Elements); i += 2 {
		if _, ok := syntax.ParseDouble(v.Elements[i]); !ok {
			return false
		}
	}
	return v.HasDistinctNames()
}
