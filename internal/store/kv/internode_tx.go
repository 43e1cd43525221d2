package kv

import (
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// internodeTx serves the commands between nodes, such as the steps of a commit, patches and scans.
type internodeTx struct{ tx *tx }

// These commands find their interfaces by type assertions.
var _ interface {
	txn.Shard
	patch.Shard
	cdc.Shard
	internode.Shard
	internode.StandbyShard
} = internodeTx{}

// Internode implements [command.Tx].
func (t *tx) Internode() any { return internodeTx{t} }

// BeginAudit implements [internode.Shard].
func (it internodeTx) BeginAudit() { it.tx.eval.pending.audit = true }
