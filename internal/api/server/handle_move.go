package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

var errOneDatabase = katakv.Errorf(katakv.CodeUnsupported,
	"only the plain port has more than one database, from feature level %d of the cluster on", feature.Level10)

// move is MOVE key db.
func (r *request) move() {
	selected, err := r.selection(r.Args[1:])
	target := r.internalDatabase(selected)
	switch {
	case !r.writesAnywhere(r.Topology):
		err = errOneDatabase
	case err == nil && target == r.database():
		err = katakv.Errorf(katakv.CodeInvalid, "source and destination objects are the same")
	case err == nil:
		err = r.limits.CheckKey(r.Args[1])
	}
	if !r.Failed(err) {
		r.runAcrossDatabases(keyspace.Transfer(r.database(), r.Args[1], target, r.Args[1], true, false))
	}
}

// copiesElsewhere reports whether an operation is a COPY to another database that the connection can reach.
func (c *conn) copiesElsewhere(op *command.Operation, topology *router.Topology) bool {
	if op.Spec.Name != "copy" || !c.writesAnywhere(topology) {
		return false
	}
	to, _ := keyspace.CopyOptions(op.Args)
	return to >= 0 && c.internalDatabase(uint8(to)) != op.DB
}

// copyElsewhere is COPY with the option DB and another database.
func (r *request) copyElsewhere(op *command.Operation, e envelope) {
	to, replace := keyspace.CopyOptions(op.Args)
	transfer := keyspace.Transfer(op.DB, op.Key(0), r.internalDatabase(uint8(to)), op.Key(1), false, replace)
	call, err := r.runSpread(&spreadTransaction{commands: []command.Operation{transfer}}, op.Once, e.trace)
	if err != nil {
		call.Reply = command.ErrorReply(err)
	} else {
		call.Reply = call.Reply.Array[0]
	}
	e.write(r, &call)
}

// runAcrossDatabases executes a write on two databases, and answers with its reply.
func (r *request) runAcrossDatabases(op command.Operation) {
	call, err := r.runSpread(&spreadTransaction{commands: []command.Operation{op}}, nil, nil)
	if !r.Failed(err) {
		r.Reply(&call.Reply.Array[0])
	}
}
