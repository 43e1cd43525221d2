package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// flush answers FLUSHDB and FLUSHALL, as a transaction of one command. It covers all nodes on the cluster port too: a
// leader could move between the commands that a cluster client sends to each node.
func (r *request) flush() {
	if r.Failed(keyspace.CheckFlush(r.Args)) {
		return
	}
	op := command.Operation{Spec: r.Spec, DB: r.db.current(), Args: r.Args}
	call := r.runCrossSlot(&crossSlotTxn{commands: []command.Operation{op}}, nil, envelope{})
	if r.Failed(call.Reply.Err) || r.Failed(r.dropIndexes(r.Spec, nil)) {
		return
	}
	r.OK()
}

// dropIndexes drops the search indexes of the databases that FLUSHDB or FLUSHALL has emptied, as Redis does. id is the
// request id of the flush, or nil.
func (r *request) dropIndexes(flush *command.Spec, id *command.Idempotent) *katakv.Error {
	drop := r.server.config.DropIndexes
	if drop == nil {
		return nil
	}
	return drop(r.server.ctx, r.db.current(), flush.Name == "flushall", id)
}
