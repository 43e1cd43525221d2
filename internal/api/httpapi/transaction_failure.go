package httpapi

import (
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// failureOf returns the error in the reply to a transaction, or nil if the reply has its results.
func failureOf(t *txn.Transaction, reply *command.Reply, writes bool) *Problem {
	switch {
	case reply.Kind == command.ReplyNil: // from below feature.Rollbacks, when shards did not name the key
		return NewProblem(http.StatusPreconditionFailed, codeConditionFailed,
			"a condition does not hold: nothing was executed; read the keys again")
	case rollback.Is(reply.Err):
		return rollbackProblem(t, reply.Err)
	case reply.Kind == command.ReplyError && writes:
		return WriteProblemOf(reply.Err)
	case reply.Kind == command.ReplyError:
		return problemOf(reply.Err)
	case reply.Kind != command.ReplyArray || len(reply.Array) != len(t.Commands):
		return WriteProblemOf(katakv.Errorf(katakv.CodeInternal,
			"%d answers to %d operations", len(reply.Array), len(t.Commands)))
	}
	return nil
}

// rollbackProblem converts the error of a transaction that was rolled back. A failed operation has the status and code
// of its own error.
func rollbackProblem(t *txn.Transaction, err *katakv.Error) *Problem {
	reason, ok := rollback.Of(err)
	switch {
	case !ok || reason.Condition > len(t.Watched) || reason.Operation > len(t.Commands):
		return problemOf(err)
	case reason.Cause != nil:
		return operationProblem(t, reason.Operation, reason.Cause)
	}
	p := NewProblem(http.StatusPreconditionFailed, codeConditionFailed, "")
	p.Condition, p.Operation = reason.Condition, reason.Operation
	var key []byte
	if reason.Condition > 0 {
		key = t.Watched[reason.Condition-1].Key
	} else {
		key = t.Commands[reason.Operation-1].Key(0)
	}
	p.Message = fmt.Sprintf("%s for the key %.100q: nothing was changed", err.Message, key)
	p.setKey(key)
	return p
}

// operationProblem converts the error of the operation at a position, from 1, of a transaction that has no effect.
func operationProblem(t *txn.Transaction, position int, err *katakv.Error) *Problem {
	p := problemOf(err)
	p.Message = fmt.Sprintf("operation %d failed, and nothing was changed: %s", position, err.Message)
	p.Operation = position
	if op := &t.Commands[position-1]; op.NumKeys() > 0 && len(op.Key(0)) <= katakv.MaxKeyBytes {
		p.setKey(op.Key(0))
	}
	return p
}

func (p *Problem) setKey(key []byte) {
	if utf8.Valid(key) {
		p.Key = new(string(key))
		return
	}
	p.KeyBase64 = key
}
