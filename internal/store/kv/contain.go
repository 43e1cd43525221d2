package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// ErrPanicked is the reply to a request whose execution has panicked.
var ErrPanicked = katakv.Errorf(katakv.CodeInternal,
	"the command failed because of a bug in KataKV: please report it, with the panic in the log of the node")

// errAbandoned is ErrPanicked for a command that was rolled back. Its code is final, so that nodes do not retry it.
var errAbandoned = &katakv.Error{Code: katakv.CodeInvalid, Message: ErrPanicked.Message}

// call runs the function of a command. If that panics, the command is refused, together with the transaction or script
// that contains it: its writes are only in the draft, from which they are rolled back.
func (t *tx) call(op *command.Operation) command.Reply {
	changes, returned := 0, false
	if t.writer != nil {
		changes = t.writer.draft.changes
	}
	defer func() {
		if returned || !t.mayAbandon(op, changes) {
			return
		}
		if cause := recover(); cause != nil {
			panics.Report(op.Spec.FullName(), cause)
			t.refuse(errAbandoned)
		}
	}()
	reply := op.Spec.Exec(t, op.Args)
	returned = true
	return reply
}

// callChecked is call for a command of a transaction or script, whose options were not checked yet.
func (t *tx) callChecked(op *command.Operation) command.Reply {
	if err := op.CheckOptions(); err != nil {
		return command.ErrorReply(err)
	}
	return t.call(op)
}

// mayAbandon reports whether refusing a half-executed command leaves no trace of it. changes is the draft's count of
// writes when the command began.
func (t *tx) mayAbandon(op *command.Operation, changes int) bool {
	e := t.writer
	switch {
	case e == nil:
		return true
	case e.draft.trial != nil: // its transaction is committed, and other shards apply their parts
		return false
	case op.Spec.Group == "" && txn.Of(op) == nil: // commands between nodes also change locks and clocks
		return false
	case e.undoable:
		return e.before.changes <= changes
	}
	return e.draft.changes == changes
}
