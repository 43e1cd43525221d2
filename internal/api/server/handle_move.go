package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

var errOneDatabase = katakv.Errorf(katakv.CodeUnsupported, "multiple databases require the plain port")

// move answers MOVE key db. Databases are in different slots, so the key moves by a cross-shard transaction. That needs
// the plain port.
func (r *request) move() {
	selected, err := r.db.parseSelect(r.Args[1:])
	target := r.db.internal(selected)
	switch {
	case !r.routing.acceptsSeveralSlots():
		err = errOneDatabase
	case err == nil && target == r.db.current():
		err = katakv.Errorf(katakv.CodeInvalid, "source and destination objects are the same")
	case err == nil:
		err = r.limits.CheckKey(r.Args[1])
	}
	// The last two arguments of Transfer: delete the source, and do not replace an existing target.
	if !r.Failed(err) {
		transfer := keyspace.Transfer(r.db.current(), r.Args[1], target, r.Args[1], true, false)
		r.runAcrossDatabases(transfer, nil, envelope{})
	}
}

// copiesElsewhere reports whether an operation is a COPY to another database that the connection can reach.
func (c *collector) copiesElsewhere(op *command.Operation) bool {
	if op.Spec.Name != "copy" || !c.routing.acceptsSeveralSlots() {
		return false
	}
	to, _ := keyspace.CopyOptions(op.Args)
	return to >= 0 && c.db.internal(uint8(to)) != op.DB
}

// copyElsewhere executes COPY with the option DB for another database, and writes the reply. Databases are in different
// slots, so the copy is a cross-shard transaction of one command.
func (r *request) copyElsewhere(op *command.Operation, e envelope) {
	to, replace := keyspace.CopyOptions(op.Args)
	if int(to) >= r.db.count && !r.db.clustered {
		r.respond(failedCall(command.ErrNoDatabase), e)
		return
	}
	transfer := keyspace.Transfer(op.DB, op.Key(0), r.db.internal(uint8(to)), op.Key(1), false, replace)
	r.runAcrossDatabases(transfer, op.Idempotent, e)
}

// runAcrossDatabases executes a write on two databases, and answers with its reply.
func (r *request) runAcrossDatabases(op command.Operation, id *command.Idempotent, e envelope) {
	call := r.runCrossSlot(&crossSlotTxn{commands: []command.Operation{op}}, id, e)
	if call.Reply.Kind == command.ReplyArray {
		call.Reply = call.Reply.Array[0]
	}
	r.respond(call, e)
}

var errSwapSpread = katakv.Errorf(katakv.CodeUnsupported, "SWAPDB supports only databases 1 to 15: "+
	"database 0 is sharded, unless plain-database-0=single is set")

// swapDatabases is SWAPDB index1 index2.
func (r *request) swapDatabases() {
	switch first, second, err := r.parseSwap(); {
	case r.Failed(err):
	case first == second:
		r.OK()
	default:
		r.runAcrossDatabases(keyspace.SwapDatabases(first, second), nil, envelope{})
	}
}

// parseSwap validates SWAPDB, and returns the internal numbers of its two databases. Internal number 0 is the sharded
// database, which cannot be swapped with a database that has a single slot.
func (r *request) parseSwap() (first, second uint8, err *katakv.Error) {
	a, errFirst := command.ParseDatabase(r.Args[1])
	b, errSecond := command.ParseDatabase(r.Args[2])
	first, second = r.db.internal(uint8(a)), r.db.internal(uint8(b))
	switch {
	case r.server.clustered():
		err = katakv.Errorf(katakv.CodeInvalid, "SWAPDB is not allowed in cluster mode")
	case errFirst != nil:
		err = katakv.Errorf(katakv.CodeInvalid, "invalid first DB index")
	case errSecond != nil:
		err = katakv.Errorf(katakv.CodeInvalid, "invalid second DB index")
	case min(a, b) < 0 || max(a, b) >= int64(r.db.count):
		err = command.ErrNoDatabase
	case !r.routing.acceptsSeveralSlots():
		err = errOneDatabase
	case first != second && min(first, second) == 0:
		err = errSwapSpread
	}
	return first, second, err
}
