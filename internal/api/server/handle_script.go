package server

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/script"
)

// Loaded scripts are stored in a database of their own. Nodes look there for scripts that they do not know.

// scriptRules returns the user's access rules for the scripts of an operation. It returns nil if there are no scripts,
// or if the user may do everything.
func (c *conn) scriptRules(op *command.Operation) (rules []byte) {
	if c.identity.restricted && c.identity.user != nil && op.Spec != nil {
		asked := *op // copied, so that only operations with scripts are allocated on the heap
		txn.EachScript(&asked, func(*command.Operation) { rules = c.identity.user.ScriptRules() })
	}
	return rules
}

// forwardScripts runs operations on the database of loaded scripts. If one fails it writes the error and returns false.
func (r *request) forwardScripts(operations ...command.Operation) ([]router.Call, bool) {
	if !r.CheckLevel() {
		return nil, false
	}
	calls := make([]router.Call, len(operations))
	for i := range operations {
		calls[i].Operation = operations[i]
	}
	r.server.config.Backend.Run(r.server.ctx, router.Batch{
		Mode: router.Forward, Calls: calls, Session: &r.reads.session, Client: r.conn,
	})
	for i := range calls {
		if reply := &calls[i].Reply; reply.Kind == command.ReplyError {
			r.Error(reply.Err)
			return nil, false
		}
	}
	return calls, true
}

// scriptLoad is SCRIPT LOAD source.
func (r *request) scriptLoad() {
	source := r.Args[2]
	if r.Failed(scripting.CheckSource(source)) {
		return
	}
	hash := script.Hash(source)
	if _, ok := r.forwardScripts(scripting.StoredScripts("set", []byte(hash), source)); ok {
		r.W.BulkString(hash)
	}
}

// scriptExists is SCRIPT EXISTS sha1 [sha1 ...].
func (r *request) scriptExists() {
	var operations []command.Operation
	for _, hash := range r.Args[2:] {
		if len(hash) > katakv.MaxKeyBytes {
			hash = nil // no script has an empty hash
		}
		operations = append(operations, scripting.StoredScripts("exists", hash))
	}
	calls, ok := r.forwardScripts(operations...)
	if !ok {
		return
	}
	r.W.ArrayHeader(len(calls))
	for i := range calls {
		r.W.Int(calls[i].Reply.Int)
	}
}

// scriptShow is SCRIPT SHOW sha1.
func (r *request) scriptShow() {
	hash := r.Args[2]
	if len(hash) > katakv.MaxKeyBytes {
		hash = nil
	}
	calls, ok := r.forwardScripts(scripting.StoredScripts("get", bytes.ToLower(hash)))
	switch {
	case !ok:
	case calls[0].Reply.Kind == command.ReplyBulk:
		r.W.Bulk(calls[0].Reply.Bulk)
	default:
		r.W.Error("NOSCRIPT No matching script.")
	}
}

// scriptFlush is SCRIPT FLUSH [ASYNC | SYNC].
func (r *request) scriptFlush() {
	if len(r.Args) > 3 || len(r.Args) == 3 && !control.EqualFold(r.Args[2], "async") && !control.EqualFold(r.Args[2], "sync") {
		r.Fail("SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	if _, ok := r.forwardScripts(scripting.StoredScripts("flushdb")); ok {
		r.OK()
	}
}

// scriptKill is SCRIPT KILL. It never finds a script to end: a script blocks the core of its shard until its own limits
// end it.
func (r *request) scriptKill() { r.W.Error("NOTBUSY No scripts in execution right now.") }
