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

var commands = command.Family{
	Group: command.GroupString, Category: "@string",
	KeyAccess: map[string]string{
		"RO":                              "strlen",
		"RM delete":                       "delifeq",
		"OW update":                       "mset msetex psetex setex",
		"OW insert":                       "msetnx setnx",
		"RW insert":                       "append pfadd",
		"RW delete variable_flags":        "delex",
		"RW update":                       "setrange",
		"RW access":                       "pfcount",
		"RW access delete":                "getdel",
		"RW access update variable_flags": "bitfield set",
		"RW access insert;RO access":      "pfmerge",
		"OW update;RO access":             "bitop",
	},
	Evidence: map[string]string{
		"success":  "append decr decrby getset incr incrby incrbyfloat mset psetex setex",
		"ok":       "set",
		"positive": "pfadd setnx",
		"element":  "getdel",
	},
	ReturnValues: "getdel getex getset",
}

var bitmapCommands = command.Family{Group: command.GroupBitmap, Category: "@bitmap"}

var hyperLogLogCommands = command.Family{Group: command.GroupHyperLogLog, Category: "@hyperloglog"}
