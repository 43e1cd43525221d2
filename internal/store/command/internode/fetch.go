package internode

import (
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
)

// Fetch returns the operation with which a workspace reads a key's record and some of its parts from the leader.
// Package kv encodes the query and decodes the reply.
func Fetch(key, query []byte) command.Operation { return command.New("fetch", key, query) }

var _ = Commands.AddInternal(&command.Spec{
	Name: "fetch", Arity: 3, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	FeatureLevel: feature.Level11, ValueOverhead: command.MaxValueOverhead,
	Exec: func(tx command.Tx, args [][]byte) command.Reply { return tx.(Shard).Fetch(args[1], args[2]) },
})
