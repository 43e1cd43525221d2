package rollback

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv"
)

// Reason names the condition or the operation at which a transaction has failed.
type Reason struct {
	// Condition and Operation are positions in the transaction, from 1. Exactly one is set.
	Condition, Operation int
	// Cause is the error of the operation. It is nil if a condition does not hold, also that of a conditional write.
	Cause *katakv.Error
}

const (
	conditionFormat        = "condition %d does not hold"
	conditionalWriteFormat = "the condition of operation %d does not hold"
	operationFormat        = "operation %d failed"
)

// Err returns the error of the transaction.
func (r Reason) Err() *katakv.Error {
	switch {
	case r.Condition > 0:
		return katakv.Errorf(katakv.CodeRolledBack, conditionFormat, r.Condition)
	case r.Cause == nil:
		return katakv.Errorf(katakv.CodeRolledBack, conditionalWriteFormat, r.Operation)
	}
	return katakv.Errorf(katakv.CodeRolledBack, operationFormat+" (%v): %s", r.Operation, r.Cause.Code, r.Cause.Message)
}

// Precedes reports whether a transaction meets r before other. It checks all conditions before its first operation.
func (r Reason) Precedes(other Reason) bool {
	if r.Operation != other.Operation {
		return r.Operation < other.Operation
	}
	return r.Condition < other.Condition
}

// Is reports whether err, which may be nil, is the error of a transaction that was rolled back.
func Is(err *katakv.Error) bool { return err != nil && err.Code == katakv.CodeRolledBack }

// Of is the inverse of [Reason.Err]. ok is false for nil, and for any other error.
func Of(err *katakv.Error) (r Reason, ok bool) {
	if !Is(err) {
		return r, false
	}
	if n := position(err.Message, conditionFormat); n > 0 {
		return Reason{Condition: n}, true
	}
	if n := position(err.Message, conditionalWriteFormat); n > 0 {
		return Reason{Operation: n}, true
	}
	operation, rest, _ := strings.Cut(err.Message, " (")
	code, message, hasCause := strings.Cut(rest, "): ")
	r.Operation = position(operation, operationFormat)
	r.Cause = &katakv.Error{Code: codeNamed(code), Message: message}
	return r, hasCause && r.Operation > 0
}

// Parse is [Of] for an error as a client gets it, with its prefix.
func Parse(text string) (r Reason, ok bool) {
	err := &katakv.Error{Code: katakv.CodeRolledBack}
	err.Message, ok = strings.CutPrefix(text, err.Prefix()+" ")
	if !ok {
		return r, false
	}
	return Of(err)
}

// position returns the number in a text of the given format, or zero if the text has another one.
func position(text, format string) (n int) {
	_, err := fmt.Sscanf(text, format, &n)
	if err != nil {
		return 0
	}
	return n
}

// codeNamed returns the code with a name, or CodeInvalid for one of a later release.
func codeNamed(name string) katakv.Code {
	for code := katakv.Code(0); code.Valid(); code++ {
		if code.String() == name {
			return code
		}
	}
	return katakv.CodeInvalid
}
