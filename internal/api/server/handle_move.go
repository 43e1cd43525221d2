package server

import (
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// MOVE, and COPY to another database, need two databases, and so two shards in most cases. They read the key, and write
// its copy in a transaction that does nothing if one of the two keys has changed meanwhile.

// transferPatience is how long such a command begins again because a key has changed.
const transferPatience = 1500 * time.Millisecond

var (
	errOneDatabase = katakv.Errorf(katakv.CodeUnsupported,
		"only the plain port has more than one database, from feature level %d of the cluster on", command.PartsLevel)
	errChanging = katakv.Errorf(katakv.CodeTryAgain,
		"other clients have changed the key all the time; nothing was changed: try again")
)

// transfer copies a key to another database.
type transfer struct {
	*request
	source, target command.WatchedIn
	remove         bool // the source
	replace        bool // the target
}

// move is MOVE key db.
func (r *request) move() {
	t := transfer{request: r, remove: true}
	t.source.DB, t.source.Key, t.target.Key = r.database(), r.args[1], r.args[1]
	selected, err := r.selection(r.args[1:])
	switch t.target.DB = r.internalDatabase(selected); {
	case !r.writesAnywhere(r.topology):
		err = errOneDatabase
	case err == nil && t.target.DB == t.source.DB:
		err = katakv.Errorf(katakv.CodeInvalid, "source and destination objects are the same")
	}
	if !r.failed(err) {
		t.answer()
	}
}

// copiesElsewhere reports whether an operation is a COPY to another database that the connection can reach.
func (c *conn) copiesElsewhere(op *command.Operation, topology *router.Topology) bool {
	if op.Spec.Name != "copy" || !c.writesAnywhere(topology) {
		return false
	}
	to, _ := command.CopyOptions(op.Args)
	return to >= 0 && c.internalDatabase(uint8(to)) != op.DB
}

// copyElsewhere is COPY with the option DB and another database.
func (r *request) copyElsewhere() {
	t := transfer{request: r}
	to, replace := command.CopyOptions(r.args)
	t.source.DB, t.source.Key, t.target.Key, t.replace = r.database(), r.args[1], r.args[2], replace
	t.target.DB = r.internalDatabase(uint8(to))
	t.answer()
}

// answer answers with 1 if the key was copied, and with 0 if there is none, or the other one exists.
func (t *transfer) answer() {
	if !t.awaitPause(true) {
		t.closing = true
		return
	}
	if copied, err := t.run(); !t.failedWith(err) {
		t.w.Int(copied)
	}
}

// failedWith is [request.failed] for any error.
func (r *request) failedWith(err error) bool {
	if refusal, ok := errors.AsType[*katakv.Error](err); ok {
		return r.failed(refusal)
	}
	if err != nil {
		r.fail(err.Error())
	}
	return err != nil
}

func (t *transfer) run() (copied int64, err error) {
	now := t.server.config.Now
	for until := now().Add(transferPatience); now().Before(until); {
		writes, err := t.prepare()
		if len(writes) == 0 {
			return 0, err
		}
		batch := router.Batch{
			Atomic: &router.Atomic{Watched: []command.WatchedIn{t.source, t.target}}, Calls: writes,
			Session: &t.reads.session, Client: t.conn,
		}
		t.runBatch(batch, t.topology)
		t.releaseReplies()
		switch {
		case batch.Atomic.Err != nil:
			return 0, batch.Atomic.Err
		case !batch.Atomic.Changed:
			return 1, nil
		}
	}
	return 0, errChanging
}

// prepare reads both keys, and returns what to write; nil: nothing.
func (t *transfer) prepare() ([]router.Call, error) {
	target := command.Describe(t.target.Key)
	target.DB = t.target.DB
	calls := []router.Call{{Operation: readLeaving(t.source.DB, t.source.Key)}, {Operation: target}}
	for again := true; again; again = t.reserve(calls) {
		t.runBatch(router.Batch{Calls: calls, Session: &t.reads.session, Client: t.conn}, t.topology)
	}
	if reply := &calls[1].Reply; reply.Kind == command.ReplyError {
		return nil, reply.Err
	}
	from, exists, err := leavingKey(t.source.Key, &calls[0].Reply)
	if err != nil || !exists {
		return nil, err
	}
	to, taken, err := calls[1].Reply.Description()
	if err != nil || taken && !t.replace {
		return nil, err
	}
	t.source.Revision, t.target.Revision = from.revision, to.Revision
	told := "copy_to"
	var writes []router.Call
	if t.remove {
		told = "move_to"
		moved := []keyevent.Event{{Class: keyevent.Generic, Name: "move_from"}}
		deleted := command.Rewrite(t.source.Key, nil, 0, moved)
		deleted.DB, deleted.AllowOOM = t.source.DB, true
		writes = append(writes, router.Call{Operation: deleted})
	}
	written := command.Rewrite(t.target.Key, from.Payload, from.Expires, []keyevent.Event{
		{Class: keyevent.New, Name: "new"}, {Class: keyevent.Generic, Name: told},
	})
	written.DB, written.AllowOOM = t.target.DB, t.remove // COPY has the flag denyoom, MOVE does not
	return append(writes, router.Call{Operation: written}), nil
}
