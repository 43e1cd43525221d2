package client

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/base/rollback"
)

// ErrConditionFailed is the cause of a [RollbackError] if a condition does not hold.
var ErrConditionFailed = errors.New("the condition does not hold")

// RollbackError says which condition or command of a transaction has failed. The transaction has changed nothing.
type RollbackError struct {
	// Command is the position of the command in its [Batch], from 1. It is zero for a condition of the transaction.
	Command int
	// Key is the key of the condition, or the first key of the command.
	Key string
	// Err is the [*ReplyError] of the command, or [ErrConditionFailed]. That is also the cause if a conditional write,
	// such as [Batch.SetIf], was not applied.
	Err error
}

// Error names the command and the cause. The enclosing [*Error] names the key.
func (e *RollbackError) Error() string {
	if e.Command == 0 {
		return e.Err.Error()
	}
	return fmt.Sprintf("command %d: %v", e.Command, e.Err)
}

// Unwrap returns the cause.
func (e *RollbackError) Unwrap() error { return e.Err }

// oldNodeReply is what release 0.9.0 makes of the word ROLLBACK.
const oldNodeReply = "ERR KATA TRANSACTION: the number of watched keys is wrong"

// explainFailure replaces the reply in the error of a transaction by a [RollbackError] if the transaction was rolled
// back. conditions and commands are those that were sent. It returns the position of the failed condition, from 1, or
// zero if anything else has failed.
func (b *Batch) explainFailure(err error, conditions []keyCondition, commands []*call) (condition int) {
	failure, ok := errors.AsType[*Error](err)
	reply, isReply := errors.AsType[*ReplyError](err)
	if !ok || !isReply {
		return 0
	}
	if reply.Text == oldNodeReply {
		failure.Err = fmt.Errorf("the node is too old to roll back a transaction: upgrade all nodes (%w)", reply)
		return 0
	}
	reason, ok := rollback.Parse(reply.Text)
	inRange := reason.Condition <= len(conditions) && reason.Operation <= len(commands)
	if !ok || !inRange {
		return 0
	}
	cause := &RollbackError{Err: ErrConditionFailed}
	if reason.Condition > 0 {
		cause.Key = conditions[reason.Condition-1].key
	} else {
		failed := commands[reason.Operation-1]
		cause.Command, cause.Key = slices.Index(b.calls, failed)+1, string(failed.key)
	}
	if reason.Cause != nil {
		cause.Err = newReplyError(reason.Cause.Error())
	}
	failure.Key, failure.Err = cause.Key, cause
	return reason.Condition
}
