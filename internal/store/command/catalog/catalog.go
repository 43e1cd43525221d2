package catalog

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/datatype/bloom"
	"github.com/katakv/katakv/internal/store/datatype/hash"
	"github.com/katakv/katakv/internal/store/datatype/json"
	"github.com/katakv/katakv/internal/store/datatype/list"
	"github.com/katakv/katakv/internal/store/datatype/set"
	"github.com/katakv/katakv/internal/store/datatype/str"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/store/datatype/zset"
)

// types lists the data types.
var types = []*command.DataType{
	str.Type,
	hash.Type,
	list.Type,
	set.Type,
	zset.Type,
	stream.Type,
	json.Type,
	bloom.Type,
}

// The commands that the server answers without a shard.
var (
	serverCommands      = command.Family{Group: command.GroupServer}
	connectionCommands  = command.Family{Group: command.GroupConnection}
	clusterCommands     = command.Family{Group: command.GroupCluster}
	transactionCommands = command.Family{Group: command.GroupTransactions}
)

// Go initializes imported packages first, so every family is complete here.
func init() {
	command.Install(types, &serverCommands, &connectionCommands, &clusterCommands, &transactionCommands,
		&searchCommands, &keyspace.Commands, &kata.Commands, &scripting.Commands,
		&txn.Commands, &patch.Commands, &cdc.Commands, &internode.Commands)
}
