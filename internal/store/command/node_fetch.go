package command

import "github.com/katakv/katakv/internal/base/feature"

// Fetch returns the operation with which a workspace reads a key's record and some of its parts from the leader.
// Package kv encodes the query and decodes the reply.
func Fetch(key, query []byte) Operation { return New("fetch", key, query) }

var _ = registerForNodes(&Spec{
	Name: "fetch", Arity: 3, Flags: SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1, FeatureLevel: feature.Level11,
	ValueOverhead: MaxValueOverhead,
	Exec:          func(tx Tx, args [][]byte) Reply { return tx.Fetch(args[1], args[2]) },
})
