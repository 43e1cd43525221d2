package json

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/rdb"
)

// ID is the stored number of the type.
const ID command.Type = 7

// formatLevel is the feature level that log entries record for a document.
const formatLevel katakv.FeatureLevel = 12

// Type defines the data type. The size of a value is the length of its canonical text.
var Type = &command.DataType{
	ID: ID, Name: rdb.DocumentModule, Noun: "a JSON document", ReadCommand: "JSON.GET",
	Commands: []*command.Family{&commands}, PacksElements: true,
	RDB: rdb.ModuleType, Module: rdb.DocumentModule, Dump: dump, Valid: validDump, Restore: restore,
	Text:        document.Inline,
	WholeText:   document.Text,
	Encoding:    func(collection.Store) string { return "raw" },
	Bytes:       func(s collection.Store, _ int) int { return s.Size() },
	FormatLevel: formatLevel,
}

var commands = command.Family{
	Group: command.GroupJSON, Category: "@json", Module: "ReJSON",
}

func dump(s collection.Store, e *rdb.Encoder) { e.Document(document.Text(s)) }

// validDump reports whether the payload of a RESTORE is valid JSON within the size limit. It also replaces the text in
// v by its canonical form, which restore relies on.
func validDump(v *rdb.Value) bool {
	text, err := value.Compact(v.Elements[0])
	if err == nil {
		v.Elements[0] = text
	}
	return err == nil && len(text) <= katakv.MaxValueBytes
}

// restore stores a JSON document that was decoded from Redis's RDB format. validDump has made its text canonical.
func restore(s collection.Store, v *rdb.Value) {
	d := document.Open(s)
	d.Root().Set(v.Elements[0])
	if d.Prepare(); d.Err() != nil {
		s.Damaged(d.Err().Message)
	}
	d.Commit()
}
