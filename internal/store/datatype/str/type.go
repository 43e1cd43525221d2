package str

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeString, Name: "string", Noun: "a string", ReadCommand: "GET",
	Commands: []*command.Family{&commands, &bitmapCommands, &hyperLogLogCommands},
	RDB:      rdb.String,
}

var commands = command.Family{Group: command.GroupString, Category: "@string"}

var bitmapCommands = command.Family{Group: command.GroupBitmap, Category: "@bitmap"}

var hyperLogLogCommands = command.Family{Group: command.GroupHyperLogLog, Category: "@hyperloglog"}
