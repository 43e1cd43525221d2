package stream

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// The feature levels that log entries record for a stream, and for one in the extended format.
const formatLevel, extendedFormatLevel katakv.FeatureLevel = 8, 11

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeStream, Name: "stream", Noun: "a stream", ReadCommand: "XRANGE",
	Commands: []*command.Family{&commands},
	RDB:      rdb.StreamType, Dump: dumpStream, Restore: restoreStream,
	Journaled: true, MayBeEmpty: true, PacksElements: true,
	Bytes:    func(s collection.Store, samples int) int { return Open(s).Bytes(samples) },
	Encoding: func(collection.Store) string { return "stream" },
	HeadLevel: func(head []byte) katakv.FeatureLevel {
		return command.LevelIf(IsExtended(head), extendedFormatLevel)
	},
	Grew: func(before, after []byte) bool { return LastIDOf(before) != LastIDOf(after) },
	Items: &command.Items{
		SizeCommand: "xlen", ReadCommand: "xrevrange", Start: command.AtID, Parts: []string{"id", command.FieldsPart},
		ValidID: func(text []byte) bool {
			_, ok := ParseID(text, 0)
			return ok
		},
	},
	FormatLevel: formatLevel,
}

var commands = command.Family{Group: command.GroupStream, Category: "@stream"}

// NextPageStart returns the cursor of the page that follows an entry when a stream is paged from newest to oldest: the
// next lower id. It returns "" if there is no lower id.
func NextPageStart(id []byte) string {
	at, _ := ParseID(id, 0)
	if next, ok := at.Prev(); ok {
		return next.String()
	}
	return ""
}
