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

// call runs the function of a command, and recovers from a panic in it if that is safe. The command is then refused,
// together with the transaction or script that contains it: its writes are only in the pending entry, from which they
// are rolled back. If they cannot be rolled back, the panic continues.
func (t *tx) call(op *command.Operation) command.Reply {
	changes, returned := 0, false
	if t.mode != modeRead {
		changes = t.eval.pending.changes
		if len(op.Args) > maxKeptWrites && !t.read.view.warmsUp { // a warm-up stops early
			t.eval.pending.expect(op)
		}
	}
	defer func() {
		if returned || t.mode != modeRead && !t.eval.mayAbandon(op, changes) {
			return
		}
		if cause := recover(); cause != nil {
			if !t.read.view.warmsUp { // it may have read parts of several states
				panics.Report(op.Spec.FullName(), cause)
			}
			t.refuse(errAbandoned)
			t.encoder = nil // it may hold a part of the reply
		}
	}()
	held := t.meter.held
	reply := op.Spec.Exec(t, op.Args)
	if t.encoder != nil {
		t.encoder.finish(&reply)
	}
	t.meter.held, returned = held+reply.Bytes(), true // all else that the command has held is garbage now
	return reply
}

// mayAbandon reports whether a command that has panicked can be refused without any lasting effect. That holds if it
// has written nothing, or if a savepoint precedes all its writes. changes is the pending entry's count of writes when
// the command began.
func (e *Evaluator) mayAbandon(op *command.Operation, changes int) bool {
	switch {
	case e.pending.trial != nil: // its transaction is committed, and the other participants apply it too
		return false
	case op.Spec.Group == "" && txn.Of(op) == nil: // commands between nodes also change locks and clocks
		return false
	case e.undoable:
		return e.before.changes <= changes
	}
	return e.pending.changes == changes
}

// refuseDamaged refuses the current command because the data of its key cannot be decoded. The node continues: if it
// stopped, the client's retry would stop the next leader of the shard as well.
func (x *execution) refuseDamaged(key []byte, err error) {
	x.refuse(katakv.Errorf(katakv.CodeDamagedValue,
		"%v holds damaged data under key %.100q (%v), and nothing was changed: run katakv audit to compare "+
			"the replicas, or DEL to delete the key on all of them", x.shard.shard, key, err))
	if x.mode != modeRead {
		x.pending.auditDamage() // has the replicas' checksums compared, in case only this replica is damaged
	}
}

// auditDamage makes the next entry mark an audit, once for each leader. If only this replica is damaged, the audit
// finds that, and the replica is replaced.
func (d *pendingEntry) auditDamage() {
	if !d.damageAudited {
		d.audit, d.auditsDamage = true, true
	}
}
